// SPDX-License-Identifier: Apache-2.0

// Package inspect examines what runs in a cluster: connections, their speed, pods, logs and vulnerabilities.
package inspect

import (
	"context"
	"time"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan/history"
)

// Cluster is a cluster with the connections to its hosts.
type Cluster struct {
	Inventory inventory.Inventory
	Pool      *hostconn.Pool
}

// Bench measures the network from one node to another, each value for a time. Without names these are
// the first two workers, or the first two nodes if there are fewer workers. With the same name twice, and
// in a cluster of one node, it measures the paths within that node. With underlay the test pods have
// addresses of the machines' network, which is an error in a cluster without those.
func (c *Cluster) Bench(ctx context.Context, nodes []string, each time.Duration, underlay bool) (Bench, error) {
	return BenchNetwork(ctx, c.Inventory, c.Pool, nodes, each, underlay)
}

// Connectivity tests connections between the named nodes, or between all. Each tries as many others
// as peers says; 0 is all in small clusters. With underlay the test pods have addresses of the machines'
// network, which is an error in a cluster without those.
func (c *Cluster) Connectivity(ctx context.Context, nodes []string, peers int, underlay bool) (connectivity.Report, error) {
	// A slow host must not spend podTime on the start of its muster-node. Later calls return the errors.
	_ = c.Pool.Reach(ctx, query.Involved(c.Inventory, nodes))
	return TestConnectivity(ctx, c.Inventory, c.Pool, nodes, peers, underlay)
}

// Service follows the way to a Service.
func (c *Cluster) Service(ctx context.Context, to WayTo) (service.Report, error) {
	return DiagnoseService(ctx, c.Inventory, c.Pool, to)
}

// Releases returns what the hosts have, sorted by artifact and version. The errors are those of the hosts that did
// not answer.
func (c *Cluster) Releases(ctx context.Context) ([]Release, []*hostconn.HostError) {
	return Releases(ctx, c.Pool, c.Inventory.Names())
}

// Vulnerabilities returns the known vulnerabilities of the programs on the named hosts; see
// vulnerability.Find for the database.
func (c *Cluster) Vulnerabilities(ctx context.Context, database string, hosts []string) (Vulnerabilities, error) {
	return FindVulnerabilities(ctx, c.Pool, c.Pool.Bundle, Vulnerabilities{Cluster: c.Inventory.Cluster}, database, hosts)
}

// Etcd returns the cluster's etcd.
func (c *Cluster) Etcd() query.Etcd {
	return query.Etcd{Runner: c.Pool, Hosts: inventory.Names(c.Inventory.WithRole(inventory.Etcd))}
}

// EtcdMembers returns all members of etcd and how each one is.
func (c *Cluster) EtcdMembers(ctx context.Context) (etcd.MemberList, error) {
	return c.Etcd().Members(ctx)
}

// History returns the runs that have changed the cluster, newest first, from the records of all hosts that answer.
// The error, beside the runs, joins one *hostconn.HostError for each host that does not. In large clusters older runs
// are Shortened; see Record.
func (c *Cluster) History(ctx context.Context) ([]history.Run, error) { return c.Record(ctx, "") }

// Record is History for the run with the given ID, with all of its tasks. It returns no run if no host has it.
func (c *Cluster) Record(ctx context.Context, id string) ([]history.Run, error) {
	byHost, err := c.Pool.History(ctx, c.Inventory.Names(), id)
	return history.Merge(byHost), err
}
