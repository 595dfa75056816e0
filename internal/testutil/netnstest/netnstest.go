// SPDX-License-Identifier: Apache-2.0

// Package netnstest runs tests in a network namespace of their own.
package netnstest

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/testutil/needtest"
)

// Run runs f in a network namespace of its own, which ends with f's thread: the
// machine's network is neither read nor changed. f must not end the test.
func Run(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	needtest.Root(t)
	done := make(chan error, 1)
	go func() {
		defer close(done)
		runtime.LockOSThread() // and never unlocked: the thread is not used again
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			done <- err
			return
		}
		f(t)
	}()
	if err := <-done; err != nil {
		t.Fatalf("create a network namespace as root: %v", err)
	}
}
