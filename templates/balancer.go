// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"net/netip"

	"github.com/muster-project/muster/internal/pki"
)

// BalancerService is the unit of `muster-node balance`.
const BalancerService = "muster-balancer.service"

// BalancerUser runs the balancer and owns balancer.key.
const BalancerUser = "muster-balancer"

// LocalAPIPort is the port of the local API address on every node.
const LocalAPIPort = 7443

// LocalAPIAddress returns the address of a node's load balancer for the API. Hosts of
// IPv6 clusters have the address too.
func LocalAPIAddress() netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), LocalAPIPort)
}

// Files of the balancer. It may write to the last two directories, which systemd creates.
const (
	BalancerConfigPath = "/etc/muster/balancer.json"
	BalancerMemoryPath = "/var/lib/muster-balancer/servers.json"
	BalancerStatusPath = "/run/muster-balancer/status.json"
)

// BalancerUnit is muster-balancer.service, on every node.
type BalancerUnit struct{}

// Render returns the unit file.
func (BalancerUnit) Render() ([]byte, error) {
	return render("muster-balancer.service.tmpl", struct{ BinDir, User, Config string }{BinDir, BalancerUser, BalancerConfigPath})
}

// Balancer is the configuration of `muster-node balance`, which reloads the file when
// it changes.
type Balancer struct {
	// Listen are the addresses that clients connect to. The host may not have all of them
	// yet.
	Listen []netip.AddrPort
	// Servers are the API servers at the time when the file was written. The balancer reads
	// later ones from the API.
	Servers []netip.AddrPort
	// Clients are the networks that may connect, in addition to the host itself.
	Clients []netip.Prefix `json:",omitempty"`
}

// Render returns the JSON document for BalancerConfigPath.
func (b Balancer) Render() ([]byte, error) {
	n := need{what: BalancerConfigPath}
	if err := n.some("Listen", len(b.Listen)).some("Servers", len(b.Servers)).err(); err != nil {
		return nil, err
	}
	return indentJSON(b)
}

// BalancerCredentials returns the files with which the balancer authenticates to the API.
func BalancerCredentials() (ca, cert, key string) {
	r := pki.Balancer("")
	return inPKI(r.CA.CertFile()), inPKI(r.CertFile()), inPKI(r.KeyFile())
}
