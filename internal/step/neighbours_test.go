// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/templates"
)

func neighbourSamples() []sample {
	return []sample{
		{
			kind:    "in-path",
			make:    func(w world) step.Step { w.Write("/opt/muster/bin/ctr", 0o755, "ELF"); return step.InPath{Name: "ctr"} },
			corrupt: map[string]func(world){"deleted": func(w world) { w.Remove("/usr/local/bin/ctr") }},
			silence: loop("/usr/local"),
		},
		{
			kind: "pod-cas",
			make: func(w world) step.Step {
				w.Write("/etc/kubernetes/pki/ca.crt", 0o644, "cluster\n")
				w.Write("/etc/kubernetes/pki/kubelet-serving-ca.crt", 0o644, "kubelets\n")
				return certstep.PodCAs{}
			},
			corrupt: map[string]func(world){"new CA": func(w world) { w.Write("/etc/kubernetes/pki/kubelet-serving-ca.crt", 0o644, "new\n") }},
			silence: loop("/etc/kubernetes/pki"),
		},
	}
}

// execute does with a step what the agent does, and returns its warnings.
func execute(w world, s step.Step) string {
	w.T.Helper()
	warnings, err := step.KeepEdits(w.T.Context(), w.Host, s)
	must(w, err)
	must(w, s.Do(w.T.Context(), w.Host))
	step.NoteWritten(w.Host, s)
	return strings.Join(warnings, "\n")
}

func printing(text string) steptest.Program {
	return func(context.Context, io.Reader, []string) (string, error) { return text, nil }
}

func TestProgramOfTheHostIsNotHidden(t *testing.T) {
	w := steptest.New(t)
	w.Write("/usr/sbin/runc", 0o755, "ELF")
	done(t, w, step.InPath{Name: "runc"}, true)
}

func TestEditIsReportedAndKept(t *testing.T) {
	w := steptest.New(t)
	file := step.File{Path: templates.KubeletConfigPath, Mode: 0o644, Data: "maxPods: 1\n"}
	execute(w, file)
	file.Data = "maxPods: 2\n"
	if got := execute(w, file); got != "" {
		t.Errorf("a change of the inventory: %s", got)
	}
	w.Write(file.Path, 0o644, "maxPods: 3\n")
	if _, got := step.Inspect(t.Context(), w.Host, file); !strings.Contains(got, "changed outside of muster") || !strings.Contains(got, "`kubelet`") {
		t.Errorf("plan: %s", got)
	}
	warning := execute(w, file)
	if got := w.Read(regexp.MustCompile(`/var/lib/muster/edits/\S+\w`).FindString(warning)); got != "maxPods: 3\n" {
		t.Errorf("%s: the copy is %q", warning, got)
	}
	w.Remove(file.Path)
	if got := execute(w, file); !strings.Contains(got, "was removed") {
		t.Errorf("a deleted file: %q", got)
	}
}

func TestEditOnHostOfFirstRelease(t *testing.T) {
	for age, want := range map[time.Duration]bool{-time.Second: false, time.Second: true} {
		w := steptest.New(t)
		w.Write(step.JournalPath, 0o600, `{"Time":"2026-03-01T12:00:00Z","Step":"file /etc/a"}`+"\n")
		w.Write("/etc/a", 0o644, "old")
		w.Age("/etc/a", w.Clock.Add(age))
		if got := execute(w, step.File{Path: "/etc/a", Mode: 0o644, Data: "new"}); (got != "") != want {
			t.Errorf("written %s after the step: %q", age, got)
		}
	}
}

func TestReformattedConfigurationIsNoChange(t *testing.T) {
	w := steptest.New(t)
	file := step.File{Path: templates.ContainerdConfigPath, Mode: 0o644, Data: "# why\nversion = 3\nimports = ['a']\n"}
	unit := step.Unit{Name: "containerd.service", Inputs: []string{file.Path}}
	w.Write("/etc/systemd/system/containerd.service", 0o644, "")
	execute(w, file)
	execute(w, unit)
	for _, rebooted := range []bool{false, true} {
		if rebooted {
			w.Boot(time.Now().Add(time.Minute))
		}
		for text, same := range map[string]bool{"imports = [\"a\"]\nversion = 3\n": true, "imports = [\"b\"]\nversion = 3\n": false} {
			w.Write(file.Path, 0o644, text)
			w.Age(file.Path, time.Now().Add(time.Hour))
			done(t, w, file, same)
			done(t, w, unit, same)
		}
	}
}

func TestPluginsOfOthers(t *testing.T) {
	for name, c := range map[string]struct {
		about                  string
		installed, used, stays bool
	}{
		"newer":                   {about: "CNI portmap plugin v1.11.0", used: true, stays: true},
		"left by a package":       {about: "CNI portmap plugin v1.1.1"},
		"Calico's":                {about: "CNI portmap plugin v1.1.1-calico", installed: true, stays: true},
		"too old for the network": {about: "CNI portmap plugin v1.1.1", installed: true, used: true},
		"another build":           {about: "CNI portmap plugin v1.10.0", installed: true, used: true, stays: true},
		"damaged":                 {about: "Exec format error", installed: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := steptest.New(t)
			s := step.Install{Path: "/opt/cni/bin/portmap", Mode: 0o755, Blob: w.Upstream.AddBlob("ours"), Plugin: step.CNIPlugin{Version: "v1.10.0", Used: c.used}}
			if c.installed {
				execute(w, s)
			}
			w.Write(s.Path, 0o755, "theirs")
			w.Exec.Programs["sh"] = printing(c.about + "\n")
			done(t, w, s, c.stays)
		})
	}
}

func TestRegistriesMoveToOwnDirectory(t *testing.T) {
	w := steptest.New(t)
	s := hoststep.Registries{Hosts: []hoststep.RegistryHosts{{Name: "docker.io"}}}
	execute(w, s)
	s.Hosts[0].Own = true
	if got := execute(w, s); got != "" || w.Exists(hubConfig) {
		t.Errorf("warnings %q, files:\n%s", got, w.Tree())
	}
	w.Remove(templates.ContainerdRegistryHosts)
	done(t, w, s, true)
}
