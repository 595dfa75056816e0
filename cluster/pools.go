// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
)

// PoolStatus is the size of a worker pool, with its members and its problems.
type PoolStatus = workerpool.Status

// LoadMembers adds the current members of the pools to Inventory.Hosts. Workflows and Status call it themselves.
// Members that cannot be read are left out, and so are those of paused pools, which may belong to another copy of the
// cluster. Both then count as nodes that the inventory does not have.
func (c *Cluster) LoadMembers(ctx context.Context) {
	c.loadMembers(ctx, query.Shell(c.Pool), workerpool.Member.Settled)
}

func (c *Cluster) loadMembers(ctx context.Context, r Runner, chosen func(workerpool.Member) bool) {
	if len(c.Inventory.Pools) == 0 {
		return
	}
	c.membersRead = time.Now()
	awaitHosts(ctx, c.Inventory.ControlPlanes(), c.link) // see query.First
	asked, cancel := context.WithTimeout(ctx, c.membersTimeout())
	defer cancel()
	records, err := query.Pools(asked, c.Inventory, c.Inventory.ControlPlanes(), r)
	drained := c.drainedMembers(asked, r, records)
	if err != nil {
		copied, cancel := context.WithTimeout(ctx, c.membersTimeout())
		defer cancel()
		records, _ = query.CopiedPools(copied, c.Inventory.ControlPlanes(), query.Shell(c.Pool)) // a new cluster has neither
	}
	if records.Paused != "" {
		records = workerpool.Records{}
	}
	c.setMembers(records, func(m workerpool.Member) bool {
		return chosen(m) && (m.Phase != workerpool.Leaving || !drained[m.Name])
	})
}

// drainedMembers returns the leaving members that have lost their pods, so that their reset may have begun.
func (c *Cluster) drainedMembers(ctx context.Context, r Runner, records workerpool.Records) map[string]bool {
	all := map[string]bool{}
	for _, pool := range records.Pools {
		for _, m := range pool.In(workerpool.Leaving) {
			o, err := workload.ReadOccupancy(query.FromAny(ctx, c.Inventory, c.Inventory.ControlPlanes(), r), m.Name)
			closed := o.Node.Spec.Unschedulable || o.Node.Metadata.Name == ""
			all[m.Name] = err == nil && closed && !slices.ContainsFunc(o.Pods, workload.Pod.Leaves)
		}
	}
	return all
}

// membersTimeout is short for commands that only look, which can do with the copy of the records.
func (c *Cluster) membersTimeout() time.Duration {
	if c.Pool.Guest {
		return 5 * time.Second
	}
	return 2 * query.Timeout
}

func (c *Cluster) setMembers(records workerpool.Records, chosen func(workerpool.Member) bool) {
	inv, err := records.Extend(c.Inventory, chosen)
	if err != nil {
		c.warn("left out: " + err.Error())
	}
	c.Inventory = inv
	c.Pool.SetInventory(inv)
}

// holdPools loads the members after it has locked the control planes. While these are locked, no member joins or leaves,
// so those that are being drained count as hosts, too.
func (c *Cluster) holdPools(ctx context.Context) {
	if len(c.Inventory.Pools) == 0 || !c.Pool.Locked || c.Pool.Bundle == nil {
		c.LoadMembers(ctx)
		return
	}
	c.Pool.LinkAll(ctx, c.Inventory.ControlPlanes())
	r := query.Shell(c.Pool)
	for _, name := range c.Inventory.ControlPlanes() {
		if _, err := query.CopiedPools(ctx, []string{name}, query.Shell(c.Pool)); err == nil {
			_, _ = c.Pool.Host(ctx, name) // the workflow gets the same error
			r = query.ReadOnly{Pool: c.Pool}
		}
	}
	c.loadMembers(ctx, r, workerpool.Member.Serves)
}

// ScaleOptions are the options of Scale.
type ScaleOptions struct {
	// Sizes are the new sizes, by pool.
	Sizes map[string]int
	// Resume ends the pause that follows a restore or a failover, after a question.
	Resume bool
	// DryRun reports the question as an event, and returns the status that the pools would have.
	DryRun bool
}

