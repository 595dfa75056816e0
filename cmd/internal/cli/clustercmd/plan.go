// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/plan/saved"
)

type planOptions struct {
	session.Flags
	goal cluster.Converge
	to   planOutput
}

// NewPlanCommand returns the command plan.
func NewPlanCommand() *cobra.Command {
	var o planOptions
	cmd := &cobra.Command{
		Use:     "plan [HOST...]",
		Short:   "Show what apply would change",
		Example: "muster plan\nmuster plan -o friday.plan",
		Long: "Show what `muster apply` would change, with diffs of files and objects. Nothing is changed. " +
			"Unreachable hosts are skipped and reported, and the exit code is then 6.\n\n" +
			"With -o FILE, muster also saves the plan. `muster apply FILE` then applies exactly that plan, or changes nothing if the plan is out of date.",
		RunE: o.RunE(session.Reads, o.run),
	}
	o.Add(cmd)
	session.AddIgnore(cmd, &o.Ignore)
	session.AddConverge(cmd, &o.goal)
	o.to.format = "text"
	cmd.Flags().VarP(&o.to, "output", "o", "output format (text, json or yaml), or a file to save the plan in")
	return cmd
}

func (o *planOptions) run(ctx context.Context, c *session.Session, hosts []string) error {
	if o.to.file != "" {
		if err := saved.Replaceable(o.to.file); err != nil {
			return err
		}
	}
	o.goal.Hosts, o.goal.Ignore = hosts, o.Ignore
	f, err := c.PreviewApply(ctx, o.goal, o.to.file != "")
	if err != nil {
		return err
	}
	if o.to.format.Structured() {
		err = console.Encode(c.Out, o.to.format, f.Summary())
	} else {
		err = render.Plan(c.Out, f.Report)
	}
	for _, note := range f.Notes {
		c.Event(note)
	}
	switch {
	case o.to.file == "" || err != nil:
	case f.Obstacle != nil:
		c.Warn("the plan was not saved, because it cannot be applied")
	default:
		err = savePlan(c, f, o.to.file)
	}
	return errors.Join(err, f.Obstacle, cluster.LeftOut(f.Plan))
}
