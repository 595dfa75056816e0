// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
)

// restarts has systemd restart a unit at an interval. etcd was restarted long ago.
func (h *testHost) restarts(unit string, every time.Duration, result string) {
	begun := time.Now()
	h.Exec.Programs["systemctl"] = func(context.Context, io.Reader, []string) (string, error) {
		return fmt.Sprintf("NRestarts=7\nId=etcd.service\n\nNRestarts=%d\nId=%s\n", time.Since(begun)/every, unit), nil
	}
	h.Exec.Journal["UNIT="+unit] = unit + ": Failed with result '" + result + "'.\nStarting it\n"
}

func warnings(events []step.Event) (lines []string) {
	for _, e := range events {
		if e.State == step.Warning {
			lines = append(lines, e.Cause)
		}
	}
	return lines
}

func TestRestartsWhileANodeIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.restarts("kubelet.service", 7*time.Second, "exit-code")
		h.Exec.Journal["kubelet.service"] = "E0301 12:00:00.000000 12 kubelet.go:1] cannot start kubepods.slice\nI0301 12:00:02.000000 13 server.go:1] starting\n"
		events, err := h.apply(apistep.NodeReady{As: kube.Credentials{Cert: "/none"}, Node: "w-1", Timeout: time.Minute})
		line := func(times string) string {
			return "systemd has restarted kubelet.service " + times + " (result: exit-code); its last error: kubelet.go:1] cannot start kubepods.slice"
		}
		if got := warnings(events); len(got) < 3 || len(got) > 4 || got[2] != line("4 times") {
			t.Errorf("warnings: %q", got)
		}
		if last := events[len(events)-1]; err == nil || last.State != step.Failed || !slices.Contains(last.Evidence, line("8 times")) {
			t.Errorf("%v: %+v", err, last)
		}
	})
}

// slowUnits take seven minutes to start.
type slowUnits struct{ host.Units }

func (u slowUnits) Restart(ctx context.Context, name string) error {
	time.Sleep(7 * time.Minute)
	return u.Units.Restart(ctx, name)
}

func TestRestartWhileAUnitStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const unit = "kube-apiserver.service"
		h := newHost(t)
		h.Write("/etc/systemd/system/"+unit, 0o644, "[Service]\n")
		h.Host.Units = slowUnits{h.Host.Units}
		h.restarts(unit, 5*time.Minute, "timeout")
		events, err := h.apply(step.Unit{Name: unit})
		if got := warnings(events); err != nil || len(got) != 1 || !strings.Contains(got[0], unit) || !strings.HasSuffix(got[0], "(result: timeout)") {
			t.Errorf("%v: %q", err, got)
		}
		before := len(h.Exec.Calls())
		if h.mustApply(step.Unit{Name: unit}); len(h.Exec.Calls()) > before {
			t.Errorf("a step that is done has run %q", h.Exec.Calls()[before:])
		}
	})
}
