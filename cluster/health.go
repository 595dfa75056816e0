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
// It returns within 30 seconds if something hangs. Slow hosts and large clusters get more time.
func (c *Cluster) Status(ctx context.Context) (Status, error) {
	begun := c.membersRead
	if c.called || time.Since(begun) > health.TimeLimit {
		begun = time.Now()
		c.refresh()
		c.LoadMembers(ctx)
	}
	c.called = true
	return c.status(ctx, begun.Add(health.TimeLimit))
}

func (c *Cluster) link(ctx context.Context, host string) error {
	_, err := c.Pool.Link(ctx, host)
	return err
}

// awaitHosts takes each host through some stages. It returns when all have ended, or when none has completed a stage for a
// moment. The others go on in the background.
func awaitHosts(ctx context.Context, hosts []string, stages ...func(ctx context.Context, host string) error) {
	results := make(chan error, len(hosts)*len(stages))
	for _, host := range hosts {
		go func() {
			for _, stage := range stages {
				results <- stage(ctx, host)
			}
		}()
	}
	var quiet <-chan time.Time
	for range cap(results) {
		select {
		case err := <-results:
			if err == nil {
				quiet = time.After(query.HedgingDelay)
			}
		case <-quiet:
			return
		}
	}
}

// status gives each test all the time that it may need if the deadline is zero.
func (c *Cluster) status(ctx context.Context, deadline time.Time) (Status, error) {
	// Hosts answer faster through their muster-node. Look asks one that hangs without it, and gets the same errors.
	pool := c.Pool
	awaitHosts(ctx, c.Inventory.Names(), c.link, func(ctx context.Context, host string) error { return pool.Reach(ctx, []string{host}) })
	defer c.watch("testing %s", c.Inventory.Names)()
	hosts := query.ReadOnly{Pool: c.Pool}
	from := c.sources(nil)
	from.Deadline = deadline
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
