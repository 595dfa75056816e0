// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/inventory"
)

type removeOptions struct {
	clusterFlags
	goal cluster.Remove
}

func newRemoveCommand() *cobra.Command {
	var o removeOptions
	cmd := &cobra.Command{
		Use:     "remove HOST...",
		Short:   "Drain hosts and remove them from the cluster",
		Example: "muster cluster remove w-2\nmuster cluster remove --dead cp-3",
		Long: "Keeps new pods off the named hosts and evicts the others, which respects disruption budgets. Then it returns the hosts to what they " +
			"were before the install, deletes their nodes and members of etcd, and has the API servers refuse their certificates. If a pod cannot be " +
			"evicted in time, it is named, and its host stays in the cluster. A host that etcd needs for its quorum stays, too.\n\n" +
			"A machine that will never answer is removed with --dead, also if the inventory no longer has it. It has to be off: its volumes are attached " +
			"to other hosts.\n\n" +
			"Afterwards take the hosts out of the inventory.",
		Args: cobra.MinimumNArgs(1),
		RunE: o.runE(changes, o.run),
	}
	o.add(cmd)
	addDrain(cmd, &o.goal.Drain)
	o.addLoss(cmd)
	cmd.Flags().BoolVar(&o.goal.Dead, "dead", false, "the machines are off and will never answer: they are neither drained nor reset")
	return cmd
}

func (o *removeOptions) run(ctx context.Context, c *session, hosts []string) error {
	o.goal.Hosts = hosts
	return remove(ctx, c, o.goal)
}

func remove(ctx context.Context, c *session, g cluster.Remove) error {
	r, err := c.Remove(ctx, g)
	if printLeaving(c, r); r.Done {
		afterRemoval(c, g, r.Before.Rotating())
	}
	return c.reportLoss(r, nil, err)
}

// afterRemoval prints what is left to do for a person. rotating is set if the cluster was replacing
// its CAs.
func afterRemoval(c *session, g cluster.Remove, rotating bool) {
	knew := false
	for _, name := range g.Hosts {
		h, listed := c.Inventory.Host(name)
		if g.Dead && h.Has(inventory.ControlPlane) {
			c.say("%s has a copy of the cluster's CA keys, which stay valid: destroy its disk", name)
		}
		knew = knew || h.Has(inventory.ControlPlane)
		if listed && (h.Has(inventory.ControlPlane) || h.Has(inventory.Etcd)) {
			c.say("next: take %s out of %s and run `muster apply`: the other hosts still expect it", name, c.File)
		}
	}
	left := slices.DeleteFunc(c.Inventory.WithRole(inventory.Etcd), func(h inventory.Host) bool { return slices.Contains(g.Hosts, h.Name) })
	if len(left)%2 == 0 {
		c.say("before that: remove one more host with etcd, or add one: %d members tolerate no more failures than %d", len(left), len(left)-1)
	}
	if knew {
		explainKnownKeys(c, rotating)
	}
}

// explainKnownKeys prints how to replace all keys that a removed control plane knows. If the
// cluster is replacing its CAs, it knows the new ones, too.
func explainKnownKeys(c *session, rotating bool) {
	abort := ""
	if rotating {
		abort = "  muster certs rotate-ca --abort               # it knows the new CA keys, too\n"
	}
	c.say("a control plane knows the keys of the cluster; if others may have read them, replace them:")
	fmt.Fprint(c.people, abort+
		"  muster secrets rotate\n"+
		"  muster certs rotate-ca --service-accounts\n"+
		"  muster kubeconfig                            # and those of other people\n"+
		"and an hour later, as all hosts trust the former CAs until then:\n"+
		"  muster certs rotate-ca --until drop\n")
}

// printLeaving prints what came of each host that a run has taken out.
func printLeaving(c *session, r cluster.Result) {
	for _, t := range r.Report.Tasks {
		name := t.Task.About()
		switch {
		case t.Err != nil:
		case t.Task.Part == "node-"+name:
			printGone(c, name)
		case t.Task.Part != "":
		case len(r.Differences[name]) == 0:
			c.say("%s is as it was before the install (%.1fs)", name, t.Took.Seconds())
		default:
			c.say("%s is reset, but differs from before the install:\n  %s", name, strings.Join(r.Differences[name], "\n  "))
		}
	}
}

