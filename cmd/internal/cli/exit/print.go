// SPDX-License-Identifier: Apache-2.0

package exit

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/plan"
)

// Print shows an error, each of several on its own, with the evidence
// that was found at the place where it happened.
func Print(s console.Streams, err error) {
	gated := slices.ContainsFunc(errtree.Flatten(err), ofGate) // whose remedy replaces those of the steps
	for _, e := range errtree.Flatten(err) {
		s.Notef("muster: %v", e)
		var failed *plan.Error
		if errors.As(e, &failed) {
			for _, line := range failed.Evidence {
				s.Notef("    %s", line)
			}
			if remedy := remedyFor(failed); remedy != "" && gated == ofGate(e) {
				s.Notef("  next: %s", remedy)
			}
		}
	}
}

func ofGate(err error) bool {
	failed, is := errors.AsType[*plan.Error](err)
	return is && failed.Phase == plan.GatePhase
}

// remedyFor says what to do about a failed step.
func remedyFor(e *plan.Error) string {
	if e.Phase == plan.GatePhase {
		return e.Remedy
	}
	if e.Remedy != "" {
		return fmt.Sprintf("on %s: %s", e.Host, e.Remedy)
	}
	if e.Phase == all.RollingPhase {
		return "" // the error after it has the commands
	}
	unit := ""
	if len(e.Evidence) > 0 {
		unit, _, _ = strings.Cut(e.Evidence[0], ":")
	}
	if unit == "" || strings.Contains(unit, " ") { // it is no line of a unit's journal
		return "correct the cause and run the same command again to resume"
	}
	return fmt.Sprintf("the lines above are from host %s (see journalctl -u %s); correct the cause and run the same command again to resume",
		e.Host, unit)
}

// StepFailed reports whether a host reported the failure of a step, rather than
// that it could not be asked.
func StepFailed(err error) bool {
	var failed *plan.Error
	return errors.As(err, &failed) && failed.Step != ""
}

// Finishing names hosts that are in the middle of a step.
func Finishing(hosts []string) string {
	const most = 3
	switch n := len(hosts); {
	case n == 1:
		return hosts[0] + " is finishing one step"
	case n <= most:
		return strings.Join(hosts[:n-1], ", ") + " and " + hosts[n-1] + " are finishing one step each"
	default:
		return fmt.Sprintf("%s and %d more are finishing one step each", strings.Join(hosts[:most], ", "), n-most)
	}
}

// PrintInterrupted prints what an interrupted command has left.
func PrintInterrupted(s console.Streams, err error) {
	for _, e := range errtree.Flatten(err) {
		if StepFailed(e) { // before the interruption
			Print(s, e)
		}
	}
	s.Notef("muster: interrupted; %s", LastWord(err))
}

// InterruptedError has where a command has stopped, and how to continue. It is also printed after an interruption.
type InterruptedError struct{ Text string }

func (e *InterruptedError) Error() string { return e.Text }

// LastWord returns what an interrupted command has left, and how to continue.
func LastWord(err error) string {
	var busy *cluster.BusyError
	var interrupted *InterruptedError
	switch {
	case errors.As(err, &interrupted):
		return interrupted.Text
	case errors.As(err, &busy):
		return Finishing(busy.Hosts) + "; run the same command again"
	case errors.Is(err, cluster.ErrNothingChanged):
		return cluster.ErrNothingChanged.Error()
	}
	return "completed steps are kept; the same command resumes"
}

// PrintStuck is the last line of a command that did not end by itself.
func PrintStuck(out io.Writer) {
	fmt.Fprintln(out, "\nmuster: interrupted; hosts may be finishing one step; run the same command again")
}
