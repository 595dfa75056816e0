// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

var errPresent = errors.New("muster-proxier runs on this host, or is being cleaned up; end it first and wait until its process is gone")

// present marks this program as running, until the file is closed. It locks the
// state directory, which is the host's even in a container.
func present(stateDir string) (*os.File, error) {
	if err := os.MkdirAll(stateDir, 0o755); err != nil {
		return nil, fmt.Errorf("create the state directory: %w", err)
	}
	return lockPresence(stateDir, unix.LOCK_SH)
}

// absent returns an error while muster-proxier runs, because it would restore
// everything that is removed. Until the file is closed, which may be nil, it
// cannot start.
func absent(stateDir string) (*os.File, error) {
	if _, err := os.Stat(stateDir); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return lockPresence(stateDir, unix.LOCK_EX)
}

func lockPresence(stateDir string, how int) (*os.File, error) {
	f, err := os.Open(stateDir)
	if err != nil {
		return nil, fmt.Errorf("open the state directory: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB); err != nil {
		f.Close() //nolint:errcheck // it is only read
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, errPresent
		}
		return nil, fmt.Errorf("lock the state directory %s: %w", stateDir, err)
	}
	return f, nil
}
