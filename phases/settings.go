// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"encoding/pem"
	"path"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// Extra returns what the inventory file adds to the arguments of a program of the control plane.
func (c Cluster) Extra(program string) templates.Extra {
	return templates.Extra{Arguments: c.Settings.ArgumentsOf(program), FeatureGates: c.Settings.FeatureGates}
}

// Changes reports whether a program of Kubernetes gets another version than it has; has is empty if it is not installed.
func (c Cluster) Changes(has string) bool { return has != "" && has != c.Kubernetes }

// Argv returns the command line of a program in the version that these steps install, also before it is used.
func (p Programs) Argv(name string, args ...string) []string {
	for _, s := range p.Use {
		if link, is := s.(step.Program); is && path.Base(link.Path) == name {
			if path.Base(link.Target) != name { // the first argument selects the program
				args = append([]string{name}, args...)
			}
			return append([]string{link.Target}, args...)
		}
	}
	return nil
}

// OwnCA returns the certificate of the inventory's CA, and those above it, in PEM. Only the first
// identifies clients: the others have signed for more than this cluster.
func (c Cluster) OwnCA() (cert, chain string) {
	if c.Certificates.CA == nil {
		return "", ""
	}
	for block, rest := pem.Decode([]byte(c.Certificates.CA.Certificate.Text)); block != nil; block, rest = pem.Decode(rest) {
		if text := string(pem.EncodeToMemory(block)); cert == "" {
			cert = text
		} else {
			chain += text
		}
	}
	return cert, chain
}
