// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/steptest"
)

// dumpConfig answers as `containerd config dump` 2.4 does, if a drop-in with the name broken.toml is invalid.
func dumpConfig(_ context.Context, stdin io.Reader, _ []string) (string, error) {
	config, err := io.ReadAll(stdin)
	if strings.Contains(string(config), "broken.toml") {
		return `time="2026-12-29T11:44:58Z" level=error msg="Failure unmarshaling TOML" column=8 file=/etc/containerd/conf.d/broken.toml row=2
containerd: failed to unmarshal TOML at row 2 column 8
`, steptest.ExitError(1)
	}
	return `[plugins]
'io.containerd.cri.v1.runtime'.containerd = {default_runtime_name = 'runc', runtimes.runc = {}}
'io.containerd.cri.v1.images'.snapshotter = 'overlayfs'
'io.containerd.snapshotter.v1.overlayfs' = {}
`, err
}

func TestDropInOfAnotherProgramIsChecked(t *testing.T) {
	w := steptest.New(t)
	w.Exec.Programs["sh"] = dumpConfig
	s := hoststep.ContainerdAccepted{Program: "/containerd", Config: `imports = ["/etc/containerd/conf.d/*.toml"]`}
	execute(w, s)

	w.Write("/etc/containerd/conf.d/nvidia.toml", 0o644, "version = 3")
	before := w.Tree()
	done(t, w, s, true)
	if after := w.Tree(); after != before {
		t.Errorf("the check has changed the host:\n%s", after)
	}

	w.Write("/etc/containerd/conf.d/broken.toml", 0o644, "version = 3\n[broken")
	done(t, w, s, false)
	const want = "/etc/containerd/conf.d/broken.toml: failed to unmarshal TOML at row 2"
	if err := s.Do(t.Context(), w.Host); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
