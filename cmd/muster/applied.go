// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"

	"github.com/muster-project/muster/cluster"
)

// printApplied prints how the inventory relates to the one that was applied last. a may be nil.
func (s *session) printApplied(a *cluster.Applied) {
	if a == nil {
		return
	}
	if a.Problem != "" {
		s.warn(fmt.Sprintf("%s is not compared with the inventory that was applied last: %s", s.file, a.Problem))
	}
	if a.Outdated {
		s.warn(fmt.Sprintf("%s is outdated: a newer inventory was applied %s", s.file, a.Origin()))
	}
	if len(a.TakesAway()) == 0 {
		return
	}
	text := fmt.Sprintf("Compared with the inventory that was applied %s, this one takes away:", a.Origin())
	for _, one := range a.TakesAway() {
		text += "\n  - " + one
	}
	fmt.Fprintln(s.err, foldWords(text, columnsOf(s.err)))
}

// confirmRemovals lists what the inventory takes away, and asks a person. Scripts continue, and so do
// a saved plan and a restore, which were reviewed.
func (s *session) confirmRemovals(ctx context.Context, a *cluster.Applied, g cluster.Goal, flags runFlags) error {
	s.printApplied(a)
	converge, applies := g.(cluster.Converge)
	if !applies || len(a.TakesAway()) == 0 || converge.Restored || flags.verify != nil || !s.attended() {
		return nil
	}
	return s.confirm(ctx, flags.yes, "")
}
