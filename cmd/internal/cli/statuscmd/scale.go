// SPDX-License-Identifier: Apache-2.0

package statuscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/text/prose"
)

type scaleOptions struct {
	session.Flags
	cluster.ScaleOptions
}

// NewScaleCommand returns the command scale.
func NewScaleCommand() *cobra.Command {
	var o scaleOptions
	cmd := &cobra.Command{
		Use:     "scale [POOL SIZE]",
		Short:   "Set the size of a worker pool, or show the pools",
		Example: "muster scale batch 5\nmuster scale",
		Long: "Set the size of a worker pool. Without arguments, show the pools and their nodes.\n\n" +
			"The command returns as soon as the size is recorded. The control planes then add nodes, or drain and delete them. See `muster help pools`.",
		SuggestFor: []string{"pool", "pools"},
		Args:       o.parse,
		RunE:       o.RunE(session.Browses, o.run),
	}
	o.Add(cmd)
	o.AddConsent(cmd)
	console.AddOutput(cmd, &o.Output)
	cmd.Flags().BoolVar(&o.Resume, "resume", false, "end the pause of all pools that follows a restore or a failover")
	return cmd
}

func (o *scaleOptions) parse(_ *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if len(args) != 2 {
		return errors.New("want POOL SIZE, or no arguments")
	}
	size, err := strconv.ParseUint(args[1], 10, 31) // +2 must not mean 2
	if err != nil {
		return fmt.Errorf("invalid size %q: write the number of nodes that the pool should have", args[1])
	}
	o.Sizes = map[string]int{args[0]: int(size)}
	return nil
}

// poolsJSON is what the command prints with -o json.
type poolsJSON struct {
	Schema string               `json:"schema"`
	Pools  []cluster.PoolStatus `json:"pools"`
}

func (o *scaleOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	o.ScaleOptions.DryRun = o.Flags.DryRun
	all, err := c.Scale(ctx, o.ScaleOptions)
	if err != nil {
		return err
	}
	if o.Flags.DryRun {
		defer c.Say("Dry run: nothing was changed.")
	}
	return console.PrintAs(c.Out, o.Output, poolsJSON{"muster/scale/v1", all}, printPools)
}

func printSizes(out io.Writer, all []cluster.PoolStatus) {
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"POOL", "SIZE", "READY", "MIN", "MAX"})
	for _, p := range all {
		t.AppendRow(table.Row{p.Name, p.Size, p.Ready, p.Min, p.Max})
	}
	t.Render()
}

func printPools(out io.Writer, report poolsJSON) error {
	printSizes(out, report.Pools)
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"NODE", "ADDRESS", "PHASE", "FOR"})
	var notes []string
	for _, p := range report.Pools {
		for _, m := range p.Members {
			address, phase, since := "-", string(m.Phase), m.Since
			if len(m.Machine.Addresses) > 0 {
				address = m.Machine.Addresses[0].String()
			}
			if m.Wanted() && !m.Silent.IsZero() {
				phase, since = "NotReady", m.Silent
			}
			t.AppendRow(table.Row{m.Name, address, phase, prose.Ago(time.Since(since))})
		}
		for _, problem := range p.Problems {
			notes = append(notes, "pool "+p.Name+": "+problem)
		}
		if p.Unapplied {
			notes = append(notes, "pool "+p.Name+" does not run with these limits yet: run `muster apply`, unless you just have")
		}
		if p.Strays != "" {
			notes = append(notes, "pool "+p.Name+": machines without a record: "+p.Strays)
		}
	}
	if t.Length() > 0 {
		fmt.Fprintln(out)
		t.Render()
	}
	if reason := report.Pools[0].Paused; reason != "" {
		notes = []string{"The pools are paused: " + reason + ". `muster scale --resume` ends the pause."}
	}
	for _, note := range notes {
		fmt.Fprint(out, "\n", prose.Wrap("", note))
	}
	return nil
}
