// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"os"
	"testing"
)

// TempDir returns a directory for Options.Dir that is deleted when the test ends. It is in memory if the
// machine has /dev/shm.
func TempDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "fakefleet-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) }) // a reboot empties it at the latest
	return dir
}
