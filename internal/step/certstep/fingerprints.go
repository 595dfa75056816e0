// SPDX-License-Identifier: Apache-2.0

package certstep

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
)

// Fingerprints records the fingerprints of a machine's client certificates in an
// annotation of its node. They are needed when the machine is dead and a new one has
// its name: the API servers then refuse the old machine by its fingerprints
// (pki.Refused). The step runs on the machine itself.
type Fingerprints struct {
	As    kube.Credentials
	Node  string
	Certs []string // paths
}

var _ = step.Declare[Fingerprints]("fingerprints", step.Stays)

// fingerprintsNote is the annotation. Its value is a JSON object from the SHA-256 of each
// certificate to its expiry time.
const fingerprintsNote = "muster/certificates"

func (Fingerprints) ReadsClock() {}

func (f Fingerprints) String() string { return "fingerprints of the certificates of node " + f.Node }

// Touches returns nil: the step changes nothing on the host.
func (f Fingerprints) Touches() []step.Touch { return nil }

// Done reports whether the annotation has all fingerprints. Those of expired certificates
// stay until there are new ones: otherwise a plan would not be empty only because time has
// passed.
func (f Fingerprints) Done(ctx context.Context, h *host.Host) (bool, error) {
	n, err := apistep.GetNode(ctx, h, f.As, f.Node)
	if err != nil {
		return false, err
	}
	wanted, err := f.merge(h, n)
	have := noted(n.Metadata.Annotations)
	for sum, until := range wanted {
		if !have[sum].Equal(until) {
			return false, err
		}
	}
	return err == nil, err
}

// Do adds the missing fingerprints. That of a renewed certificate is kept until the old
// certificate expires, as a copy of it is valid until then.
func (f Fingerprints) Do(ctx context.Context, h *host.Host) error {
	return apistep.ChangeNode(ctx, h, f.As, f.Node, func(n apistep.Node, patch *apistep.NodePatch) error {
		wanted, err := f.merge(h, n)
		if err != nil {
			return err
		}
		note, err := json.Marshal(wanted)
		patch.Metadata.Annotations = map[string]*string{fingerprintsNote: new(string(note))}
		return err
	})
}

func (f Fingerprints) merge(h *host.Host, n apistep.Node) (map[string]time.Time, error) {
	all := noted(n.Metadata.Annotations)
	maps.DeleteFunc(all, func(_ string, until time.Time) bool { return !h.Now().Before(until) })
	for _, path := range f.Certs {
		data, err := os.ReadFile(h.Path(path))
		if err != nil {
			return nil, err
		}
		cert, err := firstCert(data)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		sum := sha256.Sum256(cert.Raw)
		all[hex.EncodeToString(sum[:])] = cert.NotAfter
	}
	return all, nil
}

// noted parses the annotation. It returns an empty map if the annotation is invalid,
// which is then replaced.
func noted(annotations map[string]string) map[string]time.Time {
	all := map[string]time.Time{}
	if json.Unmarshal([]byte(annotations[fingerprintsNote]), &all) != nil {
		return map[string]time.Time{}
	}
	return all
}

// NotedFingerprints returns the fingerprints in the annotations of a Node: SHA-256 sums in
// hexadecimal, sorted.
func NotedFingerprints(annotations map[string]string) []string {
	return slices.Sorted(maps.Keys(noted(annotations)))
}
