// SPDX-License-Identifier: Apache-2.0

package certstep

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// PodCAs writes the file that the controller manager publishes to pods when it starts. Programs such as
// metrics-server verify both the API server and kubelets with it.
type PodCAs struct {
	// Chain has the certificates above the cluster's CA, in PEM. OpenSSL needs a root.
	Chain string `json:",omitempty"`
}

var _ = step.Declare[PodCAs]("pod-cas", step.Stays)

func (PodCAs) String() string { return "CAs of pods in " + templates.PodCAsPath }

// Touches returns the file.
func (PodCAs) Touches() []step.Touch { return step.TouchPaths(templates.PodCAsPath) }

func (p PodCAs) file(h *host.Host) (step.File, error) {
	cluster, err := os.ReadFile(h.Path(step.InPKI(pki.Kubernetes.CertFile())))
	kubelets, errKubelets := os.ReadFile(h.Path(step.InPKI(pki.KubeletServing.CertFile())))
	text := strings.TrimSpace(string(cluster)) + "\n" + string(kubelets) + p.Chain
	return step.File{Path: templates.PodCAsPath, Mode: 0o644, Data: text}, cmp.Or(err, errKubelets)
}

// Done compares the file with the host's CAs.
func (p PodCAs) Done(ctx context.Context, h *host.Host) (bool, error) {
	f, err := p.file(h)
	if errors.Is(err, fs.ErrNotExist) { // a check runs before they are created
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return f.Done(ctx, h)
}

// Do writes the file.
func (p PodCAs) Do(ctx context.Context, h *host.Host) error {
	f, err := p.file(h)
	if err != nil {
		return err
	}
	return f.Do(ctx, h)
}
