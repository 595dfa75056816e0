// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/muster-project/muster/cluster"
)

// Fleet is clusters that are queried or changed together.
type Fleet struct {
	Clusters []Cluster
	AtOnce   int             // clusters at a time; 0 means 1
	Options  cluster.Options // of each cluster
	// Follow is called for each activity on a cluster, unless it is nil. It calls work with the receiver of
	// the cluster's events, and returns the error of that.
	Follow func(c Cluster, a Activity, work func(events func(cluster.Event)) error) error
}

// Activity is what is done with a cluster.
type Activity int

// Values of Activity.
const (
	Asking Activity = iota
	Changing
	Testing // whether it is healthy
)

// with opens a cluster for an activity.
func (f Fleet) with(c Cluster, a Activity, do func(*cluster.Cluster) error) error {
	o := f.Options
	o.DryRun, o.Guest = o.DryRun || a != Changing, o.Guest || a == Testing
	o.AtOnce = max(cmp.Or(o.AtOnce, cluster.DefaultAtOnce)/max(f.AtOnce, 1), 1) // the limit is for all clusters
	if logf := o.SSH.Logf; logf != nil {
		o.SSH.Logf = func(format string, args ...any) { logf("%s: %s", c.Name, fmt.Sprintf(format, args...)) }
	}
	work := func(events func(cluster.Event)) error {
		if c.Err != nil {
			return c.Err
		}
		o.Events = events
		one, err := cluster.New(c.File, c.Inventory, c.Source, o)
		if err != nil {
			return err
		}
		defer one.Close()
		return do(one)
	}
	if f.Follow == nil {
		return work(o.Events)
	}
	return f.Follow(c, a, work)
}

// Answer is the result of a query for one cluster.
type Answer[T any] struct {
	Cluster
	Value *T // may be nil
	Err   error
}

// Ask calls ask for each cluster, without locks, and returns the answers in their order.
func Ask[T any](ctx context.Context, f Fleet, ask func(context.Context, *cluster.Cluster) (*T, error)) []Answer[T] {
	all := make([]Answer[T], len(f.Clusters))
	for i, c := range f.Clusters {
		all[i] = Answer[T]{Cluster: c, Err: context.Canceled} // unless its turn comes
	}
	Each(ctx, len(all), f.AtOnce, func(i int) {
		all[i].Err = f.with(all[i].Cluster, Asking, func(c *cluster.Cluster) (err error) {
			c.LoadMembers(ctx)
			all[i].Value, err = ask(ctx, c)
			return err
		})
	})
	return all
}

// Preview is what Apply would change in a cluster.
type Preview struct {
	cluster.Summary
	Version    string `json:"-"` // of Kubernetes, after the present one if that changes
	Reinstalls string `json:"-"` // see cluster.Reinstalls
	Absent     error  `json:"-"` // of hosts that could not be reached
}

// Preview returns what Apply would change in each cluster. An error beside a value would keep it from beginning.
func (f Fleet) Preview(ctx context.Context, g cluster.Converge) []Answer[Preview] {
	return Ask(ctx, f, func(ctx context.Context, c *cluster.Cluster) (*Preview, error) {
		found, err := c.PreviewApply(ctx, g, false)
		if err != nil {
			return nil, err
		}
		p := &Preview{found.Summary(), c.Inventory.Kubernetes, cluster.Reinstalls(found.Plan), found.State.Unreachable(c.Inventory.Names()...)}
		var from []string
		for _, server := range found.State.APIServers {
			if server.Version != p.Version {
				from = append(from, server.Version)
			}
		}
		if len(from) > 0 {
			p.Version = slices.Min(from) + " to " + p.Version
		}
		return p, found.Obstacle
	})
}
