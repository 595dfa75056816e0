// SPDX-License-Identifier: Apache-2.0

package addons

import "github.com/muster-project/muster/internal/pki"

// FlowControl gives three kinds of requests priority levels of their own, so that they cannot delay the Leases of nodes
// or the controllers: what the programs of all nodes read, Events, and lists of the whole cluster (KEP-1040).
func FlowControl() (Addon, error) {
	objects, err := load("flowcontrol.yaml", struct{ Flannel, Balancers, Proxier string }{pki.GroupFlannel, pki.GroupBalancers, pki.UserProxier})
	if err != nil {
		return Addon{}, err
	}
	return Addon{Name: "flow-control", Objects: objects}, nil
}
