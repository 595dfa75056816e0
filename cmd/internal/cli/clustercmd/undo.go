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
	"github.com/muster-project/muster/internal/text/prose"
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
		Example: "muster undo --dry-run",
		Long: "Undo the last run. muster restores the files, kernel parameters and objects that the run changed, and restarts services in turn as `muster apply` does. Failed " +
			"or interrupted runs directly before the last run are undone too. muster first prints what it will do, and asks you to confirm.\n\n" +
			"muster changes nothing if any of those files, parameters or objects has been modified since the run. Some runs, such as an " +
			"upgrade or a join, cannot be undone this way: muster then prints the command to use instead.\n\n" +
			"The inventory file is not edited. Revert the change there too, or the next `muster apply` applies it again.",
		SuggestFor: []string{"revert"},
		Args:       cobra.NoArgs,
		RunE:       o.RunE(session.Changes, o.run),
	}
	o.Add(cmd)
	o.AddConsent(cmd)
	return cmd
}

func (o *undoOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	r, err := c.Undo(ctx, func(runs []history.Run, steps plan.Report) {
		for _, r := range slices.Backward(runs) {
			c.Say("%s", render.DescribeRun(r))
		}
		if len(steps.Tasks) == 0 {
			c.Say("Nothing is left to undo.")
		}
		fmt.Fprint(c.Out, render.Changes(steps, true, console.Columns(c.Out)))
	})
	if r.Done {
		c.Say("Undone: %s changed. %s was not edited: remove the change from it, or the next `muster apply` repeats the change.", prose.Plural(r.Report.Changed, "step"), c.File)
	}
	return err
}
