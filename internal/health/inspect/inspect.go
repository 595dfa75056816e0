// SPDX-License-Identifier: Apache-2.0

// Package inspect examines what runs in a cluster: connections, their speed, pods, logs and vulnerabilities.
package inspect

import (
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/inventory"
)

// Cluster is a cluster with the connections to its hosts. The methods of cluster.Cluster with the same names document its methods.
type Cluster struct {
	Inventory inventory.Inventory
	Pool      *hostconn.Pool
}
