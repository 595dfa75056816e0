// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"io"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/agent/records"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/templates"
)

// The calls by which a reset undoes the steps that it looks up in the journal.
const (
	unloadsModule  = "rmmod br_netfilter"
	closesFirewall = "firewall-cmd --reload"
	removesPolicy  = "semodule --noreload --remove muster"
	turnsSwapOn    = "systemctl restart swap.target"
)

// changedTwice returns a host after an install and a change.
func changedTwice(t *testing.T) *testHost {
	t.Helper()
	h := newHost(t)
	h.Write("/etc/app.conf", 0o644, "before muster\n")
	h.Write("/proc/sys/vm/a", 0o644, "1")
	unit := step.Unit{Name: "app.service", Inputs: []string{"/etc/app.conf"}}
	h.succeed(t, conf("old\n"), step.File{Path: appUnit, Mode: 0o644, Data: "unit\n"}, step.File{Path: "/etc/former.conf", Mode: 0o644, Data: "former\n"},
		step.Sysctl{Key: "vm.a", Value: "2"}, unit, settingsObject("a", "size: old"))
	for _, s := range (step.List{step.Module{Name: "br_netfilter"}, step.Firewall{}, step.PolicyModule{}, hoststep.NoSwap{}}) {
		if err := h.agent.Journal.Did(s); err != nil {
			t.Fatal(err)
		}
	}
	h.succeed(t, conf("new\n"), step.Absent{Path: "/etc/former.conf"}, step.File{Path: "/etc/app.d/new.conf", Mode: 0o644, Data: "new\n"},
		step.Sysctl{Key: "vm.a", Value: "3"}, unit, settingsObject("a", "size: new"), settingsObject("b", "size: new"))
	return h
}

// Each archive in testdata/released has the state directory that the commit of its name has written in changedTwice,
// with the steps that it had. Each file has an added line break. The archives are never changed.
func TestUndoAndResetFromTheStateOfEachRelease(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("the samples have files of root")
	}
	for commit, calls := range map[string][]string{
		"9fac7d36": {unloadsModule},
		"95cfafc5": {unloadsModule, closesFirewall, removesPolicy},
		"2e888a9e": {unloadsModule, closesFirewall, removesPolicy, turnsSwapOn},
	} {
		t.Run(commit, func(t *testing.T) {
			sample, err := txtar.ParseFile("testdata/released/" + commit + ".txtar")
			if err != nil {
				t.Fatal(err)
			}
			h := changedTwice(t)
			h.Remove(agent.StateDir)
			for _, f := range sample.Files {
				h.Write(path.Join(agent.StateDir, f.Name), 0o600, strings.TrimSuffix(string(f.Data), "\n"))
			}
			h.undoesAndResets(t, calls)
		})
	}
}

func TestDescriptionsOfStepsDecideNothing(t *testing.T) {
	h := changedTwice(t)
	stored, err := os.ReadDir(h.Host.Path(records.Dir))
	if err != nil {
		t.Fatal(err)
	}
	files := []string{step.JournalPath}
	for _, f := range stored {
		files = append(files, path.Join(records.Dir, f.Name()))
	}
	description := regexp.MustCompile(`"(Step|change)":"[^"]*"`)
	for _, name := range files {
		h.Write(name, 0o600, description.ReplaceAllString(h.Read(name), `"$1":"reworded"`))
	}
	h.undoesAndResets(t, []string{unloadsModule, closesFirewall, removesPolicy, turnsSwapOn})
}

// undoesAndResets tests the effects of an undo and a reset on a host from changedTwice.
func (h *testHost) undoesAndResets(t *testing.T, want []string) {
	t.Helper()
	h.open()
	runs, err := records.Read(h.Host, "", 1<<20)
	if err != nil || len(runs) != 2 {
		t.Fatalf("%d runs, %v", len(runs), err)
	}
	undo, steps := h.reverts(runs[0])
	h.cut(undo, steps, 1000)
	got := []string{h.Read("/etc/app.conf"), h.Read("/etc/former.conf"), strings.TrimSpace(h.Read("/proc/sys/vm/a"))}
	if !slices.Equal(got, []string{"old\n", "former\n", "2"}) || h.Exists("/etc/app.d") {
		t.Errorf("after the undo: %q\n%s", got, h.Tree(agent.StateDir))
	}
	if done, err := settingsObject("a", "size: old").Done(t.Context(), h.Host); !done || h.API.Object(configMap+"/b") != nil {
		t.Errorf("the objects are not restored: %v", err)
	}

	h.addProtections(t)
	before := len(h.Exec.Calls())
	h.resetLeaves()
	calls := h.Exec.Calls()[before:]
	for _, call := range []string{unloadsModule, closesFirewall, removesPolicy, turnsSwapOn} {
		if slices.Contains(calls, call) != slices.Contains(want, call) {
			t.Errorf("the reset has run %q, want %q", calls, want)
		}
	}
	got = []string{h.Read("/etc/app.conf"), strings.TrimSpace(h.Read("/proc/sys/vm/a"))}
	if !slices.Equal(got, []string{"before muster\n", "1"}) || h.Exists(appUnit) || h.Exists("/etc/former.conf") || slices.Contains(h.Units.Active(), "app.service") {
		t.Errorf("after the reset: %q\n%s", got, h.Tree())
	}
}

// addProtections gives the host br_netfilter, firewalld and muster's SELinux module.
func (h *testHost) addProtections(t *testing.T) {
	t.Helper()
	h.Write("/sys/module/br_netfilter/refcnt", 0o444, "0")
	h.Write("/etc/selinux/targeted/contexts/files/file_contexts", 0o644, templates.ReleasesDir+"/[^/]+/[^/]+/bin/(containerd[^/]*|runc)")
	h.Write("/usr/sbin/firewalld", 0o755, "")
	h.Write("/etc/systemd/system/firewalld.service", 0o644, "")
	if err := h.Units.Restart(t.Context(), "firewalld.service"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"rmmod", "firewall-cmd", "semodule", "systemctl"} {
		h.Exec.Programs[name] = func(context.Context, io.Reader, []string) (string, error) { return "", nil }
	}
}