// Scale records the sizes of pools, and returns the status of all. It does not wait: the control planes
// add or remove the members. With the zero options it changes nothing.
func (c *Cluster) Scale(ctx context.Context, o ScaleOptions) ([]PoolStatus, error) {
	if err := o.validate(c.Inventory); err != nil {
		return nil, err
	}
	c.refresh()
	c.Pool.LinkAll(ctx, c.Inventory.ControlPlanes())
	on, err := query.First(ctx, c.Inventory.ControlPlanes(), func(ctx context.Context, name string) (string, error) {
		_, err := query.Get(ctx, c.Inventory, []string{name}, query.Shell(c.Pool), "/readyz")
		return name, errors.Join(err, query.CheckMark(ctx, query.Shell(c.Pool), c.Inventory, name))
	})
	if err != nil {
		return nil, err
	}
	records, err := query.Pools(ctx, c.Inventory, []string{on}, query.Shell(c.Pool))
	if err != nil {
		return nil, err
	}
	entries, err := c.scaleEntries(ctx, records, o)
	if err != nil || len(entries) == 0 {
		return records.Status(c.Inventory), err
	}
	patch, err := json.Marshal(map[string]map[string]string{"data": entries})
	if err != nil {
		return nil, err
	}
	args := []string{"patch", "--namespace=" + kube.System, "configmap", workerpool.ConfigMap, "--type=merge", "--output=json", "--patch=" + string(patch)}
	if o.DryRun {
		args = append(args, "--dry-run=server")
	}
	written, err := query.Kubectl(ctx, c.Inventory, query.Shell(c.Pool), on, args...)
	if err != nil {
		return nil, fmt.Errorf("write the records of the pools: %w", err)
	}
	records, err = workerpool.Decode(written)
	return records.Status(c.Inventory), err
}

func (o ScaleOptions) validate(inv inventory.Inventory) error {
	var known []string
	for _, p := range inv.Pools {
		known = append(known, p.Name)
	}
	if len(known) == 0 {
		return errors.New("the inventory has no pools: see `muster help pools`, or add a host with `muster join`")
	}
	for name, size := range o.Sizes {
		switch p, ok := inv.Pool(name); {
		case !ok:
			return fmt.Errorf("the inventory has no pool %q: its pools are %s", name, strings.Join(known, ", "))
		case size < p.Min || size > p.Max:
			return fmt.Errorf("pool %s can have %d to %d nodes: for %d, change min or max in the inventory, and run `muster apply` first", name, p.Min, p.Max, size)
		}
	}
	return nil
}

// scaleEntries returns the entries of the ConfigMap that have to be written.
func (c *Cluster) scaleEntries(ctx context.Context, records workerpool.Records, o ScaleOptions) (map[string]string, error) {
	if records.Version == "" {
		return nil, errors.New("the cluster has no pools yet: run `muster apply` first")
	}
	entries := map[string]string{}
	for name, size := range o.Sizes {
		if records.Pools[name].External {
			return nil, fmt.Errorf("pool %s joins all machines that its driver lists: change their number with the program that creates them", name)
		}
		entries[workerpool.SizePrefix+name] = strconv.Itoa(size)
	}
	if !o.Resume || records.Paused == "" {
		return entries, nil
	}
	entries[workerpool.PausedKey] = ""
	var members []string
	for _, p := range records.Status(c.Inventory) {
		for _, m := range p.Members {
			members = append(members, m.Name)
		}
	}
	text := fmt.Sprintf("The pools are paused: %s. Do not continue if another copy of cluster %s still runs, as in a drill.", records.Paused, c.Inventory.Cluster)
	if len(members) > 0 {
		text += " This cluster will take over the following machines, and delete those that are not its nodes: " + prose.ShortList(members) + "."
	}
	if o.DryRun {
		c.note(text)
		return entries, nil
	}
	return entries, c.ask(ctx, Question{Text: text})
}

// pausePools returns the step with which a restored cluster begins.
func pausePools() step.Step {
	return apistep.Entries{
		As: phases.Cluster{}.AsAdmin(), Path: kube.SystemConfigMaps, Name: workerpool.ConfigMap,
		Data: map[string]string{workerpool.PausedKey: "the cluster was restored from a backup"},
	}
}

// refuseAbandonedPools returns an error if the inventory lacks a pool that has members, whose machines would never be deleted.
func (s State) refuseAbandonedPools(inv inventory.Inventory) error {
	for _, h := range inv.WithRole(inventory.ControlPlane) {
		for _, name := range s.Facts[h.Name].Pools {
			if _, ok := inv.Pool(name); !ok {
				return &RefusedError{"pool " + name, "still has nodes, and the inventory does not have it: " +
					"add it again with `min: 0` and `max: 0`, run `muster apply`, and wait until `muster scale` shows no nodes"}
			}
		}
	}
	return nil
}

// leftByReset describes the machines of pools that outlast the cluster. It is empty if there are none.
func (c *Cluster) leftByReset() string {
	var left []string
	for _, p := range c.Inventory.Pools {
		left = append(left, p.Pending...)
		if p.Driver.Path != "" {
			left = append(left, inventory.Names(slices.DeleteFunc(slices.Clone(c.Inventory.Hosts), func(h inventory.Host) bool { return h.Pool != p.Name }))...)
		}
	}
	if len(left) == 0 {
		return ""
	}
	return "\nThe machines of these nodes of pools keep running, unless you scale their pools to 0 first: " + strings.Join(left, ", ") + "."
}
