// SPDX-License-Identifier: Apache-2.0

package wording

import (
	"cmp"
	"fmt"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/text/prose"
)

// ApplyAgain is how to take back a change that cannot be undone.
const ApplyAgain = "take the change out of the inventory file, and run `muster apply`"

// stepReasons has why steps cannot be undone.
var stepReasons = map[step.Reason]string{
	step.ReasonMembers:  "has changed the members of the cluster or their networks: `muster remove HOST` takes a host out; for other changes " + ApplyAgain,
	step.ReasonKeys:     "has written a file with a key, a password or what looks like one, and previous ones are not kept: " + ApplyAgain,
	step.ReasonPrograms: "has replaced a binary, which may have converted its data: run `muster apply --bundle BUNDLE` with the previous bundle, and the muster of its release",
	step.ReasonAddons:   "has added or removed objects of add-ons, which may hold data: use `muster addons enable` or `muster addons disable`",
	step.ReasonVersion:  "has changed which version the API server emulates, and it may have written data of the newer one: `muster rollback` returns from an upgrade that is not accepted",
	step.ReasonData:     "has created an object whose deletion deletes pods or data: " + ApplyAgain,
}

// NotUndoable returns why runs cannot be undone on a host, or "".
func NotUndoable(h step.Undoable) string {
	switch {
	case h.Later != "":
		return fmt.Sprintf("run %s came later, and is not part of the same change: %s", h.Later, ApplyAgain)
	case h.Obstacle != nil:
		return fmt.Sprintf("the step %q %s", h.Obstacle.Step, cmp.Or(stepReasons[h.Obstacle.Reason], "cannot be undone: "+ApplyAgain))
	case h.Missing != "":
		return fmt.Sprintf("the state before run %s is not kept any more: %s", h.Missing, ApplyAgain)
	case len(h.Changed) > 0:
		var targets []string
		for _, t := range h.Changed {
			targets = append(targets, t.String())
		}
		return prose.ShortList(targets) + " was changed after the run, and that change would be lost: `muster plan` shows it; to overwrite it, " + ApplyAgain
	}
	return ""
}
