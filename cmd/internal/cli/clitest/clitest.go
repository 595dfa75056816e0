// SPDX-License-Identifier: Apache-2.0

// Package clitest has what the tests of several commands share.
package clitest

import (
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/phases/preflight"
)

// Findings returns what preflight has found on three hosts.
func Findings() []preflight.Finding {
	return []preflight.Finding{
		{Host: "cp-1", Check: "cpus", Severity: preflight.Warning, Measured: "1 CPU", Wanted: "2 CPUs on control-plane hosts", Remedy: "give the host another one"},
		{Host: "w-1", Check: "kernel-features", Severity: preflight.Error, Measured: "missing overlay, bridge-nf", Wanted: "overlay, bridge-nf, seccomp, conntrack",
			Remedy: "install a kernel that has them, such as the distribution's standard one"},
		{Host: "w-1", Check: "swap", Severity: preflight.Error, Measured: "512 MiB of swap", Wanted: "no swap", Remedy: "swapoff -a, and remove it from /etc/fstab"},
		{Host: "w-2", Check: "kernel-features", Severity: preflight.Error, Measured: "missing seccomp", Wanted: "overlay, bridge-nf, seccomp, conntrack",
			Remedy: "install a kernel that has them, such as the distribution's standard one"},
		{Host: "w-2", Check: "swap", Severity: preflight.Error, Measured: "512 MiB of swap", Wanted: "no swap", Remedy: "swapoff -a, and remove it from /etc/fstab"},
	}
}

// Fits demands lines that a terminal of the usual width shows whole.
func Fits(t *testing.T, text string) {
	t.Helper()
	for line := range strings.Lines(text) {
		if line = strings.TrimSuffix(line, "\n"); len(line) > prose.Width || strings.HasSuffix(line, " ") {
			t.Errorf("longer than %d columns, or padded: %q", prose.Width, line)
		}
	}
}
