// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-project/muster/cluster/internal/wording"
	"github.com/muster-project/muster/internal/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/history"
	"github.com/muster-project/muster/plan/step"
	"github.com/muster-project/muster/pool"
)

// Undo restores what the last run has changed, together with the runs directly before it that have not succeeded
// and that it has continued. After an undo that has not ended it continues that one, and after one that has, its
// plan has no tasks. It needs a state from Assess. The error of Plan is an *UndoError if the runs cannot be undone.
type Undo struct{}

// UndoState is what the hosts have for an Undo.
type UndoState struct {
	Runs  []history.Run // that are undone, oldest first
	Hosts map[string]step.Undoable
}

func (u UndoState) ids() []string {
	ids := make([]string, len(u.Runs))
	for i, r := range u.Runs {
		ids[i] = r.ID
	}
	return ids
}

// UndoError is why a run cannot be undone, and what to do instead.
type UndoError struct {
	Run    history.Run
	Reason string
}

func (e *UndoError) Error() string {
	return fmt.Sprintf("run %s (%s) cannot be undone: %s", e.Run.ID, cmp.Or(e.Run.Command, e.Run.Goal), e.Reason)
}

// assess adds the last runs.
func (Undo) assess(ctx context.Context, c *Cluster, s State) (State, error) {
	hosts := s.remaining(c.Names())
	byHost, err := c.Pool.History(ctx, hosts, "")
	if err != nil {
		return s, err
	}
	runs, err := history.Sequence(byHost, c.ControlPlanes())
	if err != nil {
		return s, fmt.Errorf("find the last run: %w: compare the files in /var/lib/muster/history on the hosts; to undo a change, %s", err, wording.ApplyAgain)
	}
	if s.Undo.Runs = lastChange(runs); len(s.Undo.Runs) > 0 {
		s.Undo.Hosts, err = c.Pool.Undoable(ctx, hosts, s.Undo.ids())
	}
	return s, err
}

// lastChange returns the runs that an Undo is about, oldest first, from a history.
func lastChange(runs []history.Run) []history.Run {
	last := slices.IndexFunc(runs, func(r history.Run) bool { return r.Changed > 0 || r.Effective })
	if last < 0 {
		return nil
	}
	chain := []history.Run{runs[last]}
	if undone := runs[last].Undoes; len(undone) > 0 {
		chain = slices.DeleteFunc(slices.Clone(runs), func(r history.Run) bool { return !slices.Contains(undone, r.ID) })
	} else {
		for _, r := range runs[last+1:] {
			if r.Outcome == history.Succeeded || slices.Contains(apart, r.Goal) {
				break
			}
			chain = append(chain, r)
		}
	}
	slices.Reverse(chain)
	return chain
}

// apart are the goals whose runs no other run continues.
var apart = []string{nameOf[Undo](), nameOf[Rolling](), nameOf[Maintain](), nameOf[PutAside](), nameOf[Sample](), nameOf[Revoke]()}

