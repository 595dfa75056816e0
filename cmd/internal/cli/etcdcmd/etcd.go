// SPDX-License-Identifier: Apache-2.0

// Package etcdcmd has the commands below `muster etcd`.
package etcdcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/backupcmd"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/daemon/etcd"
)

// NewEtcdCommand returns the command etcd.
func NewEtcdCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "etcd", Short: "Show and maintain the members of etcd"}
	whatIf := &cobra.Command{Use: "what-if", Short: "Preview how a change would affect etcd's quorum"}
	whatIf.AddCommand(newEtcdWhatIfCommand())
	console.AddGroup(cmd, console.Changing, newEtcdDefragCommand(), newRecoverCommand())
	console.AddGroup(cmd, console.Reading, newEtcdMembersCommand(), backupcmd.NewBackupListCommand("snapshots"), whatIf)
	return cmd
}

type etcdOptions struct {
	session.Flags
	force bool
}

func (o *etcdOptions) command(cmd *cobra.Command) *cobra.Command {
	o.Add(cmd)
	console.AddOutput(cmd, &o.Output)
	return cmd
}

func newEtcdMembersCommand() *cobra.Command {
	var o etcdOptions
	return o.command(&cobra.Command{
		Use: "members", Short: "List the members and their health", Args: cobra.NoArgs,
		Example: "muster etcd members",
		RunE:    o.RunE(session.Reads, o.runMembers),
	})
}

func (o *etcdOptions) runMembers(ctx context.Context, c *session.Session, _ []string) error {
	list, err := c.Inspect().Etcd().Members(ctx)
	if err != nil {
		return err
	}
	return console.PrintAs(c.Out, o.Output, list, printMembers)
}

func newEtcdWhatIfCommand() *cobra.Command {
	var o etcdOptions
	return o.command(&cobra.Command{
		Use: "remove HOST", Short: "Show whether etcd would keep its quorum without a member", Args: cobra.ExactArgs(1),
		Example: "muster etcd what-if remove cp-2",
		RunE:    o.RunE(session.Reads, o.runWhatIf),
	})
}

func (o *etcdOptions) runWhatIf(ctx context.Context, c *session.Session, hosts []string) error {
	w, err := c.Inspect().Etcd().WhatIfRemoved(ctx, hosts[0])
	if err != nil {
		return err
	}
	if !w.Allowed {
		err = fmt.Errorf("%s cannot be removed now: %s", w.Member, w.Reason)
	}
	return errors.Join(err, console.PrintAs(c.Out, o.Output, w, printWhatIf))
}

func newEtcdDefragCommand() *cobra.Command {
	var o etcdOptions
	cmd := &cobra.Command{
		Use: "defrag", Short: "Defragment etcd to free disk space, one member at a time", Args: cobra.NoArgs,
		Example: "muster etcd defrag",
		Long: "Defragment the etcd members one at a time to free unused disk space. If a database is near its quota, " +
			"muster also compacts the history and disarms the alarm that blocks writes.",
		RunE: o.RunE(session.Reads, o.runDefrag),
	}
	cmd.Flags().BoolVar(&o.force, "force", false, "also defragment members that have little unused space")
	return o.command(cmd)
}

func (o *etcdOptions) runDefrag(ctx context.Context, c *session.Session, _ []string) error {
	change, err := c.Inspect().Etcd().Defragment(ctx, o.force)
	return errors.Join(err, console.PrintAs(c.Out, o.Output, change, func(out io.Writer, c etcd.Change) error { return console.PrintLines(out, c.Done) }))
}

func printMembers(out io.Writer, list etcd.MemberList) error {
	err := list.WriteTable(out)
	return errors.Join(err, console.PrintLines(out, append([]string{""}, list.Notes()...)))
}

func printWhatIf(out io.Writer, w etcd.WhatIf) error {
	if !w.Allowed {
		return nil // the error has the reason
	}
	return console.PrintLines(out, []string{w.Note()})
}
