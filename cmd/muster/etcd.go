// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/etcd"
)

func newEtcdCommand(s streams) *cobra.Command {
	cmd := &cobra.Command{Use: "etcd", Short: "Show and maintain the members of etcd"}
	whatIf := &cobra.Command{Use: "what-if", Short: "Show what a change would mean, and change nothing"}
	whatIf.AddCommand(newEtcdSubcommand(s, "remove HOST", "Show whether etcd would keep its quorum without a member", cobra.ExactArgs(1), whatIfRemoved))
	var force bool
	defrag := newEtcdSubcommand(s, "defrag", "Return unused disk space, one member at a time", cobra.NoArgs,
		func(cmd *cobra.Command, e cluster.Etcd, _ []string) (any, func(io.Writer) error, error) {
			change, err := e.Defragment(cmd.Context(), force)
			return change, func(out io.Writer) error { return printLines(out, change.Done) }, err
		})
	defrag.Long = defrag.Short + ". If a database is near its quota, it also compacts the history, and disarms the alarm that blocks writes."
	defrag.Flags().BoolVar(&force, "force", false, "also members with little unused space")
	cmd.AddCommand(newEtcdSubcommand(s, "members", "List the members and how they are", cobra.NoArgs, listMembers), newBackupListCommand(s, "snapshots"), whatIf, defrag, newRecoverCommand(s))
	return cmd
}

// askEtcd asks a cluster's etcd. It returns the report, the function that prints that
// for people, and an error, beside which there may be a report.
type askEtcd func(cmd *cobra.Command, e cluster.Etcd, args []string) (any, func(io.Writer) error, error)

func newEtcdSubcommand(s streams, use, short string, takes cobra.PositionalArgs, ask askEtcd) *cobra.Command {
	var flags clusterFlags
	var output string
	cmd := &cobra.Command{
		Use: use, Short: short, Args: takes,
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := flags.open(s, false)
			if err != nil {
				return err
			}
			defer c.close()
			stop := c.logPending()
			report, text, err := ask(cmd, c.Etcd(), args)
			stop()
			switch {
			case text == nil:
				return err
			case output == "json":
				return errors.Join(err, printJSON(s.out, report))
			default:
				return errors.Join(err, text(s.out))
			}
		},
	}
	flags.add(cmd)
	addOutput(cmd, &output)
	return cmd
}

func listMembers(cmd *cobra.Command, e cluster.Etcd, _ []string) (any, func(io.Writer) error, error) {
	list, err := e.Members(cmd.Context())
	if err != nil {
		return nil, nil, err
	}
	return list, func(out io.Writer) error { return printMembers(out, list) }, nil
}

func whatIfRemoved(cmd *cobra.Command, e cluster.Etcd, args []string) (any, func(io.Writer) error, error) {
	report, err := e.WhatIfRemoved(cmd.Context(), args[0])
	if err != nil {
		return nil, nil, err
	}
	if !report.Allowed {
		err = fmt.Errorf("%s cannot be removed now: %s", report.Member, report.Reason)
	}
	return report, func(out io.Writer) error { return printWhatIf(out, report) }, err
}

func printMembers(out io.Writer, list etcd.MemberList) error {
	err := list.WriteTable(out)
	return errors.Join(err, printLines(out, append([]string{""}, list.Notes()...)))
}

func printWhatIf(out io.Writer, w etcd.WhatIf) error {
	if !w.Allowed {
		return nil // the error has the reason
	}
	return printLines(out, []string{w.Note()})
}

func printLines(out io.Writer, lines []string) error {
	for _, line := range lines {
		if _, err := io.WriteString(out, wrap("", line)); err != nil {
			return err
		}
	}
	return nil
}
