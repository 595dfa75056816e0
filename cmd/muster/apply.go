// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/all"
)

type initOptions struct {
	clusterFlags
	kube cluster.Kubeconfig
}

func newInitCommand() *cobra.Command {
	var o initOptions
	cmd := &cobra.Command{
		Use:     "init",
		Short:   "Install a cluster",
		Example: "muster init\nmuster init -f prod.yaml --use",

		SuggestFor: []string{"create", "deploy", "install", "up"},
		Long: "Checks the hosts, installs the cluster, tests a pod on every node, creates a backup, and adds\n" +
			"the cluster to your kubeconfig. Cut off or failed, the same command goes on where it stopped.",
		Args: cobra.NoArgs,
		RunE: o.runE(changes, o.run),
	}
	o.addRun(cmd)
	addKubeconfig(cmd, &o.kube)
	o.addYes(cmd)
	return cmd
}

func (o *initOptions) run(ctx context.Context, c *session, _ []string) error {
	if err := c.report(c.Init(ctx, o.ignore...)); err != nil {
		return err
	}
	if err := c.logIn(ctx, o.kube); err != nil {
		return fmt.Errorf("cluster %s runs, but is not in your kubeconfig: %w", c.Inventory.Cluster, err)
	}
	return nil
}

type applyOptions struct {
	clusterFlags
	apply cluster.ApplyOptions
}

func newApplyCommand() *cobra.Command {
	var o applyOptions
	cmd := &cobra.Command{
		Use:     "apply [HOST... | FILE]",
		Short:   "Change the cluster to match the inventory",
		Example: "muster apply\nmuster apply w-1 w-2\nmuster apply friday.plan",
		Long: "Makes the cluster, or the named hosts of it, as the inventory says: installs what is missing, mends what was changed, and restarts " +
			"only what has to be. `muster plan` says beforehand what that is.\n\n" +
			"With the FILE of `muster plan -o FILE` it does exactly that. If anything has changed since, it lists what, and changes nothing; the exit code is 8 then.\n\n" +
			"If the version of Kubernetes in the inventory has changed, all hosts are upgraded in turn, after a backup: each node is drained before. `muster rollback` returns to the version before.\n\n" +
			"A bundle with the next minor version of etcd upgrades its members first, in a run of its own.\n\n" +
			"What the inventory takes away, compared with the one that was applied last, is listed first, and a terminal is asked. " +
			"A host that loses a role is drained, reset and installed again, after a question.\n\n" +
			"Hosts that cannot be reached are left out and named; the exit code is 6 then. Without a quorum of etcd, and if this run cannot start one, nothing is changed.\n\n" +
			"It also renews certificates that are due. Hosts do that themselves, too.",
		SuggestFor: []string{"renew", "update"},
		RunE:       o.runE(changes, o.run),
	}
	o.addRun(cmd)
	addConverge(cmd, &o.apply.Converge)
	o.addYes(cmd)
	cmd.Flags().BoolVar(&o.apply.All, "all", false, "change nothing unless every host can be reached")
	return cmd
}

func (o *applyOptions) run(ctx context.Context, c *session, args []string) error {
	then, err := savedPlan(c, args)
	if err != nil {
		return err
	}
	o.apply.Hosts, o.apply.Ignore, o.apply.Saved = args, o.ignore, then
	return c.report(c.Apply(ctx, o.apply))
}

type joinOptions struct{ clusterFlags }

func newJoinCommand() *cobra.Command {
	var o joinOptions
	cmd := &cobra.Command{
		Use:     "join HOST...",
		Short:   "Add hosts of the inventory to the running cluster",
		Example: "muster cluster join w-3 w-4",
		Long: "Installs the named hosts, has them join, and tests a pod on each. Workers need nothing on other hosts but certificates that a control plane signs; " +
			"a new control plane or member of etcd is made known to the others.",
		Args: cobra.MinimumNArgs(1),
		RunE: o.runE(changes, o.run),
	}
	o.addRun(cmd)
	o.addYes(cmd)
	return cmd
}

func (o *joinOptions) run(ctx context.Context, c *session, hosts []string) error {
	return c.report(c.Join(ctx, hosts, o.ignore...))
}

func newPhaseCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "phase NAME",
		Short:   "Run one phase of the install",
		Example: "muster cluster phase coredns",
		Long:    "Phases, in the order of an install. What a phase needs from others has to be done already.",
	}
	for _, phase := range all.Phases() {
		cmd.AddCommand(newOnePhaseCommand(phase))
	}
	return cmd
}

type onePhaseOptions struct {
	clusterFlags
	phase phases.Phase
}

func newOnePhaseCommand(phase phases.Phase) *cobra.Command {
	o := onePhaseOptions{phase: phase}
	cmd := &cobra.Command{
		Use: phase.Name(), Short: strings.ToUpper(phase.About()[:1]) + phase.About()[1:], Args: cobra.NoArgs,
		Example: "muster cluster phase " + phase.Name(),
		RunE:    o.runE(changes, o.run),
	}
	o.addRun(cmd)
	o.addYes(cmd)
	return cmd
}

func (o *onePhaseOptions) run(ctx context.Context, c *session, _ []string) error {
	return c.report(c.Apply(ctx, cluster.ApplyOptions{Converge: cluster.Converge{Phase: o.phase.Name(), Ignore: o.ignore}, All: true}))
}
