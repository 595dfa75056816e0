// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/text/nearest"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/phases/upgrade"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Swap puts a new host in the place of one that still runs.
type Swap struct {
	// Old is no longer in the inventory. Its entry is taken from the inventory that was applied last.
	Old string
	// New is in the inventory, and joins before Old leaves.
	New    string
	Drain  leave.Drain
	Ignore []string // as of Converge
}

// Swap joins the new host, removes the old one, and applies the inventory, after a question. It continues a swap that
// was interrupted. The result is that of the last part that it has begun.
func (c *Cluster) Swap(ctx context.Context, g Swap) (Result, error) {
	if _, listed := c.Inventory.Host(g.Old); listed {
		return Result{}, &RefusedError{g.Old, fmt.Sprintf("is still in the inventory: replace its entry with that of %s", g.New)}
	}
	if err := cmp.Or(ValidateChecks(g.Ignore), errors.Join(listed(c.Inventory, []string{g.New})...)); err != nil {
		return Result{}, err
	}
	c = c.start(ctx, AbsentOthers(g.Old, g.New))
	s, err := c.observe(ctx, g.New)
	if err != nil {
		return Result{}, unchanged(err)
	}
	if err := s.Running(c.Inventory); err != nil {
		return Result{}, unchanged(errors.Join(err, errors.New("a swap needs a control plane that stays: `muster restore FILE` moves the only one to a new machine")))
	}
	both, err := c.withFormerHost(ctx, s, g.Old)
	switch {
	case err == nil:
		if r, err := both.exchange(ctx, g); err != nil || c.Options.DryRun {
			return r, err
		}
		c.Pool.SetInventory(c.Inventory)
	case !s.hasLeft(g.Old):
		return Result{}, unchanged(err)
	}
	return c.leavingOut(Absent).apply(ctx, change{Converge: Converge{Ignore: g.Ignore, Drain: g.Drain}})
}

// withFormerHost returns the cluster with a host of the inventory that was applied last. Its runs store that inventory
// again, so that the entry outlives an interruption.
func (c *Cluster) withFormerHost(ctx context.Context, s State, name string) (*Cluster, error) {
	on, _ := c.newestCopy(s)
	text, err := c.Pool.Run(ctx, cmp.Or(on, c.Pool.Signer), "cat", templates.InventoryPath)
	if err != nil {
		return nil, fmt.Errorf("read the inventory that was applied last: %w", err)
	}
	former, _, err := inventory.ParseInstalled(bytes.NewReader(text), filepath.Dir(c.File))
	if err != nil {
		return nil, fmt.Errorf("read the inventory that was applied last: %w", err)
	}
	old, listed := former.Host(name)
	if !listed {
		next := fmt.Sprintf("if it is still in the cluster, add its entry with the role worker, and run `muster remove %s`", name)
		_, isNode := s.Nodes[name]
		if near := nearest.One(name, former.Names()); near != "" && !isNode {
			next = "did you mean " + near + "?"
		}
		return nil, &RefusedError{name, "is not in the inventory that was applied last: " + next}
	}
	both := *c
	both.Source = text
	both.Inventory.Hosts = append(slices.Clone(c.Inventory.Hosts), old)
	slices.SortFunc(both.Inventory.Hosts, func(a, b inventory.Host) int { return cmp.Compare(a.Name, b.Name) })
	return &both, nil
}

// exchange joins the new host and removes the old one. The cluster's inventory has both.
func (c *Cluster) exchange(ctx context.Context, g Swap) (r Result, err error) {
	c.Pool.SetInventory(c.Inventory)
	s, err := c.observe(ctx, g.Old, g.New)
	if Unreachable(err) {
		err = errors.Join(err, fmt.Errorf("if %s is gone for good, run `muster remove --dead %[1]s`, and then `muster join %s`", g.Old, g.New))
	}
	if err != nil {
		return r, unchanged(err)
	}
	names := c.withAddresses([]string{g.New, g.Old})
	question := fmt.Sprintf("This adds %s to cluster %s. It then moves the volumes and pods of %s to other nodes, and resets that host.", names[0], c.Inventory.Cluster, names[1])
	assessed := c.withEvicted(ctx, c.withVolumes(ctx, s, g.Old), []string{g.Old})
	question += describeVolumes(kube.LocalVolumes(assessed.volumes, []string{g.Old}))
	c.found(upgrade.SingleReplicas(assessed.Impact.Workloads, g.Old))
	losses := g.losses(assessed)
	if r.Plan.Losses = losses; !c.Options.DryRun {
		if _, err := c.consent(ctx, &r, question); err != nil {
			return r, err
		}
	}
	if old, _ := c.Inventory.Host(g.Old); s.hasNew([]string{g.New}) || !s.isLeaving(old) {
		if r, err = c.apply(ctx, change{Converge: Converge{Hosts: []string{g.New}, Ignore: g.Ignore}, installs: true}); err != nil {
			return r, err
		}
	}
	if c.Options.DryRun {
		r.Plan.Losses, r.Question = losses, &Question{Text: question, Losses: losses}
		return r, nil
	}
	if r, err = c.planRemoval(ctx, Remove{Hosts: []string{g.Old}, Drain: g.Drain}); err != nil {
		return r, errors.Join(err, fmt.Errorf("%s has joined, and %s has not left: the same command continues", g.New, g.Old))
	}
	if stranded, _ := r.Before.outagesWithout([]string{g.Old}); stranded != "" {
		if _, err := c.consent(ctx, &r, stranded); err != nil {
			return r, err
		}
	}
	return c.runRemoval(ctx, r)
}

// describeVolumes returns a line for the question of a swap, or "".
func describeVolumes(all []kube.PinnedVolume) string {
	if len(all) == 0 {
		return ""
	}
	var names []string
	for _, v := range all {
		names = append(names, cmp.Or(v.Claim, v.Name))
	}
	return fmt.Sprintf("\nIt has these local volumes: %s.", prose.ShortList(names))
}

// losses returns those of the removal. Only after the new host has joined is it known which volumes can move.
func (g Swap) losses(s State) []plan.Loss {
	old := []string{g.Old}
	volumes := s.VolumesOn(old)
	s.volumes = nil
	all := s.lostWith(old, false)
	if !g.Drain.DeleteLocalData {
		return all
	}
	for _, v := range volumes {
		v.What += ", unless another node can take it"
		all = append(all, v)
	}
	return all
}

// isLeaving reports whether a removal has got so far that a join would start the host's services again.
func (s State) isLeaving(h inventory.Host) bool {
	f := s.Facts[h.Name]
	return f.Cluster == "" || h.Has(inventory.ControlPlane) && !f.Serves || h.Has(inventory.Etcd) && memberOf(s.Members, h.Name) < 0
}

// hasLeft reports whether a host was removed from the cluster.
func (s State) hasLeft(host string) bool {
	_, isNode := s.Nodes[host]
	return !isNode && slices.ContainsFunc(s.Revocations, func(r pki.Revocation) bool { return r.Node == host })
}
