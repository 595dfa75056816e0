// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/records"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/plan/history"
	"github.com/muster-project/muster/templates"
)

const (
	appUnit   = "/etc/systemd/system/app.service"
	configMap = "/api/v1/namespaces/default/configmaps"
)

func settingsObject(name, data string) step.Object {
	return step.Object{Path: configMap, Name: name, YAML: "{kind: ConfigMap, metadata: {name: " + name + "}, data: {" + data + "}}"}
}

func firstSettings() step.List {
	return step.List{
		conf("old"), step.File{Path: appUnit, Mode: 0o644, Data: "old"}, step.File{Path: "/etc/former.conf", Mode: 0o600, Data: "former"},
		hoststep.Sysctls{Values: map[string]string{"vm.a": "2"}},
		hoststep.Registries{Hosts: []hoststep.RegistryHosts{{Name: "old.example"}}},
		step.Unit{Name: "app.service", Inputs: []string{"/etc/app.conf"}},
		settingsObject("a", "size: old, former: x"),
	}
}

func secondSettings() step.List {
	return step.List{
		conf("new"), step.File{Path: appUnit, Mode: 0o644, Data: "new"}, step.Absent{Path: "/etc/former.conf"},
		step.File{Path: "/etc/app.d/more/new.conf", Mode: 0o644, Data: "new"},
		hoststep.Sysctls{Values: map[string]string{"vm.b": "3"}},
		hoststep.Registries{Hosts: []hoststep.RegistryHosts{{Name: "new.example"}}},
		step.Unit{Name: "app.service", Inputs: []string{"/etc/app.conf", "/etc/app.d/more/new.conf"}},
		settingsObject("a", "size: new, added: x"), settingsObject("b", "size: new"),
	}
}

func configured(t *testing.T) *testHost {
	t.Helper()
	h := newHost(t)
	h.Write("/proc/sys/vm/a", 0o644, "1")
	h.Write("/proc/sys/vm/b", 0o644, "1")
	h.succeed(t, firstSettings()...)
	h.API.Set(configMap+"/a", "of another client", "data", "foreign")
	return h
}

// state is all that an undo restores.
func (h *testHost) state() string {
	return fmt.Sprint(h.Tree("/run", step.JournalPath, records.Dir, step.InverseDir, "/var/lib/muster/before", "/var/lib/muster/written"), h.Units.Active(), h.Units.StartedOn["app.service"],
		h.API.Object(configMap + "/a")["data"], h.API.Object(configMap+"/b"))
}

func (h *testHost) undoable(runs ...history.Run) (step.Undoable, []string) {
	h.T.Helper()
	var ids []string
	for _, r := range runs {
		ids = append(ids, r.ID)
	}
	u, err := records.Undoable(h.T.Context(), h.Host, ids)
	if err != nil {
		h.T.Fatal(err)
	}
	return u, ids
}

// reverts returns a run and its steps that undo others.
func (h *testHost) reverts(runs ...history.Run) (history.Run, step.List) {
	h.T.Helper()
	u, ids := h.undoable(runs...)
	if u.Obstacle != nil || u.Later+u.Missing != "" || len(u.Changed) > 0 {
		h.T.Fatalf("%+v, %+v", u, u.Obstacle)
	}
	run := newRun()
	run.Undoes = ids
	var steps step.List
	for _, target := range u.Targets {
		steps = append(steps, step.Revert{Runs: ids, Target: target})
	}
	return run, steps
}

// cut executes steps until the connection is lost at an event, and reports whether it was.
func (h *testHost) cut(run history.Run, steps step.List, at int) bool {
	h.T.Helper()
	err := h.agent.Execute(h.T.Context(), run, history.Task{ID: "task"}, steps, false, func(v any) error {
		if e := v.(step.Event); e.State == step.Failed {
			h.T.Errorf("%+v", e)
		}
		if at--; at < 0 {
			return context.Canceled
		}
		return nil
	})
	h.open()
	return err != nil
}

// A run is cut at each event. Every other time a second run completes it. The undo is cut too, and repeated.
func TestUndoReturnsToTheStart(t *testing.T) {
	for at, isCut := 0, true; isCut; at++ {
		h := configured(t)
		start := h.state()
		runs := []history.Run{newRun()}
		if isCut = h.cut(runs[0], secondSettings(), at); at%2 == 1 || !isCut {
			runs = append(runs, h.succeed(t, secondSettings()...))
		}
		if at > 0 && h.state() == start {
			t.Fatalf("cut at %d: nothing was changed", at)
		}
		undo, steps := h.reverts(runs...)
		h.cut(undo, steps, at)
		undo, steps = h.reverts(runs...)
		h.cut(undo, steps, 1000)
		h.end(t, undo, history.Succeeded)
		if got := h.state(); got != start {
			t.Fatalf("cut at %d: got\n%s\nwant\n%s", at, got, start)
		}
		if events, err := h.apply(firstSettings()...); err != nil || strings.Contains(states(events), " changed ") {
			t.Errorf("cut at %d: %v, the previous settings change something:\n%s", at, err, states(events))
		}
		if _, steps = h.reverts(runs...); len(steps) > 0 {
			t.Errorf("cut at %d: still to undo: %v", at, steps)
		}
	}
}

// The run has not reached the unit, so the restored file matches the stamp.
func TestUndoRestartsAUnitThatHasReadTheNewFile(t *testing.T) {
	h := configured(t)
	start, run := h.state(), newRun()
	h.cut(run, secondSettings(), 1)
	if err := h.Units.Restart(t.Context(), "app.service"); err != nil { // after a crash
		t.Fatal(err)
	}
	restarts := h.Units.Restarts["app.service"]
	undo, steps := h.reverts(run)
	h.cut(undo, steps, 1000)
	if got := h.state(); got != start || h.Units.Restarts["app.service"] != restarts+1 {
		t.Errorf("%d restarts; got\n%s\nwant\n%s", h.Units.Restarts["app.service"]-restarts, got, start)
	}
}

