// SPDX-License-Identifier: Apache-2.0

package addons

import "github.com/muster-project/muster/internal/pki"

// BalancerRBAC is what `muster-node balance` needs: to follow the list of API
// servers, which they keep themselves.
func BalancerRBAC() (Addon, error) {
	objects, err := load("balancer.yaml", struct{ Group string }{pki.GroupBalancers})
	if err != nil {
		return Addon{}, err
	}
	return Addon{Name: "balancer", Objects: objects}, nil
}
