// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"io"
	"os/exec"
	"syscall"

	"github.com/muster-project/muster/e2e/internal/evidence"
)

const tags = "grpcnotrace,vm,clients,soak,peers"

// goTest holds further arguments for tests.
type goTest []string

// run runs a test, and writes its output to log. What the test keeps of its hosts goes below dir.
func (args goTest) run(ctx context.Context, t test, dir string, log io.Writer) error {
	cmd := exec.CommandContext(ctx, "go", "test", "-tags", tags, "-vet=off", "-count", "1", "-timeout", "3h", "-v", "-run", "^"+t.name+"$", "./"+t.pkg)
	cmd.Args = append(cmd.Args, args...)
	cmd.Env = append(cmd.Environ(), evidence.Variable+"="+dir)
	cmd.Stdout, cmd.Stderr = log, log
	// The go command does not pass a signal on to the test.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd.Run()
}
