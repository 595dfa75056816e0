// SPDX-License-Identifier: Apache-2.0

package renewal

import (
	"encoding/json"
	"net/netip"
	"os"
	"slices"

	"github.com/muster-project/muster/templates"
)

// WithListed adds the signers of control planes that joined after the list was written.
// A node's balancer knows their API servers; hosts with only etcd have none.
func WithListed(signers []netip.AddrPort, balancerMemory string) []netip.AddrPort {
	var servers []netip.AddrPort
	data, err := os.ReadFile(balancerMemory)
	if len(signers) == 0 || err != nil || json.Unmarshal(data, &servers) != nil {
		return signers
	}
	for _, server := range servers {
		if signer := netip.AddrPortFrom(server.Addr(), templates.SignerPort); !slices.Contains(signers, signer) {
			signers = append(signers, signer)
		}
	}
	return signers
}
