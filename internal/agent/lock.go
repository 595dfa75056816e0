// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/workerpool"

	"github.com/muster-project/muster/internal/agent/protocol"
)

const lockPath = workerpool.LockPath

// Lock keeps a second operator from changing the host. It is a flock, which the kernel
// releases when this process ends, so no lock is left over.
type Lock struct {
	file *os.File
	text string
}

// lockState is the lock of a session.
type lockState struct {
	mu   sync.Mutex
	lock *Lock
}

// Timeouts for a lock that another session holds. An agent that has lost its operator
// needs time to end the current step. The agent of the same operator's earlier run may
// not have noticed yet that the connection is lost. Other operators may be about to end.
const (
	endingTimeout = orphanTimeout + 50*time.Second
	ownTimeout    = 3*time.Minute + 30*time.Second // silenceTimeout of the protocol, and a ping
	othersTimeout = 5 * time.Second
	// reportAfter is the wait after which the operator is notified.
	reportAfter = time.Second
)

// ending marks the lock of an agent that has lost its operator.
const ending = ", which is ending"

func (a *Agent) takeLock(ctx context.Context, operator string, w *protocol.Writer) error {
	a.held.mu.Lock()
	defer a.held.mu.Unlock()
	if a.held.lock != nil {
		return w.Value(protocol.Ack{})
	}
	lock, err := a.waitForLock(ctx, operator, w)
	if err != nil {
		return err
	}
	a.held.lock = lock
	if exe, err := os.Executable(); err != nil || !exists(exe) {
		return errors.Join(err, errors.New("this host was reset in the meantime: run the same command again"))
	}
	// The former holder may have written to the journal since this session began.
	if err := a.Journal.reload(); err != nil {
		return err
	}
	return w.Value(protocol.Ack{})
}

func (a *Agent) waitForLock(ctx context.Context, operator string, w *protocol.Writer) (lock *Lock, err error) {
	start := time.Now()
	reported := ""
	err = poll.Until(ctx, func(context.Context) (done bool, err error) {
		lock, err = acquire(a.Host.Path(lockPath), operator, a.Host.Now())
		var held *HeldError
		if !errors.As(err, &held) {
			return true, err
		}
		if held.own(workerpool.Program) && operator != workerpool.Program {
			_ = os.WriteFile(a.Host.Path(workerpool.YieldPath), []byte(operator), 0o600) // without it, the wait is only longer
		}
		waited := time.Since(start)
		if waited >= min(held.timeout(operator), a.lockTimeout()) {
			return false, err
		}
		if text := held.waiting(operator); waited >= reportAfter && text != reported {
			reported = text
			return false, w.Event(step.Event{Text: text, State: step.Waiting, Took: waited})
		}
		return false, nil
	})
	return lock, err
}

// lockTimeout returns the longest wait for a lock.
func (a *Agent) lockTimeout() time.Duration {
	if a.LockTimeout > 0 {
		return a.LockTimeout
	}
	return ownTimeout
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// HeldError reports that another operator has the host's lock.
type HeldError struct{ Holder string }

func (e *HeldError) Error() string {
	return fmt.Sprintf("locked by %s: wait for it to end (it notices a lost connection within minutes), or end that process on the host", e.Holder)
}

func (e *HeldError) ends() bool { return strings.HasSuffix(e.Holder, ending) }

func (e *HeldError) own(operator string) bool { return strings.HasPrefix(e.Holder, operator+" since ") }

func (e *HeldError) timeout(operator string) time.Duration {
	switch {
	case e.ends():
		return endingTimeout
	case e.own(operator), e.own(workerpool.Program), e.own(undoHolder):
		return ownTimeout
	}
	return othersTimeout
}

func (e *HeldError) waiting(operator string) string {
	who := e.Holder
	if e.own(operator) {
		who = "your earlier muster"
	}
	if e.ends() {
		return fmt.Sprintf("%s has left this host in the middle of a step: waiting for the step to end", strings.TrimSuffix(who, ending))
	}
	return fmt.Sprintf("%s is changing this host: waiting for it to end", who)
}

// acquire takes the lock, or returns a HeldError with its holder.
func acquire(path, operator string, now time.Time) (*Lock, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		holder, _ := os.ReadFile(path)
		return nil, errors.Join(&HeldError{strings.TrimSpace(string(holder))}, f.Close())
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if !current(f, path) { // a reset removed the file in the meantime
		return nil, errors.Join(&HeldError{"a reset that is just ending"}, f.Close())
	}
	l := &Lock{f, fmt.Sprintf("%s since %s (muster-node, pid %d)", operator, now.UTC().Format(time.RFC3339), os.Getpid())}
	if err := l.write(l.text); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return l, nil
}

// current reports whether path still names the open file f.
func current(f *os.File, path string) bool {
	mine, err := f.Stat()
	if err != nil {
		return false
	}
	named, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist) && os.SameFile(mine, named)
}

func (l *Lock) write(text string) error {
	text += "\n"
	_, err := l.file.WriteAt([]byte(text), 0)
	return errors.Join(err, l.file.Truncate(int64(len(text))))
}

// Release releases the lock. It does not remove the file: two sessions could then lock
// two files of the same name.
func (l *Lock) Release() error { return l.file.Close() }
