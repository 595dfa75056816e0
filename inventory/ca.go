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
	Certificate Attachment
	KeyFile     string
	// Key is empty if this computer cannot read KeyFile. It is needed until the control planes have it.
	Key secret.Text
}

func (c *Certificates) keys() []key {
	ca := field(&c.CA, (*reader).ca).shaped(sectionShape[CA]("certificates.ca"))
	if c.CA != nil {
		ca = ca.as(normalOf(c.CA.keys()))
	}
	return []key{
		{"validity", field(&c.Validity, (*reader).validity), "8760h", "lifetime of certificates, 10m to 8760h"},
		{"ca", ca, "", "a CA of your own for the API and its clients; default: muster creates one"},
	}
}

func (ca *CA) keys() []key {
	return []key{
		{"certificate", attached(&ca.Certificate, certificates), "", "file with the CA's certificate, followed by the rest of its chain; required"},
		{"key", field(&ca.KeyFile, (*reader).keyFile), "", "file with the CA's private key; muster needs the file until the control planes have the key; required"},
	}
}

func (r *reader) keyFile(v value) string {
	name := r.localPath(v)
	if strings.Contains(name, "-----") {
		r.fault(v.path, "write the path of its file", "a private key in this file would appear in every plan")
	}
	return name
}

func (r *reader) ca(v value) *CA {
	var ca CA
	r.section(v, ca.keys())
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
