// SPDX-License-Identifier: Apache-2.0

package cert

import (
	"cmp"
	"encoding/pem"
	"fmt"
	"strings"

	"github.com/muster-project/muster/internal/credentials/secret"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/phases"
)

// withOwnCA has the steps of the first control plane use the inventory's CA instead of creating one: at the install,
// or as the new generation of a rotation.
func withOwnCA(c phases.Cluster, steps step.List) (step.List, error) {
	own := c.Certificates.CA
	f := c.Facts[c.ControlPlane().Name]
	if _, rotates := f.Rotation[pki.Kubernetes]; own == nil || rotates && c.CARotation.Replaces(pki.Kubernetes) {
		return steps, nil
	}
	for i, s := range steps {
		a, _ := s.(certstep.Authority)
		if a.CA != pki.Kubernetes && a.CA != pki.Kubernetes.Of(pki.New) {
			continue
		}
		a.Cert, _ = c.OwnCA()
		a.Key = privateKey(own.Key)
		needed := a.CA != pki.Kubernetes || !f.Signs
		if needed && a.Key == "" {
			return nil, fmt.Errorf("certificates.ca.key: %s is missing, or has no private key in PEM: it is needed until the control planes have it", own.KeyFile)
		}
		if a.Key != "" && (needed || AwaitsRotation(c)) {
			if err := checkCA(c, a); err != nil {
				return nil, fmt.Errorf("certificates.ca: the first certificate of %s cannot be the cluster's CA: %w", own.Certificate.Path, err)
			}
		}
		if !needed {
			a.Key = ""
		}
		steps[i] = a
	}
	return steps, nil
}

// AwaitsRotation reports whether the inventory has another CA than the running cluster, which is not changing to it yet.
func AwaitsRotation(c phases.Cluster) bool {
	wanted, _ := c.OwnCA()
	has := c.Facts[c.ControlPlane().Name].CA
	same, _ := pki.CompareCAs([]byte(has), []byte(wanted))
	return wanted != "" && has != "" && !same && !c.CARotation.Replaces(pki.Kubernetes)
}

// privateKey returns the key of a file that may have other blocks, as one of `openssl ecparam -genkey` has.
func privateKey(file secret.Text) secret.Text {
	for block, rest := pem.Decode([]byte(file)); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, "PRIVATE KEY") {
			return secret.Text(pem.EncodeToMemory(block))
		}
	}
	return ""
}

func checkCA(c phases.Cluster, a certstep.Authority) error {
	_, chain := c.OwnCA()
	for _, h := range c.ControlPlanes() {
		request, err := apiServer(c, h)
		if err = cmp.Or(err, pki.CheckCA([]byte(a.Cert), []byte(chain), []byte(a.Key), request, c.Time)); err != nil {
			return err
		}
	}
	return nil
}
