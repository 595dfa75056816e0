// SPDX-License-Identifier: Apache-2.0

package supervisor

import (
	"errors"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/protocol"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// outbox sends messages to a worker in order, without blocking its callers.
type outbox struct {
	conn  *protocol.Conn
	ready atomic.Int64 // number of KindReady messages from the worker

	mu      sync.Mutex
	queue   []outgoing
	sending bool
	closed  bool
}

type outgoing struct {
	kind    protocol.Kind
	message []byte
	fds     []int
}

func newOutbox(c *protocol.Conn) *outbox { return &outbox{conn: c} }

// send queues a message with open files, which it closes.
func (o *outbox) send(k protocol.Kind, m wire.Message, fds ...int) {
	out := outgoing{kind: k, fds: fds}
	if m != nil {
		out.message = wire.Marshal(m)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		closeAll(fds)
		return
	}
	o.queue = append(o.queue, out)
	if !o.sending {
		o.sending = true
		go o.run()
	}
}

// sendDone sends the result of an act.
func (o *outbox) sendDone(call uint64, pid uint32, err error) {
	o.send(protocol.KindDone, &protocol.Done{Call: call, PID: pid, Errno: errorNumber(err)})
}

// errorNumber returns the errno of an error, 0 for nil.
func errorNumber(err error) uint32 {
	var errno unix.Errno
	if err != nil && !errors.As(err, &errno) {
		errno = unix.EIO
	}
	return uint32(errno)
}

func (o *outbox) run() {
	for {
		o.mu.Lock()
		queue := o.queue
		o.queue = nil
		if len(queue) == 0 {
			o.sending = false
			o.mu.Unlock()
			return
		}
		o.mu.Unlock()
		for _, m := range queue {
			// After an error the worker has ended, and the next one gets
			// everything again.
			o.conn.SendEncoded(m.kind, m.message, m.fds...) //nolint:errcheck // see above
			closeAll(m.fds)
		}
	}
}

func (o *outbox) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
}
