// SPDX-License-Identifier: Apache-2.0

package reconciler_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/daemon/reconciler"
)

// A program that undoes every repair at once costs neither a processor nor a full
// log, and is an error until it stops.
func TestFightsWithPatience(t *testing.T) {
	var lines atomic.Int64
	count := func(h *testNode) { h.Logf = func(string, ...any) { lines.Add(1) } }
	prepared(t, count, func(h *testNode) {
		before := total(h.report())
		until := time.Now().Add(10 * time.Minute)
		for time.Now().Before(until) {
			h.kernel.change(func() { h.kernel.masquerade = reconciler.Masquerade{} })
			time.Sleep(10 * time.Millisecond)
		}
		r := h.report()
		if repairs := total(r) - before; repairs < 100 || repairs > 300 || lines.Load() > 50 {
			t.Errorf("%d repairs and %d lines of log in 10 minutes", repairs, lines.Load())
		}
		if !strings.Contains(r.Errors["masquerading"], "another program keeps reverting this") {
			t.Errorf("errors: %v", r.Errors)
		}
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if r := h.report(); len(r.Errors) > 0 {
			t.Errorf("errors after the fight: %v", r.Errors)
		}
	})
}

// A host with very many routes, which change all the time, has a processor left.
func TestComparisonsRest(t *testing.T) {
	slow := func(h *testNode) { h.kernel.slow = time.Second }
	prepared(t, slow, func(h *testNode) {
		before := h.kernel.listed.Load()
		for range 10 * 60 {
			h.kernel.change(func() {})
			time.Sleep(100 * time.Millisecond)
		}
		if n := h.kernel.listed.Load() - before; n < 4 || n > 15 {
			t.Errorf("routes were listed %d times, a second each, in a minute", n)
		}
	})
}

// flannel gets time to make its device, however much else changes meanwhile.
func TestFlannelIsGivenTime(t *testing.T) {
	var restarts atomic.Int64
	count := func(h *testNode) { h.RestartFlannel = func(context.Context) error { restarts.Add(1); return nil } }
	prepared(t, count, func(h *testNode) {
		h.kernel.change(func() { h.kernel.delete("flannel.1") })
		changes := func(d time.Duration) {
			for until := time.Now().Add(d); time.Now().Before(until); time.Sleep(50 * time.Millisecond) {
				h.kernel.change(func() {})
			}
		}
		changes(3 * reconciler.Every)
		if n := restarts.Load(); n != 0 {
			t.Errorf("restarted %d times at once", n)
		}
		changes(3 * reconciler.Every)
		if n := restarts.Load(); n != 1 {
			t.Errorf("restarted %d times", n)
		}
	})
}

// startingUnits has every unit wait for its program to become ready.
type startingUnits struct{ host.Units }

func (startingUnits) State(context.Context, string) (host.UnitState, error) {
	return host.UnitState{Enabled: true, Sub: "start"}, nil
}

func TestFlannelIsNotRestartedWhileItStarts(t *testing.T) {
	var restarts atomic.Int64
	prepared(t, func(h *testNode) {
		h.Host.Units = startingUnits{}
		h.RestartFlannel = func(context.Context) error { restarts.Add(1); return nil }
	}, func(h *testNode) {
		h.kernel.change(func() { h.kernel.delete("flannel.1") })
		time.Sleep(time.Minute) // of the test's own clock
		if n := restarts.Load(); n != 0 {
			t.Errorf("restarted %d times", n)
		}
	})
}

// A power cut leaves empty files of the runtime's: the other pods are looked after.
func TestPodsBesideAnEmptyFile(t *testing.T) {
	running(t, func(h *testNode) {
		before := h.kernel.state()
		h.write("/var/lib/cni/results/muster-dead-eth0", "")
		h.kernel.change(func() { h.kernel.delete("cni0"); h.kernel.hostPorts = nil })
		h.settle()
		if after := h.kernel.state(); after != before {
			t.Errorf("got\n%s\nwant\n%s", after, before)
		}
		if r := h.report(); !strings.Contains(r.Errors["bridge"], "muster-dead-eth0") {
			t.Errorf("errors: %v", r.Errors)
		}
	})
}