func TestUndoRestartsAUnitWhoseStartFailed(t *testing.T) {
	h := configured(t)
	start, run := h.state(), newRun()
	h.Units.Broken["app.service"] = errors.New("no such flag")
	if h.execute(run, "task", secondSettings()...) == nil {
		t.Fatal("no error")
	}
	delete(h.Units.Broken, "app.service")
	if err := h.Units.Restart(t.Context(), "app.service"); err != nil { // systemd tries again, with the new files
		t.Fatal(err)
	}
	undo, steps := h.reverts(run)
	h.events = nil
	if err := h.agent.Apply(t.Context(), steps, true, h.emit); err != nil || !slices.ContainsFunc(h.events, func(e step.Event) bool { return e.Restarts }) {
		t.Errorf("the undo would take no slot: %v\n%s", err, states(h.events))
	}
	h.cut(undo, steps, 1000)
	if got := h.state(); got != start {
		t.Errorf("got\n%s\nwant\n%s", got, start)
	}
}

func TestUndoRestoresAFieldThatItTookFromAnotherClient(t *testing.T) {
	h := configured(t)
	start := h.state()
	undo, steps := h.reverts(h.succeed(t, settingsObject("a", "size: old, former: x, foreign: mine")))
	h.cut(undo, steps, 1000)
	if got := h.state(); got != start {
		t.Errorf("got\n%s\nwant\n%s", got, start)
	}
}

func TestUndoNoticesLaterChanges(t *testing.T) {
	h := configured(t)
	run := h.succeed(t, secondSettings()...)
	h.Write("/etc/app.conf", 0o644, "mine")
	h.Write("/proc/sys/vm/b", 0o644, "7")
	h.API.Set(configMap+"/a", "mine", "data", "size")
	if u, _ := h.undoable(run); fmt.Sprint(u.Changed) != "[file /etc/app.conf sysctl vm.b object "+configMap+"/a]" {
		t.Errorf("changed: %v", u.Changed)
	}
	later := h.succeed(t, conf("newer"))
	if u, _ := h.undoable(run); u.Later != later.ID || u.Missing != run.ID || len(u.Targets) > 0 {
		t.Errorf("%+v", u)
	}
}

func TestStepsThatCannotBeUndone(t *testing.T) {
	for _, c := range []struct {
		reason step.Reason
		step   step.Step
	}{
		{step.ReasonKeys, conf("password: second")},
		{step.ReasonKeys, step.File{Path: templates.InventoryFilesPath, Mode: 0o600, Data: "{}"}},
		{step.ReasonMembers, step.File{Path: templates.EtcdInitialPath, Mode: 0o644}},
		{step.ReasonPrograms, step.Program{Path: "/etc/app.conf", Target: "/opt/new"}},
		{step.ReasonData, step.Object{Path: "/api/v1/namespaces", Name: "a", YAML: "{kind: Namespace}"}},
		{step.ReasonVersion, step.File{Path: appUnit, Mode: 0o644, Data: "--emulated-version=1.36"}},
		{step.ReasonOther, step.File{Path: "/etc/systemd/system/new.service", Mode: 0o644}},
		{step.ReasonOther, hoststep.Stopped{Unit: "app.service"}},
	} {
		reason, s := c.reason, c.step
		h := configured(t)
		h.succeed(t, conf("password: first"), step.File{Path: templates.InventoryFilesPath, Mode: 0o600, Data: `{"a": "kind: Secret"}`})
		run := h.succeed(t, step.File{Path: appUnit, Mode: 0o644, Data: "new"}, s)
		if u, _ := h.undoable(run); u.Obstacle == nil || *u.Obstacle != (step.Obstacle{Reason: reason, Step: s.String()}) || len(u.Targets) > 0 {
			t.Errorf("%s: %+v, %+v", s, u, u.Obstacle)
		}
	}
}

func TestPrivateFileCanBeRestoredUntilTheRunSucceeds(t *testing.T) {
	keys := func(text string) step.List {
		return step.List{step.Files{All: []step.File{{Path: "/etc/authorized_keys", Mode: 0o600, Data: text}}}}
	}
	h := configured(t)
	h.succeed(t, keys("right")...)
	run := newRun()
	h.cut(run, keys("wrong"), 1000)
	if u, _ := h.undoable(run); len(u.Targets) == 0 {
		t.Errorf("before its end: %+v", u.Obstacle)
	}
	if u, _ := h.undoable(run, h.succeed(t, keys("wrong")...)); len(u.Targets) > 0 {
		t.Errorf("after its end: %+v", u)
	}
}

// A password is kept for an undo only while the host uses it.
func TestFormerPasswordsAreNotKept(t *testing.T) {
	h := configured(t)
	kept := func() bool {
		found := false
		err := filepath.WalkDir(h.Host.Path("/var/lib/muster"), func(path string, _ fs.DirEntry, err error) error {
			text, _ := os.ReadFile(path)
			found = found || strings.Contains(string(text), "hunter")
			return err
		})
		return found || err != nil
	}
	if h.succeed(t, conf("password: hunter\nsize: 1\n")); kept() {
		t.Error("a new password has a copy")
	}
	failed := newRun()
	h.cut(failed, step.List{conf("password: hunter\nsize: 2\n")}, 1000)
	if u, _ := h.undoable(failed); len(u.Targets) != 1 || !kept() {
		t.Errorf("a change beside a password cannot be undone: %+v", u)
	}
	if h.succeed(t, conf("password: other\nsize: 2\n")); kept() {
		t.Error("the previous password is kept")
	}
}
