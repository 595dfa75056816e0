// SPDX-License-Identifier: Apache-2.0

// Package local implements the interfaces of package host on the machine that this
// program runs on: systemd over its private socket, programs, and the API server
// over HTTPS.
package local

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// Path is where programs of the host are found.
const Path = "/opt/muster/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// Exec runs programs of the host.
type Exec struct{}

// ExitError reports that a program ran and did not exit with 0.
type ExitError struct {
	Argv   []string
	Code   int    // -1 if a signal killed it
	Stderr string // its last 2 KiB
}

func (e *ExitError) Error() string {
	return fmt.Sprintf("%s: exit %d: %s", strings.Join(e.Argv, " "), e.Code, strings.TrimSpace(e.Stderr))
}

// ExitCode returns the program's exit code.
func (e *ExitError) ExitCode() int { return e.Code }

// Run runs argv with the C locale and returns its standard output. When ctx ends, it kills
// the program's process group.
func (Exec) Run(ctx context.Context, stdin io.Reader, argv ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "LC_ALL=C", "PATH="+Path)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 5 * time.Second
	cmd.Stdin = stdin
	var stdout bytes.Buffer
	stderr := tail{limit: 2 << 10}
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return stdout.Bytes(), &ExitError{argv, exit.ExitCode(), string(stderr.data)}
	}
	if errors.Is(err, exec.ErrNotFound) { // callers test for the same error as with a path
		return nil, fmt.Errorf("run %s: %w (%w)", argv[0], fs.ErrNotExist, exec.ErrNotFound)
	}
	if err != nil {
		return nil, fmt.Errorf("run %s: %w", argv[0], err)
	}
	return stdout.Bytes(), nil
}

// tail keeps the last limit bytes that are written to it.
type tail struct {
	data  []byte
	limit int
}

func (t *tail) Write(p []byte) (int, error) {
	t.data = append(t.data, p...)
	if over := len(t.data) - t.limit; over > 0 {
		t.data = t.data[over:]
	}
	return len(p), nil
}
