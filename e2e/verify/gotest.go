// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
)

const tags = "vm,clients,soak,peers"

// test is a test function.
type test struct{ pkg, name string }

// list returns the selected ones of the tests that need machines.
func list(ctx context.Context, selected *regexp.Regexp) ([]test, error) {
	var all []test
	for _, suite := range []test{{"./e2e/kernel", "^Test"}, {"./e2e/scenarios", "^Test"}, {"./lab", "^TestVM"}, {"./e2e/vagrant", "^Test"}} {
		out, err := output(ctx, "go", "test", "-tags", tags, "-list", suite.name, suite.pkg)
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(out) {
			if name := strings.TrimSpace(line); strings.HasPrefix(name, "Test") && selected.MatchString(name) {
				all = append(all, test{suite.pkg, name})
			}
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no test matches %q", selected)
	}
	return all, nil
}

// goTest runs a test, and writes its output to log.
func goTest(ctx context.Context, t test, log io.Writer) error {
	cmd := exec.CommandContext(ctx, "go", "test", "-tags", tags, "-count", "1", "-timeout", "3h", "-v", "-run", "^"+t.name+"$", t.pkg)
	cmd.Stdout, cmd.Stderr = log, log
	// The go command does not pass a signal on to the test.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd.Run()
}

// describeTree returns the commit, followed by a checksum of the changes if the work tree has any.
func describeTree(ctx context.Context) (string, error) {
	commit, err := output(ctx, "git", "rev-parse", "--short", "HEAD")
	if err != nil {
		return "", err
	}
	commit = strings.TrimSpace(commit)
	changes, err := output(ctx, "sh", "-c", "git diff HEAD && git ls-files --others --exclude-standard | git hash-object --stdin-paths")
	if changes != "" {
		commit += fmt.Sprintf("-changed-%.4x", sha256.Sum256([]byte(changes)))
	}
	return commit, err
}

func output(ctx context.Context, argv ...string) (string, error) {
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = &out, os.Stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, &out)
	}
	return out.String(), nil
}
