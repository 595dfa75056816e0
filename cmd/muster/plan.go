// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/prose"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/saved"
)

type planOptions struct {
	clusterFlags
	goal cluster.Converge
	to   planOutput
}

func newPlanCommand() *cobra.Command {
	var o planOptions
	cmd := &cobra.Command{
		Use:     "plan [HOST...]",
		Short:   "Show what apply would change",
		Example: "muster plan\nmuster plan -o friday.plan",
		Long: "Prints what apply would change, with the differences of files and objects, and changes nothing. Hosts that cannot be reached are left out and named; the exit code is 6 then.\n\n" +
			"With -o FILE it also saves the plan: `muster apply FILE` does exactly that, or nothing.",
		RunE: o.runE(reads, o.run),
	}
	o.add(cmd)
	addIgnore(cmd, &o.ignore)
	addConverge(cmd, &o.goal)
	o.to.format = "text"
	cmd.Flags().VarP(&o.to, "output", "o", "text, json or yaml, or a file in which the plan is saved")
	return cmd
}

func (o *planOptions) run(ctx context.Context, c *session, hosts []string) error {
	if o.to.file != "" {
		if err := saved.Replaceable(o.to.file); err != nil {
			return err
		}
	}
	o.goal.Hosts, o.goal.Ignore = hosts, o.ignore
	f, err := c.PreviewApply(ctx, o.goal, o.to.file != "")
	if err != nil {
		return err
	}
	if o.to.format.structured() {
		err = encode(c.out, o.to.format, f.Summary())
	} else {
		err = printPlan(c.out, f.Report)
	}
	c.NoteLosses(f.State, f.Plan)
	switch {
	case o.to.file == "" || err != nil:
	case f.Obstacle != nil:
		c.warn("the plan is not saved, as it cannot be applied")
	default:
		err = savePlan(c, f, o.goal, o.to.file)
	}
	return errors.Join(err, f.Obstacle, cluster.LeftOut(f.Plan))
}

// unfit returns the findings of an UnfitError.
func unfit(err error) []preflight.Finding {
	var unfit *cluster.UnfitError
	if errors.As(err, &unfit) {
		return unfit.Findings
	}
	return nil
}

func printPlan(out io.Writer, r plan.Report) error {
	changes := cluster.Summarize(r).Changes()
	if changes == 0 {
		return streams{out: out}.resultf("Everything is as the inventory says: %d steps are right, nothing would change.", r.Unchanged)
	}
	_, err := fmt.Fprintf(out, "%s%s would change something, %d are right.\n", describeChanges(r, true, columnsOf(out)), prose.Plural(changes, "step"), r.Unchanged)
	return err
}
