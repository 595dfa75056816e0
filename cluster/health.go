// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"time"

	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/query"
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
	// APIServer is an API server as the nodes' balancers see it.
	APIServer = health.APIServer
	// Survival is what the loss of one more host would mean for the API.
	Survival = health.Survival
	// PodsError reports that pods do not work on some nodes.
	PodsError = health.PodsError
)

// Status returns the health of the cluster. It tests all hosts at the same time, and deletes what it has created for that.
func (c *Cluster) Status(ctx context.Context) (Status, error) {
	c.refresh()
	c.LoadMembers(ctx)
	return c.status(ctx)
}

func (c *Cluster) status(ctx context.Context) (Status, error) {
	c.Pool.LinkAll(ctx, c.Inventory.Names())
	// Hosts answer faster through their muster-node. One that hangs is asked without it.
	reached := make(chan struct{})
	go func() {
		defer close(reached)
		_ = c.Pool.Reach(ctx, c.Inventory.Names()) // Look gets the same errors
	}()
	select {
	case <-reached:
	case <-time.After(query.HedgingDelay):
	}
	defer c.watch("testing %s", c.Inventory.Names)()
	hosts := query.ReadOnly{Pool: c.Pool}
	from := health.Sources{Differences: c.differences, Objects: c.objects}
	from.Early = func(host string, f diagnose.Finding) {
		c.emit(EventProgress, "found so far: "+host+": "+f.Says)
	}
	return health.Look(ctx, c.Inventory, hosts, from)
}

// testPods starts a pod on each node of the test, which has to reach pods of other nodes, the API and DNS.
// s is the state from before the run. The error is a *PodsError unless the test was interrupted.
func (c *Cluster) testPods(ctx context.Context, s State, t health.PodTest) (health.PodResult, error) {
	result, failed, err := health.TestPods(ctx, c.Inventory, c.Pool, health.Before{Facts: s.Facts, LeftOut: s.LeftOut}, t)
	if failed == nil {
		return result, err
	}
	failed.Events = c.nodeWarnings(ctx).of(failed.Nodes...)
	return result, failed
}
