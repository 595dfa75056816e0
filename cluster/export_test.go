// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/health/inspect"
)

// ObserveWith is Observe with other connections than those of a pool.
var ObserveWith = observeWithFirewalls

// VulnerabilitiesWith is Vulnerabilities with other connections and another bundle.
var VulnerabilitiesWith = inspect.FindVulnerabilities

// Ways returns the connections that TryPorts tries.
func (c *Cluster) Ways(hosts ...string) []facts.Way { return c.ways(State{}, hosts) }

// Involved returns the hosts that Observe asks.
func (c *Cluster) Involved(hosts ...string) []string { return c.involved(hosts) }

// SurvivalOf is what Status.Survival has.
var SurvivalOf = health.SurvivalOf

// People returns the people in lines of audit logs.
var People = people

// DiagnoseService is Cluster.Service with other connections than those of a pool.
var DiagnoseService = inspect.DiagnoseService

// ConnectivityWith is Cluster.Connectivity with other connections than those of a pool.
var ConnectivityWith = inspect.TestConnectivity

// BenchWith is Cluster.Bench with other connections than those of a pool.
var BenchWith = inspect.BenchNetwork

// LastChange returns the runs that an Undo is about.
var LastChange = lastChange

// PodsWith is Cluster.TestPods with other connections than those of a pool.
var PodsWith = testPods

// WatchEvents is what Run adds to the events of a plan.
var WatchEvents = watchEvents

// NodeEvents are Warning Events by node.
type NodeEvents = nodeEvents

// WarningLines returns the lines on all Warning Events of an API server.
func WarningLines(ctx context.Context, api objects.Getter) ([]string, error) {
	all, err := readWarnings(ctx, api)
	return all.of(), err
}
