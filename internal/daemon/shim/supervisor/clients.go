// SPDX-License-Identifier: Apache-2.0

package supervisor

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/protocol"
	"github.com/muster-project/muster/internal/daemon/shim/ttrpc"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// client is one connection of containerd. There is one for each container, and
// containerd takes its end for the end of the container.
type client struct {
	conn    *net.UnixConn
	in      ttrpc.Buffer
	reading chan struct{} // closed when reading has ended

	mu      sync.Mutex
	out     []byte // not written yet
	writing bool
	writes  sync.WaitGroup // done when no write is in progress
}

// longestPath is the maximum length of a socket's path (sun_path, unix(7),
// without the final NUL).
const longestPath = 107

// Listen creates a socket that only this user can connect to, and its directory.
// It replaces a socket without a listener; the error is EADDRINUSE if a process
// listens on it.
func Listen(path string) (*net.UnixListener, error) {
	if len(path) > longestPath {
		return nil, fmt.Errorf("%s: the path of a socket has at most %d bytes", path, longestPath)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	old := unix.Umask(0o177)
	defer unix.Umask(old)
	address := &net.UnixAddr{Name: path, Net: "unix"}
	l, err := net.ListenUnix("unix", address)
	if !errors.Is(err, unix.EADDRINUSE) {
		return l, err
	}
	if conn, dialErr := net.DialTimeout("unix", path, 100*time.Millisecond); dialErr == nil {
		return nil, errors.Join(err, conn.Close())
	}
	if err := os.Remove(path); err != nil {
		return nil, err
	}
	return net.ListenUnix("unix", address)
}

// Serve accepts connections until the listener is closed or its deadline has
// passed.
func (s *Supervisor) Serve(l *net.UnixListener) error {
	for {
		conn, err := l.AcceptUnix()
		if errors.Is(err, net.ErrClosed) || errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("accept a connection: %w", err)
		}
		if err := sameUser(conn); err != nil {
			s.config.Log.Error("refuse a connection", "error", err)
			conn.Close() //nolint:errcheck // nothing was written
			continue
		}
		s.add(&client{conn: conn})
	}
}

// sameUser refuses other users. The socket's mode does so too, but it could be
// changed.
func sameUser(conn *net.UnixConn) error {
	peer, err := ttrpc.PeerOf(conn)
	if err != nil {
		return err
	}
	if int(peer.Uid) != os.Geteuid() {
		return fmt.Errorf("process %d belongs to user %d", peer.Pid, peer.Uid)
	}
	return nil
}

// add reads and answers the requests of a connection.
func (s *Supervisor) add(c *client) {
	c.reading = make(chan struct{})
	s.mu.Lock()
	s.clients[c] = struct{}{}
	s.mu.Unlock()
	go s.read(c)
}

func (s *Supervisor) read(c *client) {
	defer close(c.reading)
	for {
		frame, err := c.in.Next(c.conn)
		switch {
		case errors.Is(err, ttrpc.ErrTooLong):
			c.answer(frame.Stream, wire.Marshal(&api.Response{Status: api.Status{Code: api.InvalidArgument, Message: err.Error()}}))
		case errors.Is(err, os.ErrDeadlineExceeded):
			return // suspended
		case err != nil:
			s.hangup(c)
			return
		case frame.Type == ttrpc.RequestFrame:
			s.receive(c, frame)
		}
	}
}

func (s *Supervisor) receive(c *client, f ttrpc.Frame) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastCall++
	s.calls[s.lastCall] = &call{client: c, stream: f.Stream, request: f.Payload, delivered: s.worker != nil}
	if s.worker != nil {
		s.worker.Call(protocol.Call{ID: s.lastCall, Request: f.Payload})
	}
}

// hangup ends a connection. The worker drops calls that only wait; other calls
// are completed, and their responses dropped.
func (s *Supervisor) hangup(c *client) {
	c.conn.Close() //nolint:errcheck // the client has closed it
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.clients, c)
	var m protocol.Hangup
	for id, call := range s.calls {
		if call.client == c {
			m.Calls = append(m.Calls, id)
		}
	}
	if len(m.Calls) > 0 && s.worker != nil {
		s.worker.Hangup(m)
	}
}

// abandoned lists the open calls whose clients have disconnected. The caller
// holds s.mu.
func (s *Supervisor) abandoned() []uint64 {
	var calls []uint64
	for id, c := range s.calls {
		if _, connected := s.clients[c.client]; !connected {
			calls = append(calls, id)
		}
	}
	return calls
}

// answer sends a response, without waiting for a client that does not read.
func (c *client) answer(stream uint32, response []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.out = ttrpc.Frame{Stream: stream, Type: ttrpc.ResponseFrame, Payload: response}.Append(c.out)
	if !c.writing {
		c.writing = true
		c.writes.Go(c.write)
	}
}

func (c *client) write() {
	for {
		c.mu.Lock()
		out := c.out
		c.out = nil
		if len(out) == 0 {
			c.writing = false
			c.mu.Unlock()
			return
		}
		c.mu.Unlock()
		n, err := c.conn.Write(out)
		if err == nil {
			continue
		}
		c.mu.Lock()
		c.out, c.writing = append(out[n:], c.out...), false
		c.mu.Unlock()
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			c.conn.Close() //nolint:errcheck // this ends the read, which cleans up
		}
		return
	}
}

// flush waits until all responses are written, up to the limit.
func (c *client) flush(limit time.Duration) {
	if c.conn.SetWriteDeadline(time.Now().Add(limit)) == nil {
		c.writes.Wait()
	}
}
