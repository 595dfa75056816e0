// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"time"

	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/inventory"
)

type (
	// Status is the health of a cluster, as `muster status -o json` prints it.
	Status = health.Status
	// Host is the health of one host.
	Host = health.Host
	// Issue is a cause with its hosts and its symptoms; see Status.Issues.
	Issue = health.Issue
	// Pod is the result of a node's test pod.
	Pod = health.Pod
	// Shim is the state of a node's shim.
	Shim = health.Shim
	// APIServer is an API server as the nodes' balancers see it.
	APIServer = health.APIServer
	// Survival is what the loss of one more host would mean for the API.
	Survival = health.Survival
	// Hosts is what Look asks; *pool.Pool is one.
	Hosts = health.Hosts
	// PodTest selects the nodes that TestPods tests.
	PodTest = health.PodTest
	// PodResult is the result of a PodTest that has passed.
	PodResult = health.PodResult
	// PodsError reports that pods do not work on some nodes.
	PodsError = health.PodsError
)

// Look tests all hosts at the same time, and deletes what it has created for that.
func Look(ctx context.Context, inv inventory.Inventory, hosts Hosts) (Status, error) {
	return health.Look(ctx, inv, hosts, sources(inv, hosts))
}

func sources(inv inventory.Inventory, r Runner) health.Sources {
	return health.Sources{Mark: func(ctx context.Context, host string) error { return checkMark(ctx, r, inv, host) }}
}

// Status returns how the cluster and its hosts are; see Look.
func (c *Cluster) Status(ctx context.Context) (Status, error) {
	c.LoadMembers(ctx)
	c.Pool.LinkAll(ctx, c.Names())
	// Hosts answer faster through their muster-node. One that hangs is asked without it.
	reached := make(chan struct{})
	go func() {
		defer close(reached)
		_ = c.Pool.Reach(ctx, c.Names()) // Look gets the same errors
	}()
	select {
	case <-reached:
	case <-time.After(query.HedgingDelay):
	}
	defer c.watch("testing %s", c.Names)()
	hosts := query.ReadOnly{Pool: c.Pool}
	from := sources(c.Inventory, hosts)
	from.Differences = c.differences
	from.Objects = c.objects
	from.Early = func(host string, f diagnose.Finding) {
		c.emit(EventProgress, "found so far: "+host+": "+f.Says)
	}
	return health.Look(ctx, c.Inventory, hosts, from)
}

// Probe runs the probes of the health gate on some hosts, whose test pods also have to reach one on the node peer.
// It returns the findings of each host, the causes first.
func (c *Cluster) Probe(ctx context.Context, hosts []string, peer string) (map[string][]*diagnose.Finding, error) {
	if len(hosts) == 0 {
		return nil, nil
	}
	all, err := health.Probe(ctx, c.Inventory, query.ReadOnly{Pool: c.Pool}, hosts, peer)
	found := map[string][]*diagnose.Finding{}
	for name, probes := range all {
		found[name] = health.Errors(probes)
	}
	return found, err
}

// TestPods starts a pod on each node of the test, which has to reach pods of other nodes, the API and DNS.
// s is the state from before the run. The error is a *PodsError unless the test was interrupted.
func (c *Cluster) TestPods(ctx context.Context, s State, t PodTest) (PodResult, error) {
	result, failed, err := testPods(ctx, c.Inventory, c.Pool, s, t)
	if failed == nil {
		return result, err
	}
	failed.Events = c.nodeWarnings(ctx).of(failed.Nodes...)
	return result, failed
}

func testPods(ctx context.Context, inv inventory.Inventory, hosts Hosts, s State, t PodTest) (PodResult, *PodsError, error) {
	return health.TestPods(ctx, inv, hosts, health.Before{Facts: s.Facts, LeftOut: s.LeftOut}, t)
}
