// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
)

// orphanTimeout is how long a session may continue its work after it has lost its
// operator. Steps end with their context, but one that waits for a broken disk cannot, and
// must not keep the next operator from working on the host.
const orphanTimeout = 10 * time.Second

// Serve answers the calls of a session until it ends, and returns when their work has
// ended too. After an error work is still running, and the process must exit to end it:
// steps may be interrupted at any point.
func (a *Agent) Serve(ctx context.Context, s *protocol.Session) error {
	return a.serve(ctx, s, orphanTimeout)
}

func (a *Agent) serve(ctx context.Context, s *protocol.Session, timeout time.Duration) error {
	var h protocol.Handler = a
	if a.Wrap != nil {
		h = a.Wrap(a)
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		s.Serve(ctx, h)
	}()
	select {
	case <-s.Done():
	case <-served:
	}
	left := a.leave()
	a.handovers.Lock()
	a.handovers.Unlock() //nolint:staticcheck // it only waits for those that run
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-served:
		return errors.Join(left, a.Close())
	case <-timer.C:
		return fmt.Errorf("the connection to the operator has ended, and a step did not end within %s: it is interrupted", timeout)
	}
}

// leave marks the lock as one that will soon be released, for sessions that wait for it.
func (a *Agent) leave() error {
	if !a.held.mu.TryLock() {
		return nil // this session still waits for the lock
	}
	defer a.held.mu.Unlock()
	if a.held.lock == nil {
		return nil
	}
	return a.held.lock.write(a.held.lock.text + ending)
}

// Close ends the session's test pod and releases its lock.
func (a *Agent) Close() error {
	err := a.try.end(context.Background())
	a.held.mu.Lock()
	defer a.held.mu.Unlock()
	if a.held.lock == nil {
		return err
	}
	err = errors.Join(err, a.held.lock.Release())
	a.held.lock = nil
	return err
}
