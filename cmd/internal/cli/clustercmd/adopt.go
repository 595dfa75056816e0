// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/plan"
)

type adoptOptions struct {
	session.Flags
	goal cluster.Adopt
}

// NewAdoptCommand returns the command adopt.
func NewAdoptCommand() *cobra.Command {
	var o adoptOptions
	cmd := &cobra.Command{
		Use:     "adopt",
		Short:   "Take over a running kubeadm cluster, with its pods and data",
		Example: "muster adopt --dry-run",
		Long: "Take over a running kubeadm cluster. One host at a time, muster replaces the static pods, the kubelet, containerd, kube-proxy and flannel with its own services. " +
			"The cluster keeps its CAs, tokens, networks and data, and pods keep running. Create the inventory first, with `muster inventory import`.\n\n" +
			"Before it starts, muster reports where the inventory differs from the cluster and which settings would be lost, and " +
			"asks you to confirm. If the command fails or is interrupted, run it again to resume.",
		SuggestFor: []string{"migrate", "import"},
		Args:       cobra.NoArgs,
		RunE:       o.RunE(session.Changes, o.run),
	}
	o.Add(cmd)
	session.AddIgnore(cmd, &o.Ignore)
	session.AddDrain(cmd, &o.goal.Drain)
	o.AddConsent(cmd)
	return cmd
}

func (o *adoptOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	o.goal.Ignore = o.Ignore
	var unwritten error
	r, err := c.Adopt(ctx, o.goal, func(steps plan.Report) { unwritten = render.Plan(c.Out, steps) })
	switch {
	case err != nil:
	case !o.DryRun:
		err = c.Report(r, nil)
		c.Say("Cluster %s is adopted. Your kubeconfigs keep working.", c.Inventory.Cluster)
	case r.Before.Adopted():
		c.Say("muster's services run the cluster: `muster plan` prints what is left to do.")
	}
	return errors.Join(err, unwritten)
}
