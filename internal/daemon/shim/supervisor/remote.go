// SPDX-License-Identifier: Apache-2.0

package supervisor

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/protocol"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// WorkerSocket is the worker's descriptor of the socket to its supervisor.
const WorkerSocket = 3

const (
	pingEvery = time.Second
	// A worker that leaves this many pings unanswered is killed. By default containerd
	// gives up pods whose shim does not answer within 5 s after it has started
	// (io.containerd.timeout.shim.load). If the machine is only slow, the next worker
	// has twice the time. That is halved again after promptPings answers in a row.
	promptPings = 300
	leastPings  = 2
	mostPings   = 30
	// steady is how long a worker must have run for the next one to start without
	// a delay.
	steady       = time.Second
	longestDelay = 5 * time.Second
)

// ownProgram is the program of this process, even if its file has been replaced
// or removed.
const ownProgram = "/proc/self/exe"

// Remote is a worker in a process of its own. When that process ends, another one
// continues its work.
type Remote struct {
	supervisor *Supervisor
	args       []string
	started    atomic.Int64
	serving    sync.Mutex // held while there is a worker
	pings      int        // maximum of unanswered pings

	mu     sync.Mutex
	out    *outbox       // to the last worker
	child  *child        // the last worker
	paused chan struct{} // closed by Continue; nil unless paused
}

// NewRemote returns a worker that runs this program with other arguments. It gets
// a socket to the supervisor as file WorkerSocket, and ends with it. before is
// the number of earlier workers.
func NewRemote(s *Supervisor, args []string, before int64) *Remote {
	r := &Remote{supervisor: s, args: args, pings: leastPings}
	r.started.Store(before)
	return r
}

// Started returns how many workers were started.
func (r *Remote) Started() int64 { return r.started.Load() }

// Run keeps a worker running. It returns only if none can be started.
func (r *Remote) Run() error {
	delay, before := time.Duration(0), r.started.Load()
	for {
		r.serving.Lock()
		if paused := r.pause(); paused != nil {
			r.serving.Unlock()
			<-paused
			continue
		}
		begun := time.Now()
		err := r.serve()
		r.serving.Unlock()
		log := r.supervisor.config.Log
		if r.started.Load() == before {
			return fmt.Errorf("start a worker: %w", err)
		}
		log.Warn("the worker has ended; starting another one", "after", time.Since(begun), "error", err)
		delay = min(2*delay+50*time.Millisecond, longestDelay)
		if time.Since(begun) > steady || r.hasWorked() {
			delay = 0
		}
		<-time.After(delay)
	}
}

func (r *Remote) pause() chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.paused
}

// Pause ends the worker and starts no other until Continue.
func (r *Remote) Pause() {
	r.mu.Lock()
	r.paused = make(chan struct{})
	child := r.child
	r.mu.Unlock()
	r.supervisor.processes.kill(child)
	r.serving.Lock()
	defer r.serving.Unlock()
}

// Continue starts a worker again.
func (r *Remote) Continue() {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.paused)
	r.paused = nil
}

// hasWorked reports whether the last worker became ready.
func (r *Remote) hasWorked() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.out != nil && r.out.ready.Load() > 0
}

// serve runs one worker until it ends.
func (r *Remote) serve() error {
	r.mu.Lock()
	r.out = nil
	r.mu.Unlock()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	theirs := pair[0]
	conn, err := protocol.NewConn(os.NewFile(uintptr(pair[1]), "worker"))
	if err != nil {
		closeAll([]int{theirs})
		return err
	}
	defer conn.Close() //nolint:errcheck // the worker has ended
	child, err := r.supervisor.processes.start(ownProgram, r.args, "/", os.Environ(), []int{0, 2, 2, theirs})
	closeAll([]int{theirs})
	if err != nil {
		return err
	}
	r.started.Add(1)
	r.mu.Lock()
	r.child = child
	paused := r.paused != nil
	r.mu.Unlock()
	if paused {
		r.supervisor.processes.kill(child)
	}
	out := r.takeOver(conn)
	stop := make(chan struct{})
	go r.watch(out, child, stop)
	err = r.receive(conn, out)
	close(stop)
	out.close()
	r.supervisor.processes.kill(child) // it cannot be used any more
	<-child.done
	return err
}

