// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"io"
	"os"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/plan/history"
)

// onTrial returns a host that works, with the change of a run that has not ended.
func onTrial(t *testing.T, state protocol.TrialState) (*testHost, history.Run) {
	h := newHost(t)
	h.Exec.Programs["systemd-run"] = func(context.Context, io.Reader, []string) (string, error) { return "", nil }
	h.succeed(t, conf("old"))
	run := newRun()
	if err := h.agent.SetTrial(t.Context(), &protocol.Trial{Run: run, State: state}); err != nil {
		t.Fatal(err)
	}
	h.cut(run, step.List{conf("new")}, 100)
	return h, run
}

func TestAnUnconfirmedChangeIsUndoneWhenTheOperatorLeaves(t *testing.T) {
	h, run := onTrial(t, protocol.TrialPending)
	lock, err := agent.Acquire(h.Host.Path(workerpool.LockPath), "anna", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	const attended = 1500 * time.Millisecond // longer than the pause of WatchTrial
	begun := time.Now()
	time.AfterFunc(attended, func() { _ = lock.Release() })
	outcome, err := h.agent.WatchTrial(t.Context(), run.ID)
	if got := h.Read("/etc/app.conf"); err != nil || got != "old" || time.Since(begun) < attended {
		t.Errorf("after %s the file has %q: %s, %v", time.Since(begun), got, outcome, err)
	}
	if trial, err := h.agent.Decide(t.Context()); err != nil || trial.State != protocol.TrialUndone {
		t.Errorf("the next run gets %+v, %v", trial, err)
	}
}

func TestTheNextRunFindsATrialAfterAReboot(t *testing.T) {
	for state, want := range map[protocol.TrialState]struct {
		state   protocol.TrialState
		content string
	}{protocol.TrialPending: {protocol.TrialUndone, "old"}, protocol.TrialKept: {protocol.TrialKept, "new"}} {
		h, _ := onTrial(t, state)
		if err := os.RemoveAll(h.Host.Path("/run/muster")); err != nil {
			t.Fatal(err)
		}
		trial, err := h.agent.Decide(t.Context())
		if got := h.Read("/etc/app.conf"); err != nil || trial.State != want.state || got != want.content {
			t.Errorf("%s: the trial is %s, and the file has %q: %v", state, trial.State, got, err)
		}
	}
}

func TestAConfirmedChangeStays(t *testing.T) {
	h, run := onTrial(t, protocol.TrialPending)
	if err := h.agent.SetTrial(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	outcome, err := h.agent.WatchTrial(t.Context(), run.ID)
	if got := h.Read("/etc/app.conf"); err != nil || got != "new" {
		t.Errorf("the file has %q: %s, %v", got, outcome, err)
	}
}
