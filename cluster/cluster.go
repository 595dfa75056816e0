// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
)

// Cluster is a cluster that an inventory describes, with the connections to its
// hosts. Nothing is connected before it is needed, and the caller calls Close.
type Cluster struct {
	Inventory inventory.Inventory
	Artifacts phases.Artifacts // a *bundle.Bundle
	Pool      *hostconn.Pool
	// LeaveOut reports whether Observe goes on without a host that returned err. Nil
	// is never: then nothing is uploaded to any host while one cannot be reached. Workflows have their own rules.
	LeaveOut func(h inventory.Host, err error) bool
	// Source is the inventory file as its author has written it, or in normal form if it has a base file, for the backups.
	// nil is the normal form.
	Source []byte
	// BackupKey is the public key to which backups are encrypted if neither the inventory
	// nor a control plane has one. Empty means that of the program muster, which is created if necessary.
	BackupKey string
	// ManualBackups is set by a caller that chooses BackupKey, and saves the backups before a Reset, or wants
	// no backups. Observe and Run write nothing on this computer then.
	ManualBackups bool
	// Command is what the operator has entered, without secrets, for the records of runs.
	Command string
	// File is the path of the inventory file.
	File string
	// Options are those of Open. Workflows use them.
	Options Options

	opened time.Time
	// called is set once a method has used the connections; see refresh.
	called bool
	// operator is what the private keys on this computer add to backups.
	operator operatorKeys
	// sealed keeps plans from decrypting the user's files, and from reading archives of images.
	sealed bool
	// withoutAPI keeps a workflow from waiting for API servers that cannot answer.
	withoutAPI bool
	// changedKeys are those of the inventory that a workflow applies.
	changedKeys []string
	// membersRead is when the members of pools were last requested.
	membersRead time.Time
	// retired is why nothing can be installed: there is no bundle of the version any more. It is usually nil.
	retired           error
	unlock, stopWatch func() // may be nil
}

// preview returns which steps of a plan would change something. It changes nothing
// and waits for no condition.
func (c *Cluster) preview(ctx context.Context, p plan.Plan) (plan.Report, error) {
	runner := plan.Runner{Agent: c.Pool.Inspecting, Check: true}
	if p.Goal == kindApply.name {
		runner.Done = c.Pool.Done(ctx, p)
	}
	return runner.Run(ctx, p)
}

// Run executes a plan and passes what happens to events, one call at a time, unless
// that is nil. It connects to all hosts of the plan first: with one that cannot be
// reached the error is ErrNothingChanged. When ctx ends, hosts may still be in the
// middle of a step. Hosts keep a record of the run.
func (c *Cluster) Run(ctx context.Context, p plan.Plan, events func(plan.Event)) (plan.Report, error) {
	if err := c.Pool.Connect(ctx, p.Hosts()); err != nil {
		return plan.Report{}, errors.Join(err, ErrNothingChanged)
	}
	if p.Goal == kindReset.name && !c.ManualBackups {
		if err := c.saveBeforeReset(ctx); err != nil {
			return plan.Report{}, err
		}
	}
	return c.run(ctx, p, events)
}

// run is Run for connected hosts.
func (c *Cluster) run(ctx context.Context, p plan.Plan, events func(plan.Event)) (plan.Report, error) {
	begun := time.Now()
	done := c.nothingToDo(ctx, p)
	asked := time.Since(begun)
	if done != nil {
		report, err := (&plan.Runner{Agent: c.Pool.Agent, Done: done, Events: events}).Run(ctx, p)
		return report.Since(asked), err
	}
	defer c.Pool.Share(ctx, p)()
	events, endWatch := watchEvents(ctx, c.nodeWarnings, events)
	report, err := c.runGated(ctx, p, c.newRecord(p, events))
	endWatch(err)
	return report.Since(asked), err
}

// nothingToDo returns all tasks of an apply that would neither change nor wait for anything, or nil. The hosts answer
// that in one round trip, where the run takes one for each task that needs another.
func (c *Cluster) nothingToDo(ctx context.Context, p plan.Plan) map[plan.ID]bool {
	if p.Goal != kindApply.name || len(p.Hosts()) < len(c.Inventory.Hosts) {
		return nil
	}
	for _, slots := range p.Slots {
		if len(slots.Down) > 0 {
			return nil
		}
	}
	return c.Pool.AllDone(ctx, p)
}

// union returns the names of both lists, sorted, each once.
func union[T cmp.Ordered](a, b []T) []T {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}