// takeOver sends the whole state to a new worker, and then each change.
func (r *Remote) takeOver(conn *protocol.Conn) *outbox {
	s := r.supervisor
	s.mu.Lock()
	defer s.mu.Unlock()
	out := newOutbox(conn)
	for name, data := range s.records {
		out.send(protocol.KindRecord, &protocol.Record{Name: name, Data: data})
	}
	for name, fd := range s.held {
		if fds := duplicate([]int{fd}); len(fds) > 0 {
			out.send(protocol.KindHeld, &protocol.Held{Name: name}, fds...)
		}
	}
	out.send(protocol.KindBegin, nil)
	for id, c := range s.calls {
		out.send(protocol.KindCall, &protocol.Call{ID: id, Request: c.request, Again: c.delivered})
		c.delivered = true
	}
	// The previous worker may not have read which clients disconnected.
	if gone := s.abandoned(); len(gone) > 0 {
		out.send(protocol.KindHangup, &protocol.Hangup{Calls: gone})
	}
	for i := range s.exits { // after the calls: a start precedes the end of its process
		out.send(protocol.KindExit, &s.exits[i])
	}
	r.mu.Lock()
	r.out = out
	r.mu.Unlock()
	return out
}

// receive executes the worker's requests until it ends.
func (r *Remote) receive(conn *protocol.Conn, out *outbox) error {
	for {
		kind, data, fds, err := conn.Receive()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = r.handle(out, kind, data, fds)
		}
		if err != nil {
			return err
		}
	}
}

func (r *Remote) handle(out *outbox, kind protocol.Kind, data []byte, fds []int) error {
	switch kind {
	case protocol.KindReady:
		out.ready.Add(1)
	case protocol.KindCommit:
		return protocol.Decode(data, func(m protocol.Commit) { r.supervisor.commit(m, fds) })
	case protocol.KindSignal:
		return protocol.Decode(data, func(m protocol.Signal) {
			go func() { out.sendDone(m.Call, m.PID, r.supervisor.Signal(m)) }()
		})
	case protocol.KindExecFifo:
		return protocol.Decode(data, func(m protocol.ExecFifo) {
			go func() { out.sendDone(m.Call, m.PID, r.supervisor.ReleaseExecFifo(m)) }()
		})
	case protocol.KindCommand:
		return protocol.Decode(data, func(m protocol.Command) {
			go func() {
				result, held := r.supervisor.runOnce(m, fds)
				out.send(protocol.KindResult, &result, held...)
			}()
		})
	default:
		return fmt.Errorf("the worker sent a message of kind %d", kind)
	}
	return nil
}

// watch kills a worker that does not answer. It counts pings instead of time,
// because time also passes when the whole machine is stopped.
func (r *Remote) watch(out *outbox, c *child, stop chan struct{}) {
	tick := time.NewTicker(pingEvery)
	defer tick.Stop()
	prompt := 0
	for heard, unanswered := out.ready.Load(), 0; ; unanswered++ {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		if now := out.ready.Load(); now != heard {
			heard, unanswered = now, 0
			prompt++
		} else {
			prompt = 0
		}
		if prompt == promptPings {
			r.pings, prompt = max(r.pings/2, leastPings), 0
		}
		if unanswered >= r.pings {
			r.pings = min(2*r.pings, mostPings)
			r.supervisor.config.Log.Error("killing the worker, which does not answer", "pings", unanswered)
			r.supervisor.processes.kill(c)
			return
		}
		out.send(protocol.KindPing, nil)
	}
}

func (r *Remote) send(k protocol.Kind, m wire.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.out != nil {
		r.out.send(k, m)
	}
}

// Call sends a call to the worker.
func (r *Remote) Call(m protocol.Call) { r.send(protocol.KindCall, &m) }

// Hangup reports disconnected clients to the worker.
func (r *Remote) Hangup(m protocol.Hangup) { r.send(protocol.KindHangup, &m) }

// Exited reports the end of a process to the worker.
func (r *Remote) Exited(m protocol.Exit) { r.send(protocol.KindExit, &m) }
