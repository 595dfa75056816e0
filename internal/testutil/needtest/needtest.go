// SPDX-License-Identifier: Apache-2.0

// Package needtest skips tests that need more than Go. CI provides all of it, and fails if one is skipped.
package needtest

import (
	"os/exec"
	"testing"

	"github.com/muster-project/muster/internal/system/computer"
)

// Program returns the path of a program, or skips the test.
func Program(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Skip("needs", name)
	}
	return path
}

// IsRoot reports whether the tests run as root with all privileges, which that of a container usually lacks.
func IsRoot() bool { return computer.CheckPrivileges() == nil }

// Root skips the test unless IsRoot.
func Root(t testing.TB) {
	t.Helper()
	if !IsRoot() {
		t.Skip("needs root with CAP_SYS_ADMIN")
	}
}
