// SPDX-License-Identifier: Apache-2.0

package statuscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/plan/history"
)

// historyJSON is what `muster history -o json` prints.
type historyJSON struct {
	Schema  string        `json:"schema"`
	Runs    []history.Run `json:"runs"`    // newest first
	LeftOut []string      `json:"leftOut"` // hosts whose records could not be read
}

type historyOptions struct{ session.Flags }

// NewHistoryCommand returns the command history.
func NewHistoryCommand() *cobra.Command {
	var o historyOptions
	cmd := &cobra.Command{
		Use:     "history [RUN]",
		Short:   "List past changes to the cluster, or show what one run did",
		Example: "muster history\nmuster history last",
		Long: "List the runs that changed the cluster, newest first, from the records on all hosts. Pass a run's ID, " +
			"or `last`, to see what that run changed on each host. Times are in UTC.\n\n" +
			"Unreachable hosts are reported. The exit code is 6 if some hosts are unreachable, and 4 if all are.",
		SuggestFor: []string{"audit", "log", "runs"},
		Args:       cobra.MaximumNArgs(1),
		RunE:       o.RunE(session.Browses, o.run),
	}
	o.Add(cmd)
	console.AddOutput(cmd, &o.Output)
	return cmd
}

func (o *historyOptions) run(ctx context.Context, c *session.Session, args []string) error {
	return showHistory(ctx, c, strings.Join(args, ""), o.Output)
}

// showHistory prints all runs, or the one with the given ID.
func showHistory(ctx context.Context, c *session.Session, id string, output console.Format) error {
	runs, unread := readRecords(ctx, c, id)
	report := historyJSON{Schema: "muster/history/v1", Runs: runs, LeftOut: []string{}}
	for _, e := range errtree.Flatten(unread) {
		if failed := new(cluster.HostError); errors.As(e, &failed) {
			report.LeftOut = append(report.LeftOut, failed.Host)
		}
	}
	if len(report.LeftOut) == len(c.Inventory.Names()) || ctx.Err() != nil {
		return unread
	}
	var partial error
	if unread != nil {
		for _, e := range errtree.Flatten(unread) {
			c.Warn(e.Error())
		}
		partial = &unreadError{report.LeftOut}
	}
	text := printRuns
	if id != "" {
		if len(runs) == 0 {
			return errors.Join(fmt.Errorf("no host has a record of the run %q: `muster history` lists the runs", id), partial)
		}
		text = printRun
	}
	return errors.Join(console.PrintAs(c.Out, output, report, text), partial)
}

func readRecords(ctx context.Context, c *session.Session, id string) ([]history.Run, error) {
	if id == "last" {
		runs, err := c.Inspect().History(ctx)
		if len(runs) == 0 {
			return runs, err
		}
		id = runs[0].ID
	}
	return c.Inspect().Record(ctx, id)
}

// unreadError names hosts whose records are missing.
type unreadError struct{ hosts []string }

func (e *unreadError) Error() string {
	return "the records of " + prose.ShortList(e.hosts) + " could not be read: runs and changes may be missing"
}

// ExitCode is that of hosts that were left out.
func (e *unreadError) ExitCode() int { return exit.Partial }

func printRuns(out io.Writer, h historyJSON) error {
	var text strings.Builder
	for _, r := range h.Runs {
		fmt.Fprintln(&text, render.DescribeRun(r))
	}
	if len(h.Runs) == 0 {
		fmt.Fprintln(&text, "No host has a record of a run.")
	}
	_, err := io.WriteString(out, prose.Fold(text.String(), console.Columns(out)))
	return err
}

func printRun(out io.Writer, h historyJSON) error {
	r := h.Runs[0]
	var text strings.Builder
	fmt.Fprintf(&text, "%s\n  muster %s\n", render.DescribeRun(r), r.Version)
	if len(r.Undoes) > 0 {
		fmt.Fprintf(&text, "  undoes %s\n", strings.Join(r.Undoes, ", "))
	}
	for _, t := range r.Tasks {
		if len(t.Changes) == 0 && t.Error == "" && !t.Unfinished {
			continue
		}
		fmt.Fprintf(&text, "%s, from %.1fs to %.1fs\n", t.ID, t.Begin, t.Begin+t.Seconds)
		for _, change := range t.Changes {
			fmt.Fprintln(&text, "  +", change)
		}
		if t.Error != "" {
			fmt.Fprintln(&text, "  failed:", t.Error)
		}
		if t.Unfinished {
			fmt.Fprintln(&text, "  unfinished")
		}
	}
	if r.Shortened {
		fmt.Fprintln(&text, "Some tasks are missing, because the record reached its size limit.")
	}
	_, err := io.WriteString(out, prose.Fold(text.String(), console.Columns(out)))
	return err
}
