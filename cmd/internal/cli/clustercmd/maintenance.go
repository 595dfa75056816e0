// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/session"
)

type maintenanceOptions struct {
	session.Flags
	goal cluster.Maintain
}

// NewMaintenanceCommand returns the command maintenance.
func NewMaintenanceCommand() *cobra.Command {
	var o maintenanceOptions
	cmd := &cobra.Command{
		Use:     "maintenance HOST on|off",
		Short:   "Drain a host for maintenance, or return it to service",
		Example: "muster maintenance w-1 on",
		Long: "Drain a host for maintenance, or return it to service.\n\n" +
			"`on` cordons the node, evicts its pods while respecting PodDisruptionBudgets, and moves etcd leadership to another host. `off` " +
			"waits until the node is Ready, and uncordons it. A node that you cordoned yourself stays cordoned.\n\n" +
			"muster first names each workload that will be down. If pods cannot start on another node, it asks you to confirm on a terminal.\n\n" +
			"If the machine has failed and is powered off, `on --dead` starts its pods on other nodes and releases their volumes. Kubernetes does not " +
			"do this automatically, because a machine that has only lost its connection may still write to the volumes.",
		SuggestFor: []string{"drain", "cordon", "uncordon"},
		ValidArgsFunction: func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return session.CompleteHosts(cmd, args, word)
			}
			return []string{"on", "off"}, cobra.ShellCompDirectiveNoFileComp
		},
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 2 || args[1] != "on" && args[1] != "off" {
				return errors.New("want HOST on|off")
			}
			return nil
		},
		RunE: o.RunE(session.Changes, o.run),
	}
	o.Add(cmd)
	o.AddConsent(cmd)
	session.AddDrain(cmd, &o.goal.Drain)
	cmd.Flags().BoolVar(&o.goal.Dead, "dead", false, "the machine is already powered off: start its pods on other nodes without evicting them")
	return cmd
}

func (o *maintenanceOptions) run(ctx context.Context, c *session.Session, args []string) error {
	host := args[0]
	o.goal.Host, o.goal.On = host, args[1] == "on"
	switch r, err := c.Maintain(ctx, o.goal); {
	case err != nil, o.DryRun:
		return c.ReportLoss(r, nil, err)
	case !o.goal.On:
		c.Say("%s is back in service", host)
		return nil
	case o.goal.Dead:
		c.Say("the pods of %s start on other nodes; once it runs again, `muster maintenance %[1]s off` returns it to the cluster", host)
		return nil
	}
	c.Say("%s can be turned off; afterwards `muster maintenance %[1]s off` returns it to the cluster", host)
	c.LeaveOut = cluster.Absent
	have, err := c.Observe(ctx, host) // others may have failed meanwhile
	if err != nil {
		return err
	}
	tolerates, err := have.WhileOff(c.Inventory, host)
	if tolerates != "" {
		c.Say("%s", tolerates)
	}
	return err
}
