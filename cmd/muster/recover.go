// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/plan"
)

func newRecoverCommand(s streams) *cobra.Command {
	var flags clusterFlags
	var loss lossFlags
	cmd := &cobra.Command{
		Use:   "recover HOST",
		Short: "Go on with the data of one host after the quorum was lost for good",
		Long: "Makes the member of etcd on HOST a cluster of its own, with all its data, when so many other members were lost for good that there is no quorum. " +
			"Writes that only the lost members had are lost. HOST keeps a copy of the old data. `muster replace` restores the other hosts afterwards.\n\n" +
			"While another member answers, or could be started, nothing is changed: a quorum loses no data.",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, hosts []string) error {
			c, err := flags.open(s, !loss.dryRun)
			if err != nil {
				return err
			}
			defer c.close()
			return c.recoverEtcd(cmd.Context(), cluster.Recover{Host: hosts[0]}, loss)
		},
	}
	flags.add(cmd)
	loss.add(cmd)
	return cmd
}

func (s *session) recoverEtcd(ctx context.Context, g cluster.Recover, flags lossFlags) error {
	if err := s.validate(g, []string{g.Host}, nil); err != nil {
		return untouched(err)
	}
	s.LeaveOut = cluster.AbsentOthers(g.Host)
	have, err := s.observe(ctx, g.Host)
	if err != nil {
		return untouched(err)
	}
	p, err := s.Plan(have, g)
	if err != nil {
		return untouched(err)
	}
	lost := g.Lost(s.Cluster, have)
	question := fmt.Sprintf("This removes %s from etcd, which goes on with the data of %s. Writes that only the removed members had are lost.", strings.Join(lost, ", "), g.Host)
	if len(lost) == 0 {
		question, flags.yes = "etcd has no other member, so nothing is lost.", true
	}
	return s.lose(ctx, flags, p, question, func(*lossJSON) error { return s.runRecovery(ctx, g, p, lost) })
}

func (s *session) runRecovery(ctx context.Context, g cluster.Recover, p plan.Plan, lost []string) error {
	if _, err := s.run(ctx, p); err != nil {
		return err
	}
	fmt.Fprintf(s.out, "etcd on %s is a cluster of its own\n", g.Host)
	report, err := s.Etcd().Recovery(ctx, g.Host)
	if err != nil {
		return err
	}
	if report.Former != "" {
		fmt.Fprintf(s.out, "its data from before are in %s on %s: delete them when nothing is missing\n", report.Former, g.Host)
	}
	for _, name := range lost {
		fmt.Fprintf(s.out, "next: muster replace %s\n", name)
	}
	return nil
}
