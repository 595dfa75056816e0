// SPDX-License-Identifier: Apache-2.0

// Package inspect examines what runs in a cluster: connections, their speed, pods, logs and vulnerabilities.
package inspect

import (
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/pool"
)

// Cluster is a cluster with the connections to its hosts. The methods of cluster.Cluster with the same names document its methods.
type Cluster struct {
	Inventory inventory.Inventory
	Pool      *pool.Pool
}
