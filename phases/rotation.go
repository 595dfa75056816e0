// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/pki"
)

// Rotation is what a plan makes of CAs while the cluster has two of each. Without CAs there
// is no rotation.
type Rotation struct {
	CAs []pki.CA // that are replaced, of pki.Shared
	// Trust has both generations, or the only one that is left. If it is empty, control planes keep what they trust.
	Trust []pki.Generation
	// Sign is the generation that signs, by CA. Where it is missing, control planes keep
	// theirs.
	Sign map[pki.CA]pki.Generation
	// Reissue is the generation that has to have signed all certificates. Empty is any that is
	// trusted.
	Reissue pki.Generation
	// Present is set if Reissue includes the certificates that API servers present.
	Present   bool
	Algorithm pki.Algorithm // of new CAs that are created
}

// Replaces reports whether a CA is replaced.
func (r Rotation) Replaces(ca pki.CA) bool { return slices.Contains(r.CAs, ca) }

// OnlyCreates reports whether control planes get the files of both generations, and keep what they trust.
func (r Rotation) OnlyCreates() bool { return len(r.CAs) > 0 && len(r.Trust) == 0 }

// CurrentRotation returns the rotation that control planes are in, without a change. If some
// of them trust one generation only, and all sign with it, the others follow. While none trusts
// two, there is no rotation, whatever files are left.
//
// pki.Kubernetes is the first one of which a control plane trusts both, and of which it drops one.
func CurrentRotation(all map[string]facts.Facts) Rotation {
	r := Rotation{Trust: pki.Generations()}
	only, signs, both := make(map[pki.Generation]bool), make(map[pki.Generation]bool), false
	for _, ca := range pki.Shared() {
		for _, f := range all {
			state, replaced := f.Rotation[ca]
			if !replaced {
				continue
			}
			if !r.Replaces(ca) {
				r.CAs = append(r.CAs, ca)
			}
			signs[state.Signs] = true
			both = both || len(state.Trusted) > 1
			if ca == pki.Kubernetes && len(state.Trusted) == 1 {
				only[state.Trusted[0]] = true
			}
		}
	}
	if !both {
		return Rotation{}
	}
	for _, g := range pki.Generations() {
		if only[g] && signs[g] && len(signs) == 1 {
			r.Trust = []pki.Generation{g}
		}
	}
	return r
}

// Replacement returns the state of a CA on a control plane or, if that has none, on any
// other; ok is false if no control plane has both generations.
func (c Cluster) Replacement(host string, ca pki.CA) (r pki.Replacement, ok bool) {
	if r, ok = c.Facts[host].Rotation[ca]; ok {
		return r, ok
	}
	for _, h := range c.ControlPlanes() {
		if r, ok = c.Facts[h.Name].Rotation[ca]; ok {
			return r, ok
		}
	}
	return r, false
}

// Signs returns the generation of a CA that signs on a control plane.
func (c Cluster) Signs(host string, ca pki.CA) pki.Generation {
	if g := c.CARotation.Sign[ca]; g != "" {
		return g
	}
	if r, ok := c.Replacement(host, ca); ok && r.Signs != "" {
		return r.Signs
	}
	return pki.Former
}

// ReadsCAsAgain reports whether API servers read the CA of kubelets again while they run. They do
// from Kubernetes 1.36 on, unless they emulate an earlier version, which has no such feature
// (k8s.io/client-go/features, ClientsAllowCARotation).
func (c Cluster) ReadsCAsAgain() bool {
	have, err := version.ParseGeneric(cmp.Or(string(c.Emulate), c.Kubernetes))
	return err == nil && have.AtLeast(version.MustParseGeneric("1.36"))
}

// SigningCA returns the CA whose files a controller manager signs with: it refuses a
// certificate file with more than one
// (k8s.io/kubernetes/pkg/controller/certificates/signer/ca_provider.go). It reads the file when it becomes the leader,
// so all controller managers have to use these files before the first control plane trusts both generations.
func (c Cluster) SigningCA(host string, ca pki.CA) pki.CA {
	if !c.CARotation.Replaces(ca) || len(c.CARotation.Trust) == 1 {
		return ca
	}
	return ca.Of(c.Signs(host, ca))
}

// Issuer returns the ID of the CA that has to have signed certificates; empty is any that is
// trusted.
func (c Cluster) Issuer(ca pki.CA) string {
	if c.CARotation.Reissue == "" {
		return ""
	}
	r, _ := c.Replacement("", ca)
	return r.IDs[c.CARotation.Reissue]
}
