// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/prose"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/history"
)

type undoOptions struct{ session.Flags }

// NewUndoCommand returns the command undo.
func NewUndoCommand() *cobra.Command {
	var o undoOptions
	cmd := &cobra.Command{
		Use:     "undo",
		Short:   "Undo the last change",
		Example: "muster cluster undo --dry-run",
		Long: "Restores the files, kernel parameters and objects that the last run has changed, and restarts services in turn as `muster apply` does. Runs directly " +
			"before it that failed or were interrupted are undone with it. It prints what it will do, and asks.\n\n" +
			"It changes nothing if one of them was changed after the run, or if the run cannot be undone, such as an upgrade or a join: it names the command for that.\n\n" +
			"The inventory file is not changed: take the change out of it, or the next `muster apply` makes it again.",
		SuggestFor: []string{"revert"},
		Args:       cobra.NoArgs,
		RunE:       o.RunE(session.Changes, o.run),
	}
	o.Add(cmd)
	o.AddYes(cmd)
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "print what would be undone, and change nothing")
	return cmd
}

func (o *undoOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	r, err := c.Undo(ctx, func(runs []history.Run, steps plan.Report) {
		for _, r := range slices.Backward(runs) {
			c.Say("%s", render.DescribeRun(r))
		}
		if len(steps.Tasks) == 0 {
			c.Say("Nothing of this is left to undo.")
		}
		fmt.Fprint(c.Out, render.Changes(steps, true, console.Columns(c.Out)))
	})
	if r.Done {
		c.Say("Undone: %s changed something. %s is not changed: if it still has the change, take it out, or the next `muster apply` makes it again.", prose.Plural(r.Report.Changed, "step"), c.File)
	}
	return err
}
