// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/plan"
)

type adoptOptions struct {
	clusterFlags
	goal cluster.Adopt
}

func newAdoptCommand() *cobra.Command {
	var o adoptOptions
	cmd := &cobra.Command{
		Use:     "adopt",
		Short:   "Take over a running kubeadm cluster, with its pods and data",
		Example: "muster cluster adopt --dry-run",
		Long: "Replaces the static pods, the kubelet, containerd, kube-proxy and flannel of a kubeadm cluster by muster's services, host by host. " +
			"The cluster keeps its CAs, tokens, networks and data, and pods keep running. `muster inventory import` writes the inventory.\n\n" +
			"It first reports where the inventory differs from the cluster and which settings would be lost, and asks. " +
			"After an interruption or a failure, run it again to continue.",
		SuggestFor: []string{"migrate", "import"},
		Args:       cobra.NoArgs,
		RunE:       o.runE(changes, o.run),
	}
	o.add(cmd)
	addIgnore(cmd, &o.ignore)
	addDrain(cmd, &o.goal.Drain)
	o.addYes(cmd)
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "print the findings and the steps, and change nothing")
	return cmd
}

func (o *adoptOptions) run(ctx context.Context, c *session, _ []string) error {
	o.goal.Ignore = o.ignore
	var unwritten error
	r, err := c.Adopt(ctx, o.goal, func(steps plan.Report) { unwritten = printPlan(c.out, steps) })
	switch {
	case err != nil:
	case !o.dryRun:
		err = c.report(r, nil)
		c.say("Cluster %s is adopted. Your kubeconfigs keep working.", c.Inventory.Cluster)
	case r.Before.Adopted():
		c.say("muster's services run the cluster: `muster plan` prints what is left to do.")
	}
	return errors.Join(err, unwritten)
}
