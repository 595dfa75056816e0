// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"os"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/credentials/secret"
	"github.com/muster-project/muster/internal/text/textfile"
)

// CA is a certificate authority of the operator's, which the cluster uses instead of creating its own.
type CA struct {
	// Certificate has that of the CA, and then those above it, in PEM.
	Certificate Attachment `yaml:"certificate"`
	KeyFile     string     `yaml:"key"`
	// Key is empty if this computer cannot read KeyFile. It is needed until the control planes have it.
	Key secret.Text `yaml:"-"`
}

func (r *reader) ca(v value) *CA {
	var ca CA
	r.mapping(v, map[string]func(value){
		"certificate": func(v value) { ca.Certificate = r.attachment(v, certificates) },
		"key": func(v value) {
			if ca.KeyFile = r.beside(v, r.text(v)); strings.Contains(ca.KeyFile, "-----") {
				r.fault(v.path, "write the path of its file", "a private key in this file would appear in every plan")
			}
		},
	})
	r.require(v.path, "certificate")
	r.require(v.path, "key")
	if r.dir != "" {
		key, _ := os.ReadFile(inDir(r.dir, ca.KeyFile)) // a plan that needs it reports that it is missing
		ca.Key = secret.Text(textfile.Decode(string(key)))
	}
	return &ca
}

// tokenIssuers reads API.ServiceAccountIssuers.
func (r *reader) tokenIssuers(v value) (all []string) {
	r.list(v, func(v value) {
		if issuer := r.issuer(v); slices.Contains(all, issuer) {
			r.fault(v.path, "remove it", "%s is given twice", issuer)
		} else if issuer != "" {
			all = append(all, issuer)
		}
	})
	return all
}

func checkIssuers(r *reader, f file) {
	if api := f.inv.API; slices.Contains(api.ServiceAccountIssuers, api.OIDC.Issuer) {
		r.fault("api.serviceAccountIssuers", "use a URL of its own", "%s is also api.oidc.issuer, and the API server does not start with a duplicate issuer", api.OIDC.Issuer)
	}
}
