// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/health/wording"
	"github.com/muster-project/muster/inventory"
)

type (
	// Runner runs a program on a host and returns its standard output.
	Runner = query.Runner
	// Etcd is a cluster's etcd. Its methods run muster-etcd on the first host whose member answers.
	Etcd = query.Etcd
	// APIVersion is the version of an API server.
	APIVersion = query.APIVersion
	// Backup is a backup that a control plane has.
	Backup = query.Backup
)

// Etcd returns the cluster's etcd.
func (c *Cluster) Etcd() Etcd {
	return Etcd{Runner: c.Pool, Hosts: names(c.Inventory.WithRole(inventory.Etcd))}
}

// EtcdMembers returns all members of etcd and how each one is.
func (c *Cluster) EtcdMembers(ctx context.Context) (etcd.MemberList, error) {
	return c.Etcd().Members(ctx)
}

// Nodes returns the cluster's nodes by name, from the first of the named control planes that answers.
func Nodes(ctx context.Context, inv inventory.Inventory, control []string, r Runner) (map[string]diagnose.Node, error) {
	return query.Nodes(ctx, inv, control, r)
}

// Unlisted returns the names of nodes and members of etcd that the inventory does not have, sorted.
func Unlisted(inv inventory.Inventory, nodes map[string]diagnose.Node, members []etcd.Member) []string {
	return query.Unlisted(inv, nodes, members)
}

// UnlistedWarning returns what to do about a host that the inventory lacks.
func UnlistedWarning(host string) string { return wording.UnlistedWarning(host) }
