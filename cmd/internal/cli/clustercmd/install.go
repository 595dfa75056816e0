// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/all"
)

type initOptions struct {
	session.Flags
	kube  cluster.Kubeconfig
	local bool
}

// NewInitCommand returns the command init.
func NewInitCommand() *cobra.Command {
	var o initOptions
	cmd := &cobra.Command{
		Use:     "init",
		Short:   "Install a cluster",
		Example: "muster init\nmuster init -f prod.yaml --use\nsudo muster init --local",

		SuggestFor: []string{"create", "deploy", "install", "up"},
		Long: "Install a cluster on the hosts in the inventory. muster checks the hosts, installs the cluster, runs a test " +
			"pod on every node, creates a backup, and adds the cluster to your kubeconfig.\n\n" +
			"If the command fails or is interrupted, run it again to resume.",
		Args: cobra.NoArgs,
		RunE: console.RunE(o.start),
	}
	o.AddRun(cmd)
	session.AddKubeconfig(cmd, &o.kube)
	cmd.Flags().BoolVar(&o.local, "local", false, "make this machine a cluster of one, without SSH; writes the inventory if there is none")
	o.AddConsent(cmd)
	return cmd
}

func (o *initOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	r, err := c.Init(ctx, o.Ignore...)
	if r.BackupKeys != "" {
		defer c.Say("%s", r.BackupKeys) // as the last lines
	}
	if err := c.Report(r, err); err != nil || o.DryRun {
		return err
	}
	if err := c.LogIn(ctx, o.kube); err != nil {
		return fmt.Errorf("cluster %s runs, but is not in your kubeconfig: %w", c.Inventory.Cluster, err)
	}
	return nil
}

type joinOptions struct{ session.Flags }

// NewJoinCommand returns the command join.
func NewJoinCommand() *cobra.Command {
	var o joinOptions
	cmd := &cobra.Command{
		Use:     "join HOST...",
		Short:   "Add hosts from the inventory to the running cluster",
		Example: "muster join w-3 w-4",
		Long: "Install the named hosts, join them to the cluster, and run a test pod on each.\n\n" +
			"When a worker joins, a control plane signs its certificates, and muster updates the other hosts' firewall rules if it manages them. When a control " +
			"plane or an etcd member joins, muster also configures the other hosts to use it.",
		Args: cobra.MinimumNArgs(1),
		RunE: o.RunE(session.Changes, o.run),
	}
	o.AddRun(cmd)
	o.AddConsent(cmd)
	return cmd
}

func (o *joinOptions) run(ctx context.Context, c *session.Session, hosts []string) error {
	return c.Report(c.Join(ctx, hosts, o.Ignore...))
}

// NewPhaseCommand returns the command phase.
func NewPhaseCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "phase NAME",
		Short:   "Run one phase of the install",
		Example: "muster phase coredns",
		Long:    "Phases, in the order of an install. What a phase needs from others has to be done already.",
	}
	for _, phase := range all.Phases() {
		cmd.AddCommand(newOnePhaseCommand(phase))
	}
	return cmd
}

type onePhaseOptions struct {
	session.Flags
	phase phases.Phase
}

func newOnePhaseCommand(phase phases.Phase) *cobra.Command {
	o := onePhaseOptions{phase: phase}
	cmd := &cobra.Command{
		Use: phase.Name(), Short: strings.ToUpper(phase.About()[:1]) + phase.About()[1:], Args: cobra.NoArgs,
		Example: "muster phase " + phase.Name(),
		RunE:    o.RunE(session.Changes, o.run),
	}
	o.AddRun(cmd)
	o.AddConsent(cmd)
	return cmd
}

func (o *onePhaseOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	return c.Report(c.Apply(ctx, cluster.ApplyOptions{Converge: cluster.Converge{Phase: o.phase.Name(), Ignore: o.Ignore}, All: true}))
}
