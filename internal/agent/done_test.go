// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/steptest"
)

// done returns the answers for a check and for a run.
func (h *testHost) done(t *testing.T, steps ...step.Step) (check, run bool) {
	t.Helper()
	data, err := protocol.PackTasks([]step.List{nil, steps})
	if err != nil {
		t.Fatal(err)
	}
	session := h.dial()
	checked, err := protocol.Call[[]bool](t.Context(), session, protocol.Request{Op: protocol.OpDone, Data: data, Check: true})
	if err != nil || len(checked) != 2 || !checked[0] {
		t.Fatalf("got %v, %v", checked, err)
	}
	_, err = protocol.Call[[]bool](t.Context(), session, protocol.Request{Op: protocol.OpDone, Data: data})
	return checked[1], err == nil
}

func TestDone(t *testing.T) {
	h := newHost(t)
	h.Exec.Programs["health"] = func(context.Context, io.Reader, []string) (string, error) { return "", steptest.ExitError(1) }
	owned := step.Directory{Path: "/var/lib/app", Mode: 0o755, Whole: true}
	h.succeed(t, conf("a\nb"), owned)
	before := h.Tree("/run")
	for name, c := range map[string]struct {
		step       step.Step
		check, run bool
	}{
		"file":                       {conf("a\nb"), true, true},
		"other content":              {conf("c"), false, false},
		"condition that fails":       {waiting(h, time.Hour), true, false},
		"directory":                  {owned, true, true},
		"directory without an entry": {step.Directory{Path: "/opt", Mode: 0o755, Whole: true}, true, false},
	} {
		if check, run := h.done(t, c.step); check != c.check || run != c.run {
			t.Errorf("%s: done for a check: %t, for a run: %t", name, check, run)
		}
	}
	if h.Tree("/run") != before {
		t.Error("the host was changed")
	}
	if err := h.execute(newRun(), "interrupted", conf("c")); err != nil {
		t.Fatal(err)
	}
	if _, run := h.done(t, conf("c")); run {
		t.Error("no run would complete the record of the interrupted one")
	}
}
