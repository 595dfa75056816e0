// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/steptest"
)

func setupSamples() []sample {
	class := func(w world) { w.API.Add(kube.RuntimeClasses+"/former", `metadata: {labels: {muster/pruned: "true"}}`) }
	return []sample{
		{
			kind:    "files",
			make:    func(world) step.Step { return step.Files{All: []step.File{{Path: "/etc/a/b", Mode: 0o600, Data: "b"}}} },
			corrupt: wrongAttributes("/etc/a/b", 0o600, nil),
			silence: loop("/etc/a"),
		},
		{
			kind: "containerd-accepted",
			make: func(world) step.Step {
				return hoststep.ContainerdAccepted{Program: "/containerd", Config: "version = 3"}
			},
			silence: loop("/var/lib/muster/accepted"),
		},
		{
			kind:    "pruned",
			make:    func(w world) step.Step { class(w); return step.Pruned{Path: kube.RuntimeClasses} },
			corrupt: map[string]func(world){"created again": class},
			silence: func(w world) { w.API.Fail = errSilent },
		},
	}
}

func TestRemovedFilesGetTheirFormerState(t *testing.T) {
	w := steptest.New(t)
	w.Write("/etc/old", 0o640, "of the host")
	before := w.Tree("/var")
	for _, text := range []string{"first", "second"} {
		execute(w, step.Files{All: []step.File{{Path: "/etc/old", Mode: 0o644, Data: text}, {Path: "/etc/new", Mode: 0o644, Data: text}}})
	}
	done(t, w, step.Files{}, false)
	if warnings := execute(w, step.Files{}); warnings != "" || w.Tree("/var") != before {
		t.Errorf("warnings %q, files:\n%s", warnings, w.Tree("/var"))
	}
	done(t, w, step.Files{}, true)
}

func TestPrivateFileIsNotShown(t *testing.T) {
	w := steptest.New(t)
	w.Write("/etc/login", 0o600, "sesame 1\n")
	s := step.Files{All: []step.File{{Path: "/etc/login", Mode: 0o600, Data: "sesame 2\n"}}}
	_, difference := step.Inspect(t.Context(), w.Host, s)
	if shown := fmt.Sprintf("%s %#v", difference, step.Reviewed(s)); strings.Contains(shown, "sesame") || !strings.Contains(difference, "changes /etc/login") {
		t.Error(shown)
	}
}

func TestPrunedLeavesOthers(t *testing.T) {
	w := steptest.New(t)
	w.API.Add(kube.RuntimeClasses+"/nvidia", "handler: nvidia")
	w.API.Add(kube.RuntimeClasses+"/crun", `metadata: {labels: {muster/pruned: "true"}}`)
	done(t, w, step.Pruned{Path: kube.RuntimeClasses, Wanted: []string{"crun"}}, true)
}

// sshd refuses a misspelt keyword in any of its files.
func withSSHD(w world) {
	w.Write("/usr/sbin/sshd", 0o755, "")
	w.Exec.Programs["sshd"] = func(context.Context, io.Reader, []string) (string, error) {
		if w.Exists(sshdDropIn) && strings.Contains(w.Read(sshdDropIn), "Prot") {
			return "Bad configuration option: Prot", steptest.ExitError(255)
		}
		return "", nil
	}
}

const sshdDropIn = "/etc/ssh/sshd_config.d/a.conf"

func sshdFiles(mode fs.FileMode, text string) step.Files {
	return step.Files{All: []step.File{{Path: "/etc/other", Mode: 0o644, Data: text}, {Path: sshdDropIn, Mode: mode, Data: text}}}
}

func TestAFileThatFailsAtTheNextBootIsRestored(t *testing.T) {
	for _, mode := range []fs.FileMode{0o644, 0o600} {
		w := steptest.New(t)
		withSSHD(w)
		execute(w, sshdFiles(mode, "Port 22"))
		before := w.Tree()
		err := sshdFiles(mode, "Prot 22").Do(t.Context(), w.Host)
		if err == nil || !strings.Contains(err.Error(), sshdDropIn) || strings.Contains(err.Error(), "Prot") != (mode == 0o644) {
			t.Errorf("mode %o: the error is %v", mode, err)
		}
		if after := w.Tree(); after != before {
			t.Errorf("mode %o: the files are\n%s\nwant\n%s", mode, after, before)
		}
	}
}

func TestAConfigurationThatFailedBeforeCanBeChanged(t *testing.T) {
	w := steptest.New(t)
	withSSHD(w)
	w.Write(sshdDropIn, 0o644, "Prot 22")
	converge(t, w, sshdFiles(0o644, "Prot 23"))
}

func TestAPrivateSourceIsNotShown(t *testing.T) {
	w := steptest.New(t)
	w.Write("/etc/public", 0o644, "sesame 1\n")
	w.Write("/etc/merged", step.PrivateMode, "sesame 1\n")
	execute(w, step.Object{Path: kube.SystemConfigMaps, Name: "a", YAML: "{kind: ConfigMap, metadata: {name: a}, data: {a: sesame 1}}"})
	for _, s := range []step.Step{
		step.Files{All: []step.File{{Path: "/etc/public", Mode: 0o644, Data: "sesame 2\n", Private: true}}},
		step.File{Path: "/etc/public", Mode: 0o700, Data: "sesame 2\n", Private: true},
		step.File{Path: "/etc/merged", Mode: 0o600, Data: "without the source\n"},
		step.Object{Path: kube.SystemConfigMaps, Name: "a", YAML: "{kind: ConfigMap, metadata: {name: a}, data: {a: sesame 2}}", Private: true},
	} {
		_, difference := step.Inspect(t.Context(), w.Host, s)
		if shown := fmt.Sprintf("%s %#v", difference, step.Reviewed(s)); strings.Contains(shown, "sesame") || difference == "" {
			t.Error(shown)
		}
	}
}

func TestTheDefaultModeOpensNoFile(t *testing.T) {
	w := steptest.New(t)
	w.Write("/etc/token", 0o644, "old")
	private := step.Files{All: []step.File{{Path: "/etc/token", Mode: 0o600, Data: "old", Private: true, DefaultMode: true}}}
	if warnings := execute(w, private); !strings.Contains(warnings, "only root will be able to read /etc/token") {
		t.Errorf("the warnings are %q", warnings)
	}
	for _, c := range []struct {
		isDefault bool
		want      fs.FileMode
	}{{true, 0o600}, {false, 0o644}} {
		converge(t, w, step.Files{All: []step.File{{Path: "/etc/token", Mode: 0o644, Data: "new", DefaultMode: c.isDefault}}})
		if has, err := w.Host.HasAttributes("/etc/token", c.want, ""); !has || err != nil {
			t.Errorf("the mode is not %o: %v", c.want, err)
		}
	}
}