// goalReasons has why runs for a goal cannot be undone. Those for Converge, and for no goal, depend on their steps.
var goalReasons = map[string]string{
	goalApply:               "",
	"":                      "",
	goalInstall:             "it has installed the cluster: `muster reset` removes it",
	goalJoin:                "hosts have joined the cluster, and may have pods or a member of etcd: `muster remove HOST` takes one out",
	goalUpgrade:             "it has changed the version of Kubernetes, which must be changed back in a fixed order: `muster rollback` undoes an upgrade, and `muster apply` undoes a rollback",
	goalAccept:              "the cluster may now have objects that the previous version cannot read: the only way back is `muster restore` with an older backup",
	goalRoles:               "hosts have left the cluster and joined with other roles: " + wording.ApplyAgain,
	nameOf[Adopt]():         "it has taken the cluster over from kubeadm: `muster help adopt-guide` has the way back",
	nameOf[UpgradeEtcd]():   "it has upgraded etcd and its data: `muster rollback --etcd BUNDLE` returns to the previous version",
	nameOf[DowngradeEtcd](): "it has downgraded etcd and its data: `muster apply` upgrades it again",
	nameOf[Remove]():        "hosts have left the cluster, and their data is deleted: `muster join HOST` adds one again",
	nameOf[Replace]():       "the former machine's certificates are revoked for good: `muster remove HOST` takes the new one out",
	nameOf[Recover]():       "it has removed members from etcd: `muster replace HOST` restores each of them",
	nameOf[Reset]():         "it has deleted data of the cluster: `muster reset` completes it, and `muster restore BACKUP` creates the cluster again",
	nameOf[Restore]():       "it has replaced the data and the keys of the cluster: `muster restore BACKUP` restores another backup",
	nameOf[RotateCA]():      "it has replaced CAs, and former keys are not kept: `muster certs rotate-ca` completes the rotation, or replaces them again",
	nameOf[RotateKeys]():    "it has replaced the key for Secrets, and former keys are not kept: `muster secrets rotate` replaces it again",
	nameOf[Revoke]():        "certificates are revoked for good: `muster kubeconfig` issues new ones",
	nameOf[Rolling]():       "muster does not know what a command or a reboot has changed: run the opposite command with `muster rolling`",
	nameOf[Maintain]():      "it has moved pods: `muster maintenance HOST on|off` changes whether a host takes pods",
	nameOf[PutAside]():      "it has moved another cluster's data aside: `muster reset` moves it back",
	nameOf[Sample]():        "it has started a Deployment: delete it with kubectl",
	nameOf[Standby]():       standbyReason,
	nameOf[EndStandby]():    standbyReason,
	nameOf[StandDown]():     standbyReason,
}

const standbyReason = "it has changed which site runs the cluster or is ready to: see `muster help second-site`"

func (Undo) validate(inventory.Inventory) error { return nil }

func (Undo) plan(c *Cluster, s State) (plan.Plan, error) {
	s.LeftOut = maps.Clone(s.LeftOut)
	maps.DeleteFunc(s.LeftOut, func(_ string, err error) bool { return errors.Is(err, pool.ErrNotInstalled) }) // no run has changed them
	servers := names(slices.DeleteFunc(slices.Clone(c.Inventory.Hosts), func(h inventory.Host) bool { return !serves(h) }))
	if err := cmp.Or(s.own(c.Inventory, c.Names()), s.Unreachable(servers...)); err != nil { // they know of all runs, and have to stay alike
		return plan.Plan{}, err
	}
	u := s.Undo
	if len(u.Runs) == 0 {
		return plan.Plan{}, errors.New("no host has a record of a run that has changed something, so there is nothing to undo")
	}
	if err := u.refusal(); err != nil {
		return plan.Plan{}, err
	}
	targets := make(map[string][]step.Target)
	for name, h := range u.Hosts {
		targets[name] = h.Targets
	}
	p := all.Undo(c.phases(s), u.ids(), targets)
	p.LeftOut = slices.Sorted(maps.Keys(s.LeftOut))
	return p, nil
}

// refusal returns why the runs cannot be undone, or nil. Hosts with the same reason are named together.
func (u UndoState) refusal() error {
	for _, r := range u.Runs {
		if reason, known := goalReasons[r.Goal]; !known || reason != "" {
			return &UndoError{r, cmp.Or(reason, "only runs of `muster apply` can be")}
		}
	}
	hosts := make(map[string][]string) // by reason
	for _, name := range slices.Sorted(maps.Keys(u.Hosts)) {
		if reason := wording.NotUndoable(u.Hosts[name]); reason != "" {
			hosts[reason] = append(hosts[reason], name)
		}
	}
	var errs []error
	for _, reason := range slices.Sorted(maps.Keys(hosts)) {
		errs = append(errs, &UndoError{u.Runs[len(u.Runs)-1], "on " + prose.ShortList(hosts[reason]) + ", " + reason})
	}
	return errors.Join(errs...)
}
