// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
)

// Acquire takes the lock file once, without waiting.
func Acquire(path, operator string, now time.Time) (*Lock, error) {
	return acquire(path, operator, now)
}

// ServeFor is Serve with another limit for work that does not end.
func (a *Agent) ServeFor(ctx context.Context, s *protocol.Session, timeout time.Duration) error {
	return a.serve(ctx, s, timeout)
}

// ReplayFrom undoes the journal down to an entry, as a reset that is cut there.
func (a *Agent) ReplayFrom(ctx context.Context, first int) error {
	entries, err := ReadJournal(a.Host)
	if err != nil {
		return err
	}
	return a.replay(ctx, entries[first:])
}

// PodNetworks reads flannel's subnet file.
var PodNetworks = podNetworks

// SendProbes and CaptureProbes use the network namespace of their thread.
var SendProbes, CaptureProbes = sendProbes, captureProbes

// SharedTypes are the file systems on which a reset deletes no data.
var SharedTypes = sharedTypes

// SetTrial answers protocol.OpTrial.
func (a *Agent) SetTrial(ctx context.Context, t *protocol.Trial) error { return a.setTrial(ctx, t) }

// Decide answers protocol.OpDecide.
func (a *Agent) Decide(ctx context.Context) (protocol.Trial, error) { return a.decide(ctx) }
