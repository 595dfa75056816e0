// SPDX-License-Identifier: Apache-2.0

package certstep

import (
	"context"
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"slices"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
)

// PublishedCAs removes CAs that the cluster no longer trusts from the ConfigMap by which
// extension API servers, the controller manager and the scheduler know the CAs of clients and
// of the front proxy. API servers only add to it
// (k8s.io/kubernetes/pkg/controlplane/controller/clusterauthenticationtrust).
type PublishedCAs struct{ As kube.Credentials }

var _ = step.Declare[PublishedCAs]("published-cas", step.ReasonOther)

const publishedCAs = kube.SystemConfigMaps + "/extension-apiserver-authentication"

// publishedKeys are the keys of the ConfigMap with CAs.
var publishedKeys = map[string]pki.CA{"client-ca-file": pki.Kubernetes, "requestheader-client-ca-file": pki.FrontProxy}

func (PublishedCAs) String() string {
	return "no previous CA in the ConfigMap for extension API servers"
}

// Touches returns nil: the step changes nothing on the host.
func (PublishedCAs) Touches() []step.Touch { return nil }

// Done reports whether the ConfigMap has no other CAs than this control plane.
func (p PublishedCAs) Done(ctx context.Context, h *host.Host) (bool, error) {
	patch, err := p.difference(ctx, h)
	return err == nil && len(patch.Data) == 0, err
}

// Do replaces the lists that have others.
func (p PublishedCAs) Do(ctx context.Context, h *host.Host) error {
	for range step.ObjectTries {
		patch, err := p.difference(ctx, h)
		if err != nil || len(patch.Data) == 0 {
			return err
		}
		_, err = h.API.Call(ctx, p.As, kube.Call{Method: http.MethodPatch, Path: publishedCAs, ContentType: "application/merge-patch+json", Body: patch.JSON()})
		if !kube.IsConflict(err) {
			return err
		}
	}
	return fmt.Errorf("gave up after %d conflicts: an API server still has the previous CA, or another client keeps changing the ConfigMap", step.ObjectTries)
}

// difference returns the lists that have to be replaced.
func (p PublishedCAs) difference(ctx context.Context, h *host.Host) (kube.ConfigMap, error) {
	var have kube.ConfigMap
	if err := step.GetObject(ctx, h, p.As, publishedCAs, &have); kube.IsNotFound(err) {
		return kube.ConfigMap{}, nil // API servers are about to create it
	} else if err != nil {
		return have, err
	}
	patch := kube.ConfigMap{Metadata: kube.Meta{ResourceVersion: have.Metadata.ResourceVersion}, Data: make(map[string]string)}
	for key, ca := range publishedKeys {
		trusted, err := os.ReadFile(h.Path(step.InPKI(ca.CertFile())))
		if err != nil {
			return patch, err
		}
		own := blocks(trusted)
		if slices.ContainsFunc(blocks([]byte(have.Data[key])), func(one string) bool { return !slices.Contains(own, one) }) {
			patch.Data[key] = string(trusted)
		}
	}
	return patch, nil
}

// blocks returns the contents of a PEM file.
func blocks(data []byte) []string {
	var all []string
	for {
		var block *pem.Block
		if block, data = pem.Decode(data); block == nil {
			return all
		}
		all = append(all, string(block.Bytes))
	}
}
