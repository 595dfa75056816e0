// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/templates"
)

const shim = templates.BinDir + "/containerd-shim-muster-v2"

// choiceSamples are steps by which a host changes between two implementations of a service.
func choiceSamples() []sample {
	const unit, mark, program = "old.service", "/run/old", "/opt/muster/bin/old"
	start := func(w world) {
		w.Write("/etc/systemd/system/"+unit, 0o644, "[Service]\n")
		must(w, w.Units.Restart(w.T.Context(), unit))
		w.Write(mark+"/state", 0o600, "")
	}
	return []sample{
		{
			kind:    "superseded",
			make:    func(w world) step.Step { start(w); return hoststep.Superseded{Unit: unit} },
			corrupt: map[string]func(world){"started again": start},
			silence: func(w world) { w.Units.Fail = errSilent },
		},
		{
			kind:    "superseded",
			make:    func(w world) step.Step { start(w); return hoststep.Superseded{Unit: unit, Mark: mark} },
			corrupt: map[string]func(world){"started again": start},
			silence: loop(mark),
		},
		{
			kind: "cleared",
			make: func(w world) step.Step {
				w.Write(mark, 0o644, "")
				w.Write(program, 0o755, "ELF")
				w.Exec.Programs[program] = func(context.Context, io.Reader, []string) (string, error) { return "", nil }
				return hoststep.Cleared{Mark: mark, Argv: []string{program, "--cleanup"}}
			},
			corrupt: map[string]func(world){"used again": func(w world) { w.Write(mark, 0o644, "") }},
			silence: loop(mark),
		},
		{
			kind: "cleared",
			make: func(w world) step.Step {
				w.Write(mark, 0o644, "")
				w.Exec.Programs["systemd-run"] = func(_ context.Context, _ io.Reader, argv []string) (string, error) {
					if !slices.Contains(argv, "--unit=leaving.service") || argv[len(argv)-1] != "--wait" {
						w.T.Errorf("ran %q", argv)
					}
					w.Remove(mark)
					return "", nil
				}
				return hoststep.Cleared{Mark: mark, Argv: []string{program, "--wait"}, Unit: "leaving.service"}
			},
			corrupt: map[string]func(world){"ended too early": func(w world) { w.Write(mark, 0o644, "") }},
			silence: loop(mark),
		},
		{
			kind:    "shim-unneeded",
			make:    func(w world) step.Step { startShim(w, 0); return hoststep.ShimUnneeded{} },
			corrupt: map[string]func(world){"enabled again": func(w world) { startShim(w, 0) }},
			silence: func(w world) { w.Units.Fail = errSilent },
		},
	}
}

// startShim starts muster's shim service, which serves some containers.
func startShim(w world, containers int) {
	w.Write("/etc/systemd/system/"+templates.ShimService, 0o644, "[Service]\n")
	must(w, w.Units.Restart(w.T.Context(), templates.ShimService))
	w.Write(shim, 0o755, "ELF")
	w.Exec.Programs[shim] = func(context.Context, io.Reader, []string) (string, error) {
		return `{"mode":"node","containers":` + string(rune('0'+containers)) + `}`, nil
	}
}

// Containers that run would end with their shim.
func TestShimStaysWhileItServes(t *testing.T) {
	w := steptest.New(t)
	startShim(w, 2)
	s := hoststep.ShimUnneeded{}
	for range 2 {
		must(w, s.Do(t.Context(), w.Host))
		done(t, w, s, true)
	}
	if state, err := w.Units.State(t.Context(), templates.ShimService); err != nil || !state.Active || state.Enabled {
		t.Errorf("with containers: %+v, %v", state, err)
	}
	w.Exec.Programs[shim] = func(context.Context, io.Reader, []string) (string, error) {
		return `{"mode":"pod","containers":0}`, nil
	}
	if err := s.Do(t.Context(), w.Host); err == nil || !strings.Contains(err.Error(), "does not report") {
		t.Errorf("a service that does not answer: %v", err)
	}
	startShim(w, 0)
	must(w, s.Do(t.Context(), w.Host))
	if active := w.Units.Active(); len(active) > 0 {
		t.Errorf("without containers: %q", active)
	}
}

// The hosts of a cluster change one after the other: the runner reads Restarts.
func TestSupersededCountsAsRestart(t *testing.T) {
	w := steptest.New(t)
	w.Write("/etc/systemd/system/old.service", 0o644, "")
	must(w, w.Units.Restart(t.Context(), "old.service"))
	for mark, want := range map[string]bool{"": true, "/run/missing": false} {
		if got, err := (hoststep.Superseded{Unit: "old.service", Mark: mark}).Restarts(t.Context(), w.Host, nil); got != want || err != nil {
			t.Errorf("mark %q: %t, %v", mark, got, err)
		}
	}
	if got, err := (hoststep.Superseded{Unit: "missing.service"}).Restarts(t.Context(), w.Host, nil); got || err != nil {
		t.Errorf("a service that does not run: %t, %v", got, err)
	}
}
