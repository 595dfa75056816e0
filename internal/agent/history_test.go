// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/agent/records"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan/history"
)

func newRun() history.Run {
	return history.Run{ID: history.NewID(time.Now()), Operator: "anna@desk", Outcome: history.Unfinished}
}

// execute executes steps as one task of a run.
func (h *testHost) execute(run history.Run, task string, steps ...step.Step) error {
	return h.agent.Execute(h.T.Context(), run, history.Task{ID: history.TaskID(task)}, steps, false, h.emit)
}

// end ends a run as its operator does, and with it the session.
func (h *testHost) end(t *testing.T, run history.Run, outcome history.Outcome) {
	t.Helper()
	run.Outcome = outcome
	if _, err := protocol.Call[protocol.Ack](t.Context(), h.dial(), protocol.Request{Op: protocol.OpRunEnd, Run: &run}); err != nil {
		t.Fatal(err)
	}
	h.open()
}

// succeed executes steps as a whole run.
func (h *testHost) succeed(t *testing.T, steps ...step.Step) history.Run {
	t.Helper()
	run := newRun()
	if err := h.execute(run, "task", steps...); err != nil {
		t.Fatalf("%v: %+v", err, h.events[len(h.events)-1])
	}
	h.end(t, run, history.Succeeded)
	return run
}

// recorded describes the host's records.
func (h *testHost) recorded() string {
	h.T.Helper()
	runs, err := records.Read(h.Host, "", 1<<20)
	if err != nil {
		h.T.Fatal(err)
	}
	var text strings.Builder
	for _, r := range runs {
		fmt.Fprintf(&text, "%s %d\n", r.Outcome, r.Changed)
		for _, t := range r.Tasks {
			fmt.Fprintf(&text, " %s %q %q %t\n", t.ID, t.Changes, t.Error, t.Unfinished)
		}
	}
	return text.String()
}

func conf(data string) step.File { return step.File{Path: "/etc/app.conf", Mode: 0o644, Data: data} }

func TestRunWithoutAChangeWritesNothing(t *testing.T) {
	h := newHost(t)
	h.succeed(t, conf("a"))
	before := h.Tree()
	h.succeed(t, conf("a"))
	if after := h.Tree(); after != before {
		t.Errorf("before:\n%safter:\n%s", before, after)
	}
}

func TestKilledRunIsUnfinishedUntilAnotherCompletesIt(t *testing.T) {
	h := newHost(t)
	run := newRun()
	if err := h.execute(run, "first"); err != nil {
		t.Fatal(err)
	}
	lost := func(v any) error {
		if v.(step.Event).State == step.Changed {
			return context.Canceled
		}
		return nil
	}
	if err := h.agent.Execute(t.Context(), run, history.Task{ID: "second"}, step.List{conf("a")}, false, lost); err == nil {
		t.Fatal("no error")
	}
	h.open()
	killed := "unfinished 1\n first [] \"\" false\n second [\"file /etc/app.conf\"] \"\" true\n"
	if got := h.recorded(); got != killed {
		t.Errorf("got\n%s", got)
	}
	h.succeed(t, conf("a"))
	h.succeed(t, conf("a"))
	if got := h.recorded(); got != "succeeded 0\n task [] \"\" false\n"+killed {
		t.Errorf("got\n%s", got)
	}
}

func TestRecordHasNoArgumentsOfACommand(t *testing.T) {
	h := newHost(t)
	h.Exec.Programs["systemd-run"] = func(context.Context, io.Reader, []string) (string, error) { return "", errors.New("token=hunter3") }
	if h.execute(newRun(), "task", hoststep.Command{Argv: []string{"login", "hunter2"}, Run: "1"}) == nil {
		t.Fatal("no error")
	}
	if got := h.recorded(); strings.Contains(got, "hunter") || !strings.Contains(got, "token=[masked]") {
		t.Errorf("got\n%s", got)
	}
}

func TestRecordsAreBounded(t *testing.T) {
	h := newHost(t)
	var last history.Run
	for i := range 102 {
		last = newRun()
		if err := h.execute(last, "task", conf(fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
	}
	runs, err := records.Read(h.Host, "", 1000)
	if err != nil || len(runs) != 100 || runs[0].ID != last.ID || runs[0].Shortened || !runs[99].Shortened || runs[99].Changed != 1 {
		t.Errorf("%d runs, %v", len(runs), err)
	}
}

func TestRecordContinuesAfterAnIncompleteLine(t *testing.T) {
	h := newHost(t)
	run := newRun()
	if err := h.execute(run, "task", conf("a")); err != nil {
		t.Fatal(err)
	}
	path := records.Dir + "/000001_" + run.ID
	h.Write(path, 0o600, h.Read(path)+`{"task":{"id`)
	h.open() // as after a reboot
	h.end(t, run, history.Failed)
	if got := h.recorded(); got != "failed 1\n task [\"file /etc/app.conf\"] \"\" false\n" {
		t.Errorf("got\n%s", got)
	}
}

func TestResetDeletesTheRecords(t *testing.T) {
	h := newHost(t)
	h.succeed(t, conf("a"))
	h.succeed(t, leave.Steps()...)
	if _, err := os.Stat(h.Host.Path("/var/lib/muster")); err == nil {
		t.Errorf("left:\n%s", h.Tree())
	}
}

func TestTaskWithoutASlotRestartsNothing(t *testing.T) {
	h := newHost(t)
	execute := func(data string) []step.Event {
		h.events = nil
		steps := step.List{conf("a"), step.File{Path: "/etc/systemd/system/app.service", Mode: 0o644, Data: data}, step.Unit{Name: "app.service"}}
		if err := h.agent.Execute(t.Context(), newRun(), history.Task{ID: "task"}, steps, true, h.emit); err != nil {
			t.Fatal(err)
		}
		return slices.DeleteFunc(h.events, func(e step.Event) bool { return e.State == step.Started })
	}
	h.succeed(t, conf("a"))
	if got := execute("[Service]\n"); len(got) != 3 || got[0].State != step.Unchanged || got[1].State != step.Changed || got[2].State != step.Changed {
		t.Errorf("a service that does not run yet: %+v", got)
	}
	before := h.Tree()
	if got := execute("[Service]\nNice=1\n"); len(got) != 1 || !got[0].Restarts {
		t.Errorf("a service that runs: %+v", got)
	}
	if after := h.Tree(); after != before {
		t.Errorf("before:\n%safter:\n%s", before, after)
	}
}
