// SPDX-License-Identifier: Apache-2.0

// Package exit turns errors into messages and exit codes.
package exit

import (
	"errors"
	"fmt"
	"slices"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/plan"
)

// Exit codes; docs/commands.md explains them to users.
const (
	OK          = 0
	Error       = 1 // anything without a code of its own
	Preflight   = 2 // hosts are not fit
	Inventory   = 3 // the inventory file has faults
	Unreachable = 4 // a host could not be reached or entered, or was lost
	Step        = 5 // a step on a host failed
	Partial     = 6 // all was done but on hosts that could not be reached
	Drift       = 7 // the cluster differs from its inventory
	Stale       = 8 // a saved plan is out of date
	Interrupted = 130
)

// exitCoder is an error that knows its exit code.
type exitCoder interface{ ExitCode() int }

// Code returns the exit code for an error.
func Code(err error) int {
	var coder exitCoder
	var drift *cluster.DriftError
	switch {
	case errors.As(err, &coder):
		return coder.ExitCode()
	case errtree.Has[*cluster.UnfitError](err), errtree.Has[*cluster.ForeignError](err), errtree.Has[*cluster.RenamedError](err):
		return Preflight
	case cluster.Unreachable(err):
		return Unreachable
	case errtree.Has[*plan.Error](err):
		return Step
	case errors.As(err, &drift) && len(drift.Drifted) > 0:
		return Drift
	case errtree.Has[*cluster.StaleError](err):
		return Stale
	case errtree.Has[*cluster.LeftOutError](err), drift != nil:
		return Partial
	}
	return Error
}

// FirstCode returns the one of some exit codes that docs/commands.md has first.
func FirstCode(codes []int) int {
	for _, code := range []int{Interrupted, Preflight, Inventory, Unreachable, Step, Drift, Stale, Partial, Error} {
		if slices.Contains(codes, code) {
			return code
		}
	}
	return OK
}

// PreflightError says that hosts are not fit.
type PreflightError struct {
	Errors int
	Fixed  bool // leftovers were put aside before
}

func (e *PreflightError) Error() string {
	changed := "nothing was changed"
	if e.Fixed {
		changed = "muster has moved aside what it could"
	}
	return fmt.Sprintf("%s failed; %s (--ignore CHECK turns one into a warning)", prose.Plural(e.Errors, "check"), changed)
}

// ExitCode is that of unfit hosts.
func (e *PreflightError) ExitCode() int { return Preflight }
