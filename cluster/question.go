// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/muster-project/muster/internal/health/wording"
	"github.com/muster-project/muster/plan"
)

// Question is what a workflow asks before a change that cannot be undone.
type Question struct {
	Text   string
	Losses []plan.Loss
	// Optional is set if the workflow may continue where no person can be asked.
	Optional bool
}

// String returns the text, and a list of the first losses.
func (q Question) String() string {
	return strings.TrimSpace(q.Text + "\n" + wording.ListLosses("Lost:", q.Losses))
}

// Yes is an Options.Confirm that agrees to everything.
func Yes(context.Context, Question) error { return nil }

// ErrNotConfirmed is the answer to a question if Options.Confirm is nil.
var ErrNotConfirmed = errors.New("not confirmed")

func (c *Cluster) ask(ctx context.Context, q Question) error {
	switch {
	case c.Options.Confirm != nil:
		return c.Options.Confirm(ctx, q)
	case q.Optional:
		return nil
	}
	return fmt.Errorf("%w, as Options.Confirm is not set: %s", ErrNotConfirmed, q)
}

// consent asks a question about the plan of a result, and reports whether that may run. A dry run ends here.
func (c *Cluster) consent(ctx context.Context, r *Result, text string) (bool, error) {
	r.Question = &Question{Text: text, Losses: r.Plan.Losses}
	if c.Options.DryRun {
		return false, nil
	}
	err := c.ask(ctx, *r.Question)
	return err == nil, err
}

// withAddresses returns the names of hosts, with the addresses of those that the inventory has.
func (c *Cluster) withAddresses(hosts []string) []string {
	var all []string
	for _, name := range hosts {
		if h, listed := c.Inventory.Host(name); listed {
			name = fmt.Sprintf("%s (%s)", name, h.Address)
		}
		all = append(all, name)
	}
	return all
}
