// SPDX-License-Identifier: Apache-2.0

// Package filelock lets processes take turns.
package filelock

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/muster-project/muster/internal/poll"
)

// retryInterval is the pause between attempts, as a context cannot end a blocking flock.
const retryInterval = 200 * time.Millisecond

// Lock locks a file, which it creates if necessary. It calls waiting once if another holder has the lock.
func Lock(ctx context.Context, path string, waiting func()) (unlock func(), err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	for first := true; ; first = false {
		err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			// Closing the file unlocks it.
			return func() { file.Close() }, nil
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			file.Close()
			return nil, fmt.Errorf("lock %s: %w", file.Name(), err)
		}
		if first {
			waiting()
		}
		if !poll.Sleep(ctx, retryInterval) {
			file.Close()
			return nil, fmt.Errorf("wait for the lock %s: %w", file.Name(), context.Cause(ctx))
		}
	}
}
