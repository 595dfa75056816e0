// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/muster-project/muster/internal/pki"
)

// Units that renew certificates.
const (
	SignerService = "muster-signer.service"
	RenewService  = "muster-renew.service"
	RenewTimer    = "muster-renew.timer"
)

// SignerPort is the TCP port on which control planes renew the certificates of others.
const SignerPort = 7445

// Files of the renewal.
const (
	RenewalPath       = "/etc/muster/certificates.json" // what the host renews; see agent/renewal.Plan
	RenewalStatusPath = "/run/muster/renewal.json"
)

// SignerHostPath returns the path of a SignerHost.
func SignerHostPath(host string) string { return ConfigDir + "/hosts/" + host + ".json" }

// SignerHost is what a control plane signs for another host. Without this file it signs
// nothing: it is deleted when the host leaves.
type SignerHost struct {
	// Since is when the last machine of the same name left. Certificates from before are
	// refused. It is zero if there was none.
	Since        time.Time     `json:"since,omitzero"`
	Certificates []pki.Request `json:"certificates"`
}

// Render returns the JSON document for SignerHostPath.
func (h SignerHost) Render() ([]byte, error) {
	n := need{what: "a host's certificates"}
	if err := n.some("Certificates", len(h.Certificates)).err(); err != nil {
		return nil, err
	}
	return indentJSON(h)
}

// SignerUnit is muster-signer.service, on each control plane.
type SignerUnit struct {
	Listen netip.AddrPort
}

// Render returns the unit file.
func (u SignerUnit) Render() ([]byte, error) {
	n := need{what: SignerService}
	if err := n.addr("Listen", u.Listen.Addr()).err(); err != nil {
		return nil, err
	}
	var keys []string
	for _, ca := range []pki.CA{pki.Kubernetes, pki.Etcd} { // the others sign for control planes only
		keys = append(keys, inPKI(ca.CertFile()), inPKI(ca.KeyFile()))
	}
	return render("muster-signer.service.tmpl", struct {
		BinDir, Listen string
		Credentials    []string
	}{BinDir, u.Listen.String(), append(keys, ConfigDir)})
}

// RenewUnit is muster-renew.service, on every host.
type RenewUnit struct{}

// Render returns the unit file.
func (RenewUnit) Render() ([]byte, error) {
	return render("muster-renew.service.tmpl", struct{ BinDir, PKIDir, Timer string }{BinDir, PKIDir, RenewTimer})
}

// RenewTimerUnit is muster-renew.timer, on every host.
type RenewTimerUnit struct {
	// Validity is that of the certificates, in whole seconds.
	Validity time.Duration
}

// The limits of the time between two runs.
const (
	shortestInterval = time.Minute
	longestInterval  = 8 * time.Hour
)

// Render returns the unit file. The host looks for certificates to renew twelve times in
// the life of one, and at least every eight hours: of the last third of its life a
// certificate has three quarters left when it is renewed.
func (u RenewTimerUnit) Render() ([]byte, error) {
	if u.Validity <= 0 {
		return nil, fmt.Errorf("render %s: Validity is %s", RenewTimer, u.Validity)
	}
	interval := min(max(u.Validity/12, shortestInterval), longestInterval)
	return render("muster-renew.timer.tmpl", struct{ Seconds, Delay int }{int(interval.Seconds()), int(interval.Seconds() / 20)})
}
