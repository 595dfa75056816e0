// SPDX-License-Identifier: Apache-2.0

package supervisor

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/ttrpc"
)

// events sends events to containerd, one after the other and in order. They are
// queued while containerd does not run: no container is created or removed then,
// so the queue is limited by the number of processes.
type events struct {
	address string // containerd's ttrpc socket
	log     *slog.Logger
	mu      sync.Mutex
	queue   [][]byte      // api.ForwardRequest each
	more    chan struct{} // has an element if queue may not be empty
	empty   chan struct{} // closed and replaced when queue becomes empty
	turn    sync.Mutex    // held while an event is being sent
}

const (
	forwardTimeout = 5 * time.Second // as in containerd's own shims (pkg/shim/publisher.go)
	dialTimeout    = time.Second
	firstPause     = 50 * time.Millisecond
	longestPause   = 2 * time.Second
)

func newEvents(address string, log *slog.Logger) *events {
	e := &events{address: address, log: log, more: make(chan struct{}, 1), empty: make(chan struct{})}
	go e.run()
	return e
}

func (e *events) add(requests ...[]byte) {
	if len(requests) == 0 {
		return
	}
	e.mu.Lock()
	e.queue = append(e.queue, requests...)
	e.mu.Unlock()
	select {
	case e.more <- struct{}{}:
	default:
	}
}

// len returns the number of queued events.
func (e *events) len() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.queue)
}

// flush waits until every event was sent, up to the limit.
func (e *events) flush(limit time.Duration) {
	end := time.After(limit)
	for {
		e.mu.Lock()
		n, empty := len(e.queue), e.empty
		e.mu.Unlock()
		if n == 0 {
			return
		}
		select {
		case <-empty:
		case <-end:
			e.log.Warn("events were not sent to containerd", "events", n)
			return
		}
	}
}

// suspend stops after the current event, and returns the others.
func (e *events) suspend() [][]byte {
	e.turn.Lock()
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.queue
}

// resume continues after suspend.
func (e *events) resume() { e.turn.Unlock() }

func (e *events) run() {
	var client *ttrpc.Client
	pause := firstPause
	for {
		next := e.next()
		if next == nil {
			<-e.more
			continue
		}
		e.turn.Lock()
		var err error
		if client, err = e.forward(client, next); err == nil {
			e.mu.Lock()
			e.queue = e.queue[1:]
			e.mu.Unlock()
		}
		e.turn.Unlock()
		if err != nil {
			<-time.After(pause)
			pause = min(2*pause, longestPause)
			continue
		}
		pause = firstPause
	}
}

// next returns the first queued event, nil if there is none.
func (e *events) next() []byte {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.queue) > 0 {
		return e.queue[0]
	}
	e.queue = nil
	close(e.empty)
	e.empty = make(chan struct{})
	return nil
}

// forward sends an event over client, or over a new connection if client is nil.
// An error means that it must be sent again.
func (e *events) forward(client *ttrpc.Client, event []byte) (*ttrpc.Client, error) {
	if client == nil {
		var err error
		if client, err = ttrpc.Dial(e.address, dialTimeout); err != nil {
			return nil, err
		}
	}
	request := api.Request{Service: "containerd.services.events.ttrpc.v1.Events", Method: "Forward", Payload: event, Timeout: int64(forwardTimeout)}
	err := client.Call(&request, &api.Empty{}, forwardTimeout)
	var refused *api.Status
	if errors.As(err, &refused) {
		// containerd received it: sending it again would not change the response.
		e.log.Error("containerd refused an event", "error", err)
		return client, nil
	}
	if err != nil {
		client.Close() //nolint:errcheck // broken already
		return nil, err
	}
	return client, nil
}
