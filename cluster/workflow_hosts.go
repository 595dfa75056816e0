// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/upgrade"
	"github.com/muster-project/muster/plan"
)

// Remove takes hosts out of the cluster, after a question. Without a timeout for the drain their pods end at once.
func (c *Cluster) Remove(ctx context.Context, g Remove) (Result, error) {
	c = c.start(ctx, nil)
	g.Hosts = union(g.Hosts, nil)
	r, err := c.planRemoval(ctx, g)
	if err != nil {
		return r, unchanged(err)
	}
	question := fmt.Sprintf("This takes %s out of cluster %s and stops all pods there.", strings.Join(c.withAddresses(g.Hosts), ", "), c.Inventory.Cluster)
	question += r.Before.describeSaved() + r.Before.describeTwoMembers(g)
	stranded, brief := r.Before.outagesWithout(g.Hosts)
	c.found(brief)
	question = strings.TrimSpace(question + "\n" + stranded)
	if ok, err := c.consent(ctx, &r, question); !ok {
		return r, err
	}
	return c.runRemoval(ctx, r)
}

// outagesWithout lists the pods that cannot run without some hosts, and returns those that are down only while they move.
func (s State) outagesWithout(hosts []string) (stranded string, brief []preflight.Finding) {
	outages := upgrade.Outages(s.afterMoves(), [][]string{hosts})
	return lasting("These pods cannot start on the other nodes:", outages), passing(outages)
}

func (c *Cluster) planRemoval(ctx context.Context, g Remove) (Result, error) {
	if err := c.validate(g); err != nil {
		return Result{}, err
	}
	s, err := c.observeLeaving(ctx, g)
	if !g.Dead && Unreachable(err) {
		err = errors.Join(err, errors.New("to remove a machine that is gone for good, use `muster remove --dead`"))
	}
	if err != nil {
		return Result{}, err
	}
	c.warnLeftOut(s)
	if !g.Dead { // here, and not in Assess: the pod of one member must not stop a pool from removing the others
		s = c.withEvicted(ctx, s, g.Hosts)
	}
	r, err := c.planned(ctx, s, g)
	if ready := slices.DeleteFunc(slices.Clone(g.Hosts), func(name string) bool { return !s.Nodes[name].Ready() }); err == nil && g.Dead && len(ready) > 0 {
		c.warn("these nodes are still Ready, and are removed only if they become NotReady within two minutes: " + prose.ShortList(ready))
	}
	return r, err
}

// runRemoval returns an error if control planes were left out: they accept the certificates of the removed hosts
// until they are repaired.
func (c *Cluster) runRemoval(ctx context.Context, r Result) (Result, error) {
	r, err := c.execute(ctx, r)
	if err == nil && len(r.Plan.LeftOut) > 0 {
		err = &LeftOutError{r.Plan.LeftOut, "the certificates of the removed hosts are still accepted there: run `muster apply`"}
	}
	return r, err
}

func (c *Cluster) observeLeaving(ctx context.Context, g Remove) (State, error) {
	c.LeaveOut = AbsentOthers(g.Hosts...)
	if !g.Dead {
		return c.observe(ctx, g.Hosts...)
	}
	c.LeaveOut = Absent
	var asked []string
	for _, h := range c.Inventory.Hosts { // the machines that are said to be dead must not answer
		if h.Has(inventory.Etcd) || h.Has(inventory.ControlPlane) || slices.Contains(g.Hosts, h.Name) {
			asked = append(asked, h.Name)
		}
	}
	s, err := c.observe(ctx, asked...)
	maps.DeleteFunc(s.LeftOut, func(name string, _ error) bool { return slices.Contains(g.Hosts, name) })
	return s, err
}

// Replace installs a new machine in place of a dead host.
func (c *Cluster) Replace(ctx context.Context, g Replace) (Result, error) {
	if err := ValidateChecks(g.Ignore); err != nil {
		return Result{}, err
	}
	if _, err := c.readArchives(ctx); err != nil {
		return Result{}, unchanged(err)
	}
	c = c.start(ctx, AbsentOthers(g.Host))
	return c.applyGoal(ctx, g, g.Host)
}

