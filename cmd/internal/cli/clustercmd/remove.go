// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan"
)

type removeOptions struct {
	session.Flags
	goal cluster.Remove
}

// NewRemoveCommand returns the command remove.
func NewRemoveCommand() *cobra.Command {
	var o removeOptions
	cmd := &cobra.Command{
		Use:     "remove HOST...",
		Short:   "Drain hosts and remove them from the cluster",
		Example: "muster remove w-2\nmuster remove --dead cp-3",
		Long: "Drain the named hosts and remove them from the cluster. The drain respects PodDisruptionBudgets. muster then returns the hosts to their state " +
			"before the install, deletes their Nodes and etcd members, and configures the API servers to reject their certificates.\n\n" +
			"Local volumes are moved to other nodes first. With --dead, they are restored there from their newest backups.\n\n" +
			"If a pod cannot be evicted in time, muster reports the pod and leaves its host in the " +
			"cluster. muster does not remove a host that etcd needs for quorum.\n\n" +
			"Use --dead for a machine that is permanently lost, even if it is no longer in the inventory. The machine " +
			"must be powered off, because its volumes will be attached to other hosts.\n\n" +
			"Afterwards, delete the hosts from the inventory.",
		Args: cobra.MinimumNArgs(1),
		RunE: o.RunE(session.Changes, o.run),
	}
	o.Add(cmd)
	session.AddDrain(cmd, &o.goal.Drain)
	o.AddLoss(cmd)
	cmd.Flags().BoolVar(&o.goal.Dead, "dead", false, "the machines are powered off permanently: do not drain or reset them")
	return cmd
}

func (o *removeOptions) run(ctx context.Context, c *session.Session, hosts []string) error {
	o.goal.Hosts = hosts
	return remove(ctx, c, o.goal)
}

func remove(ctx context.Context, c *session.Session, g cluster.Remove) error {
	r, err := c.Remove(ctx, g)
	if printLeaving(c, r); r.Done {
		afterRemoval(c, g, r.Before)
	}
	return c.ReportLoss(r, nil, err)
}

// afterRemoval prints what is left to do for a person.
func afterRemoval(c *session.Session, g cluster.Remove, before cluster.State) {
	knew := false
	for _, name := range g.Hosts {
		h, listed := c.Inventory.Host(name)
		if g.Dead && h.Has(inventory.ControlPlane) {
			c.Say("%s has a copy of the cluster's CA keys, which stay valid: destroy its disk", name)
		}
		knew = knew || h.Has(inventory.ControlPlane)
		if listed && (h.Has(inventory.ControlPlane) || h.Has(inventory.Etcd)) {
			c.Say("next: take %s out of %s and run `muster apply`: the other hosts still expect it", name, c.File)
		}
	}
	if slices.ContainsFunc(g.Hosts, func(name string) bool {
		h, listed := c.Inventory.Host(name)
		return listed && c.Inventory.API.Endpoint == netip.AddrPortFrom(h.Address, units.APIPort).String()
	}) {
		c.Say("next: run `muster kubeconfig`, because kubeconfigs still have the address of a removed host")
	}
	left := slices.DeleteFunc(c.Inventory.WithRole(inventory.Etcd), func(h inventory.Host) bool { return slices.Contains(g.Hosts, h.Name) })
	if before.Members != nil { // the inventory may still list hosts that were removed earlier
		left = slices.DeleteFunc(left, func(h inventory.Host) bool {
			return !slices.ContainsFunc(before.Members, func(m etcd.Member) bool { return m.Name == h.Name })
		})
	}
	if len(left) > 0 && len(left)%2 == 0 {
		c.Say("before that: remove one more host with etcd, or add one: %d members tolerate no more failures than %d", len(left), len(left)-1)
	}
	if knew {
		explainKnownKeys(c, before.Rotating())
	}
}

// explainKnownKeys prints how to replace all keys that a removed control plane knows. If the
// cluster is replacing its CAs, it knows the new ones, too.
func explainKnownKeys(c *session.Session, rotating bool) {
	abort := ""
	if rotating {
		abort = "  muster certs rotate-ca --abort               # it knows the new CA keys, too\n"
	}
	c.Say("the removed control plane had the keys of the cluster. If others may have access to its disk or have copied the keys, replace them:")
	fmt.Fprint(c.People, abort+
		"  muster secrets rotate\n"+
		"  muster certs rotate-ca --service-accounts\n"+
		"  muster kubeconfig                            # and those of other people\n"+
		"and an hour later, because all hosts trust the previous CAs until then:\n"+
		"  muster certs rotate-ca --until drop\n")
}

// printLeaving prints what came of each host that a run has taken out.
func printLeaving(c *session.Session, r cluster.Result) {
	for _, t := range r.Report.Tasks {
		name := t.Task.About()
		switch {
		case t.Err != nil:
		case t.Task.Kind == plan.DeleteNode:
			printGone(c, name)
		case t.Task.Part != "":
		case len(r.Differences[name]) == 0:
			c.Say("%s is as it was before the install (%.1fs)", name, t.Took.Seconds())
		default:
			c.Say("%s is reset, but differs from before the install:\n  %s", name, strings.Join(r.Differences[name], "\n  "))
		}
	}
}

func printGone(c *session.Session, name string) {
	next := ""
	if _, listed := c.Inventory.Host(name); listed {
		next = fmt.Sprintf(": take it out of %s, or `muster join %s` adds it again", c.File, name)
	}
	c.Say("node %s is no longer in cluster %s%s", name, c.Inventory.Cluster, next)
}
