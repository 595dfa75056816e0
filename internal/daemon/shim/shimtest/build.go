// SPDX-License-Identifier: Apache-2.0

package shimtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Programs are those that tests of whole shims run. They are separate programs,
// not the test's own under other names: a shim executes itself again, and a test
// that did so by mistake would never end.
type Programs struct{ Shim, Runtime string }

// Build builds the programs into dir.
func Build(dir string) (Programs, error) {
	p := Programs{Shim: filepath.Join(dir, "containerd-shim-muster-v2"), Runtime: filepath.Join(dir, "fake-runc")}
	const module = "github.com/muster-project/muster/"
	for path, pkg := range map[string]string{p.Shim: "cmd/containerd-shim-muster-v2", p.Runtime: "internal/daemon/shim/shimtest/fake-runc"} {
		cmd := exec.Command("go", "build", raceFlag, "-o", path, module+pkg)
		cmd.Env = append(os.Environ(), cgo)
		cmd.Stderr = os.Stderr
		if err := cmd.Run(); err != nil {
			return p, err
		}
	}
	return p, nil
}

// Main builds the programs, runs the tests and returns their exit code.
func Main(m *testing.M, programs *Programs) int {
	dir, err := os.MkdirTemp("", "shimtest")
	if err == nil {
		defer os.RemoveAll(dir)
		*programs, err = Build(dir)
	}
	if err != nil {
		println("build the programs:", err.Error())
		return 1
	}
	return m.Run()
}