func printGone(c *session, name string) {
	next := ""
	if _, listed := c.Inventory.Host(name); listed {
		next = fmt.Sprintf(": take it out of %s, or `muster join %s` adds it again", c.File, name)
	}
	c.say("node %s is no longer in cluster %s%s", name, c.Inventory.Cluster, next)
}

type replaceOptions struct {
	clusterFlags
	goal cluster.Replace
}

func newReplaceCommand() *cobra.Command {
	var o replaceOptions
	cmd := &cobra.Command{
		Use:     "replace HOST",
		Short:   "Replace a dead host",
		Example: "muster cluster replace cp-2",
		Long: "Makes a new machine, under the name and address of a dead one, what that was: it removes the node and the member of etcd of the old machine, " +
			"has the API servers refuse its certificates, and installs the new one. The old machine has to be off.\n\n" +
			"A new machine has another SSH host key. muster refuses it until the old key is out of known_hosts, and prints the command for that.",
		Args: cobra.ExactArgs(1),
		RunE: o.runE(changes, o.run),
	}
	o.addRun(cmd)
	o.addDryRun(cmd)
	cmd.Flags().BoolVar(&o.goal.DeleteLocalData, "delete-local-data", false, "continue although the old machine had volumes of local-path")
	return cmd
}

func (o *replaceOptions) run(ctx context.Context, c *session, hosts []string) error {
	o.goal.Host, o.goal.Ignore = hosts[0], o.ignore
	err := c.report(c.Replace(ctx, o.goal))
	if err == nil && !o.dryRun && o.goal.DeleteLocalData {
		printFolded(c.err, "next: `muster apply` creates new volumes for add-ons that had theirs on the old machine")
	}
	return err
}

type maintenanceOptions struct {
	clusterFlags
	goal cluster.Maintain
}

func newMaintenanceCommand() *cobra.Command {
	var o maintenanceOptions
	cmd := &cobra.Command{
		Use:     "maintenance HOST on|off",
		Short:   "Drain a host for maintenance, or return it to service",
		Example: "muster cluster maintenance w-1 on",
		Long: "on keeps new pods off the host, evicts the others, which respects disruption budgets, and moves the leadership of etcd to another host. " +
			"off waits until the host is Ready and lets pods start there again. A node that you cordoned yourself stays cordoned.\n\n" +
			"If the machine has failed and is off, on --dead starts its pods on other nodes, with the volumes that it had. Kubernetes does not do " +
			"that by itself: a machine that is only cut off still writes to them.",
		ValidArgsFunction: func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return completeHosts(cmd, args, word)
			}
			return []string{"on", "off"}, cobra.ShellCompDirectiveNoFileComp
		},
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 || args[1] != "on" && args[1] != "off" {
				return errors.New("want HOST on|off")
			}
			return nil
		},
		RunE: o.runE(changes, o.run),
	}
	o.add(cmd)
	addDrain(cmd, &o.goal.Drain)
	cmd.Flags().BoolVar(&o.goal.Dead, "dead", false, "the machine is off already: its pods are not evicted, but started elsewhere")
	return cmd
}

func (o *maintenanceOptions) run(ctx context.Context, c *session, args []string) error {
	host := args[0]
	o.goal.Host, o.goal.On = host, args[1] == "on"
	switch _, err := c.Maintain(ctx, o.goal); {
	case err != nil:
		return err
	case !o.goal.On:
		c.say("%s is back in service", host)
		return nil
	case o.goal.Dead:
		c.say("the pods of %s start on other nodes; once it runs again, `muster maintenance %[1]s off` returns it to the cluster", host)
		return nil
	}
	c.say("%s can be turned off; afterwards `muster maintenance %[1]s off` returns it to the cluster", host)
	have, err := c.Observe(ctx, host) // others may have failed meanwhile
	if err != nil {
		return err
	}
	tolerates, err := c.WhileOff(have, host)
	if tolerates != "" {
		c.say("%s", tolerates)
	}
	return err
}
