// SPDX-License-Identifier: Apache-2.0

package addons

import "github.com/muster-project/muster/internal/pki"

// AddressesRBAC is what `muster-node addresses` needs to assign addresses to pods, and what nodes
// need to read them.
func AddressesRBAC() (Addon, error) {
	objects, err := load("addresses.yaml", struct{ User, Nodes string }{pki.UserAddresses, pki.GroupFlannel})
	if err != nil {
		return Addon{}, err
	}
	return Addon{Name: "addresses", Objects: objects}, nil
}
