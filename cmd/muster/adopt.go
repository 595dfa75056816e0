// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/plan"
)

func newAdoptCommand(s streams) *cobra.Command {
	var flags runFlags
	var goal cluster.Adopt
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "adopt",
		Short: "Take over a running kubeadm cluster, with its pods and data",
		Long: "Replaces the static pods, the kubelet, containerd, kube-proxy and flannel of a kubeadm cluster by muster's services, host by host. " +
			"The cluster keeps its CAs, tokens, networks and data, and pods keep running. `muster inventory import` writes the inventory.\n\n" +
			"It first reports where the inventory differs from the cluster and which settings would be lost, and asks. " +
			"After an interruption or a failure, run it again to continue.",
		SuggestFor: []string{"migrate", "import"},
		Args:       cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := flags.open(s, !dryRun)
			if err != nil {
				return err
			}
			defer c.close()
			goal.Ignore = flags.ignore
			have, p, err := c.prepareAdoption(cmd.Context(), goal)
			if err != nil {
				return untouched(err)
			}
			if dryRun {
				return c.previewAdoption(cmd.Context(), have, p, goal)
			}
			return c.adopt(cmd.Context(), have, p, goal, flags)
		},
	}
	flags.clusterFlags.add(cmd)
	flags.addIgnore(cmd)
	addDrain(cmd, &goal.Drain)
	cmd.Flags().BoolVar(&flags.yes, "yes", false, "do not ask")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "print the findings and the steps, and change nothing")
	return cmd
}

// prepareAdoption returns the plan, or prints the findings that are in its way.
func (s *session) prepareAdoption(ctx context.Context, g cluster.Adopt) (cluster.State, plan.Plan, error) {
	if err := s.validate(g, nil, g.Ignore); err != nil {
		return cluster.State{}, plan.Plan{}, err
	}
	have, err := s.survey(ctx)
	if err == nil {
		have, err = s.Assess(ctx, have, g)
	}
	if err != nil {
		return have, plan.Plan{}, err
	}
	p, err := s.Plan(have, g)
	return have, p, s.explainUnfit(err)
}

// announceAdoption prints the warnings, and what an adoption does.
func (s *session) announceAdoption(have cluster.State, g cluster.Adopt) error {
	findings, err := g.Findings(s.Cluster, have)
	if err != nil {
		return err
	}
	err = printFindings(s.err, findings)
	for _, text := range g.Announce(s.Cluster, have) {
		fmt.Fprintln(s.err, paragraph(text)+"\n") //nolint:errcheck // progress that is not read is no fault
	}
	return err
}

// previewAdoption prints the steps first: hundreds of lines would push the warnings off the screen.
func (s *session) previewAdoption(ctx context.Context, have cluster.State, p plan.Plan, g cluster.Adopt) error {
	if have.Adopted() {
		_, err := fmt.Fprintln(s.out, "muster's services run the cluster: `muster plan` prints what is left to do.")
		return err
	}
	report, err := s.Preview(ctx, p)
	if err == nil {
		err = printPlan(s.out, report)
	}
	return errors.Join(err, s.announceAdoption(have, g))
}

// adopt runs the plan, and then completes the cluster as apply does.
func (s *session) adopt(ctx context.Context, have cluster.State, p plan.Plan, g cluster.Adopt, flags runFlags) error {
	if !have.Adopted() {
		if err := s.announceAdoption(have, g); err != nil {
			return untouched(err)
		}
		if err := s.confirm(ctx, flags.yes, "This takes cluster "+s.Inventory.Cluster+" over from kubeadm."); err != nil {
			return err
		}
		report, err := s.run(ctx, p)
		if err != nil {
			return errors.Join(err, errors.New("the adoption is not complete: `muster adopt` continues it"))
		}
		fmt.Fprintf(s.err, "muster's services run the cluster, after %s. The last part follows.\n", plural(report.Changed, "change")) //nolint:errcheck // progress that is not read is no fault
	}
	if err := s.converge(ctx, nil, cluster.Converge{Ignore: g.Ignore, Drain: g.Drain, Adopted: true}, flags); err != nil {
		return errors.Join(withoutUntouched(err), errors.New("muster's services run the cluster: `muster adopt` or `muster apply` completes it"))
	}
	_, err := fmt.Fprintf(s.out, "Cluster %s is adopted. Your kubeconfigs keep working.\n", s.Inventory.Cluster)
	return err
}

// withoutUntouched removes from an error that nothing was changed.
func withoutUntouched(err error) error {
	return errors.Join(slices.DeleteFunc(flatten(err), func(e error) bool { return errors.Is(e, cluster.ErrNothingChanged) })...)
}
