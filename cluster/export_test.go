// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/preflight"
)

// ObserveWith is Observe with other connections than those of a pool.
func ObserveWith(ctx context.Context, p hostPool, inv inventory.Inventory, leaveOut func(inventory.Host, error) bool, hosts []string) (State, error) {
	return observer{pool: p, inv: inv, leaveOut: leaveOut}.observeWithFirewalls(ctx, hosts)
}

// Ways returns the connections that TryPorts tries.
func (c *Cluster) Ways(hosts ...string) []facts.Way { return c.ways(State{}, hosts) }

// LastChange returns the runs that an Undo is about.
var LastChange = lastChange

// WatchEvents is what Run adds to the events of a plan.
var WatchEvents = watchEvents

// NodeEvents are Warning Events by node.
type NodeEvents = nodeEvents

// WarningLines returns the lines on all Warning Events of an API server.
func WarningLines(ctx context.Context, api objects.Getter) ([]string, error) {
	all, err := readWarnings(ctx, api)
	return all.of(), err
}

func (c *Cluster) PreviousVersion(s State) string { return c.versionBefore(s) }

func (c *Cluster) AnnounceEncapsulation(s State) string { return c.announceEncapsulation(s) }

func (c *Cluster) UpgradesEtcd(s State, g Goal) bool { return c.upgradesEtcd(s, g) }

func (c *Cluster) AnnounceEtcd(s State, g Goal) string { return c.announceEtcd(s, g) }

func (c *Cluster) WithoutAbsent(s State) (*Cluster, []string) { return c.withoutAbsent(s) }

func (c *Cluster) AnnounceSize(s State, g Goal) string { return c.announceSize(s, g) }

func (c *Cluster) Continues(s State) (bool, error) { return c.continues(s) }

func (c *Cluster) CanContinue(first inventory.Inventory) error { return c.canContinue(first) }

func (c *Cluster) Announce(s State, g Goal) (string, []preflight.Finding) {
	return c.announceUpgrade(s, g)
}

func (c *Cluster) Unfinished(s State, g Goal) error { return c.unfinished(s, g) }

func (c *Cluster) Warnings(s State, hosts, ignore []string) []preflight.Finding {
	return c.warnings(s, hosts, ignore)
}
