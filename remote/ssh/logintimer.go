// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"
)

// agentFactor is how many times Options.Timeout an SSH agent may take to answer. By default that is the two minutes for
// which sshd waits (LoginGraceTime).
const agentFactor = 8

// loginTimer limits the time of a login, without that spent waiting for the SSH agent. An agent answers one request at a
// time, and with a key on a smart card it needs a large part of a second for each host.
type loginTimer struct {
	timeout time.Duration
	end     context.CancelFunc
	hint    *time.Timer // runs while the timer is paused

	mu     sync.Mutex
	timer  *time.Timer
	due    time.Time // if the agent takes no more time
	paused time.Time // since when a request to the agent is not answered; zero if none is
	late   bool      // the timer has expired
}

// newLoginTimer returns a context that ends when the timer expires. It calls slow if the agent has not answered
// a request for a third of timeout.
func newLoginTimer(ctx context.Context, timeout time.Duration, slow func()) (context.Context, *loginTimer) {
	limited, end := context.WithCancel(ctx)
	t := &loginTimer{timeout: timeout, end: end, due: time.Now().Add(timeout), hint: time.AfterFunc(timeout, slow)}
	t.hint.Stop()
	t.timer = time.AfterFunc(timeout, func() {
		t.mu.Lock()
		t.late = true
		t.mu.Unlock()
		end()
	})
	return limited, t
}

func (t *loginTimer) stop() {
	t.timer.Stop()
	t.hint.Stop()
	t.end()
}

// expired returns who has taken too long.
func (t *loginTimer) expired() (Reason, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.paused.IsZero() {
		return SlowAgent, fmt.Errorf("after %s: %w", agentFactor*t.timeout, context.DeadlineExceeded)
	}
	return Timeout, fmt.Errorf("after %s: %w", t.timeout, context.DeadlineExceeded)
}

func (t *loginTimer) pause() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.paused.IsZero() && !t.late {
		t.paused = time.Now()
		t.timer.Reset(agentFactor * t.timeout)
		t.hint.Reset(t.timeout / 3)
	}
}

func (t *loginTimer) resume() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.paused.IsZero() && !t.late {
		t.due, t.paused = t.due.Add(time.Since(t.paused)), time.Time{}
		t.timer.Reset(time.Until(t.due))
		t.hint.Stop()
	}
}

// excluding returns a connection to the agent that pauses the timer from each request until its answer.
func (t *loginTimer) excluding(agent io.ReadWriter) io.ReadWriter { return timedAgent{agent, t} }

// timedAgent must have no Close: with one, agent.NewClient reads all the time and not only after a request.
type timedAgent struct {
	agent io.ReadWriter
	timer *loginTimer
}

func (a timedAgent) Write(p []byte) (int, error) {
	a.timer.pause()
	n, err := a.agent.Write(p)
	if err != nil {
		a.timer.resume()
	}
	return n, err
}

func (a timedAgent) Read(p []byte) (int, error) {
	defer a.timer.resume()
	return a.agent.Read(p)
}