// Maintain empties a host, or returns it to service.
func (c *Cluster) Maintain(ctx context.Context, g Maintain) (Result, error) {
	c = c.start(ctx, Absent) // the host itself may still be starting
	r, err := c.planFor(ctx, g, g.Host)
	if err != nil {
		return r, unchanged(err)
	}
	if err := c.acceptOutages(ctx, &r, drainedBy(r.Plan)); err != nil {
		return r, err
	}
	off := !g.On && r.Before.isLeftOut(g.Host)
	if off {
		c.note(g.Host + " does not answer: muster waits until its machine has started")
	}
	if r, err = c.execute(ctx, r); err != nil && off {
		err = errors.Join(err, fmt.Errorf("%s did not answer when this command began: start its machine, then run the command again", g.Host))
	}
	return r, err
}

// planFor plans a goal for which hosts that do not answer are expected.
func (c *Cluster) planFor(ctx context.Context, g Goal, hosts ...string) (Result, error) {
	if err := c.validate(g); err != nil {
		return Result{}, err
	}
	s, err := c.observe(ctx, hosts...)
	if err != nil {
		return Result{}, err
	}
	return c.planned(ctx, s, g)
}

// Recover continues etcd with the data of one host, after a question if that removes other members.
func (c *Cluster) Recover(ctx context.Context, g Recover) (Result, error) {
	c = c.start(ctx, AbsentOthers(g.Host))
	c.withoutAPI = true // API servers hang while etcd has no quorum
	r, err := c.planFor(ctx, g, g.Host)
	if err != nil {
		return r, unchanged(err)
	}
	r.Question = &Question{Text: "etcd has no other member, so nothing is lost."}
	if lost := g.Lost(c, r.Before); len(lost) > 0 {
		question := fmt.Sprintf("This removes %s from etcd, which continues with the data of %s. Writes that only the removed members had are lost.", strings.Join(lost, ", "), g.Host)
		if ok, err := c.consent(ctx, &r, question); !ok {
			return r, err
		}
	}
	return c.execute(ctx, r)
}

// Roll runs a command on hosts in turn, reboots them, or both. RolloutOf has how far each host is.
func (c *Cluster) Roll(ctx context.Context, g Rolling) (r Result, err error) {
	if err := ValidateChecks(g.Ignore); err != nil {
		return r, unchanged(err)
	}
	c = c.start(ctx, AbsentOthers(g.Hosts...))
	g.Run = cmp.Or(g.Run, runName())
	s, err := c.observeFor(ctx, g, g.Hosts...)
	if err == nil {
		s, err = c.assessDrains(ctx, s)
	}
	if err == nil {
		r, err = c.planned(ctx, s, g)
	}
	if err != nil {
		return r, unchanged(err)
	}
	c.warnRolling(s, g, r.Plan)
	if err := c.acceptOutages(ctx, &r, append(drainedBy(r.Plan), g.KeptPods(c, r.Plan)...)); err != nil {
		return r, err
	}
	r, err = c.execute(ctx, r)
	return r, errors.Join(err, LeftOut(r.Plan))
}

func runName() string { return time.Now().UTC().Format("20060102T150405Z") }

// warnRolling reports what does not serve while hosts reboot.
func (c *Cluster) warnRolling(s State, g Rolling, p plan.Plan) {
	const enough = 3 // members of etcd, to do without one
	for _, h := range c.Inventory.WithRole(inventory.Etcd) {
		reboots := slices.ContainsFunc(p.Tasks, func(t plan.Task) bool { return t.Host == h.Name && t.Kind == plan.Reboot })
		if reboots && len(c.Inventory.WithRole(inventory.Etcd)) < enough {
			text, _ := s.WhileOff(c.Inventory, h.Name) // the plan has no such host with an error
			c.warn(text)
		}
	}
	if g.Reboot == RebootNever && !g.NoDrain {
		if kept := g.undrained(c, p, plan.Command); len(kept) > 0 {
			c.warn(fmt.Sprintf("no other node can take the pods of %s: they stay there while the command runs", prose.ShortList(kept)))
		}
	}
	if kept := g.KeptPods(c, p); len(kept) > 0 {
		c.warn(fmt.Sprintf("no other node can take the pods of %s: they stop for the reboot, and start again after it", prose.ShortList(kept)))
	}
}
