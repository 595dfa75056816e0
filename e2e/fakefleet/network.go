// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	xssh "golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/internal/testutil/sshtest"
)

// listen starts the machine's SSH server.
func (m *Machine) listen(operator xssh.PublicKey) error {
	_, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}
	key, err := xssh.NewSignerFromKey(private)
	if err != nil {
		return err
	}
	m.server = sshtest.New(sshtest.Config{
		HostKeys: []xssh.Signer{key}, Authorized: []xssh.PublicKey{operator}, Exec: m.shell, Foreign: m.fleet.options.Foreign, Dir: m.Root, NoForward: true,
	})
	if m.fleet.options.InMemory {
		m.SSH = fmt.Sprintf("%s:22", m.Address)
		return nil
	}
	if m.listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		return err
	}
	m.SSH = m.listener.Addr().String()
	m.fleet.work.Go(func() {
		for {
			client, err := m.listener.Accept()
			if err != nil {
				return
			}
			m.fleet.work.Go(func() { m.relay(client) })
		}
	})
	return nil
}

// relay passes a TCP connection through a wire.
func (m *Machine) relay(client net.Conn) {
	defer client.Close()
	server, err := m.connect()
	if err != nil {
		return
	}
	m.fleet.work.Go(func() {
		defer server.Close()
		_, _ = io.Copy(server, client) // until either end closes
	})
	_, _ = io.Copy(client, server)
}

func refused(address string) error {
	return fmt.Errorf("dial %s: %w", address, syscall.ECONNREFUSED)
}

// connect returns the operator's end of a new connection.
func (m *Machine) connect() (net.Conn, error) {
	m.fleet.mu.Lock()
	defer m.fleet.mu.Unlock()
	if m.off || m.isolated {
		return nil, refused(m.SSH)
	}
	// TCP's handshake takes a round trip before the first byte.
	opens := time.Now().Add(m.fleet.latency)
	w := &wire{up: newQueue(m.fleet.latency/2, opens, &m.received), down: newQueue(m.fleet.latency/2, opens, &m.sent)}
	w.down.drops.Store(m.hangs)
	m.plug(w)
	m.server.Accept(&end{in: w.up, out: w.down})
	return &end{in: w.down, out: w.up}, nil
}

// plug adds a connection to those of the machine, and forgets those that have ended.
func (m *Machine) plug(w *wire) {
	maps.DeleteFunc(m.links, func(old *wire, _ bool) bool { return old.up.isClosed() && old.down.isClosed() })
	m.links[w] = true
}

// Cut closes the machine's connections.
func (m *Machine) Cut() {
	m.fleet.mu.Lock()
	defer m.fleet.mu.Unlock()
	for w := range m.links {
		w.cut()
	}
}

// Isolate sets whether new connections of the operator fail. The machine still reaches the others.
func (m *Machine) Isolate(isolated bool) {
	m.fleet.mu.Lock()
	defer m.fleet.mu.Unlock()
	m.isolated = isolated
}

// Hang makes the machine accept new connections of the operator, and never answer.
func (m *Machine) Hang() {
	m.fleet.mu.Lock()
	defer m.fleet.mu.Unlock()
	m.hangs = true
}

// Partition drops all further data of the machine's connections, which neither end notices. New ones work.
func (m *Machine) Partition() {
	m.fleet.mu.Lock()
	defer m.fleet.mu.Unlock()
	for w := range m.links {
		w.up.drops.Store(true)
		w.down.drops.Store(true)
	}
}

// wire is a connection in memory, with a latency and without a limit of bandwidth.
type wire struct{ up, down *queue }

func (w *wire) cut() {
	w.up.close()
	w.down.close()
}

// queue is one direction of a wire. It has one reader.
type queue struct {
	delay time.Duration
	opens time.Time
	count *atomic.Int64
	drops atomic.Bool
	wake  chan struct{}

	mu       sync.Mutex
	packets  []packet
	deadline time.Time // of reads; zero is none
	closed   bool
}

// packet is data, or the end of them if that is nil.
type packet struct {
	arrives time.Time
	data    []byte
}

func newQueue(delay time.Duration, opens time.Time, count *atomic.Int64) *queue {
	return &queue{delay: delay, opens: opens, count: count, wake: make(chan struct{}, 1)}
}

func (q *queue) send(data []byte) {
	if q.drops.Load() {
		return
	}
	q.count.Add(int64(len(data)))
	leaves := time.Now()
	if leaves.Before(q.opens) {
		leaves = q.opens
	}
	q.change(func() { q.packets = append(q.packets, packet{leaves.Add(q.delay), data}) })
}

func (q *queue) close() { q.change(func() { q.closed = true }) }

func (q *queue) change(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f()
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

func (q *queue) isClosed() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.closed
}

// take copies what has arrived. If that is nothing, next fires when it is time to try again, or is nil.
func (q *queue) take(p []byte) (n int, next <-chan time.Time, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.deadline.IsZero() && !time.Now().Before(q.deadline) {
		return 0, nil, os.ErrDeadlineExceeded
	}
	for !q.closed && len(q.packets) > 0 && n < len(p) {
		first := &q.packets[0]
		wait := time.Until(first.arrives)
		switch {
		case n > 0 && (wait > 0 || first.data == nil):
			return n, nil, nil
		case wait > 0:
			return 0, time.After(wait), nil
		case first.data == nil:
			return 0, nil, io.EOF
		}
		copied := copy(p[n:], first.data)
		if n, first.data = n+copied, first.data[copied:]; len(first.data) == 0 {
			first.data, q.packets = nil, q.packets[1:]
		}
	}
	if q.closed {
		return 0, nil, io.EOF
	}
	if n == 0 && !q.deadline.IsZero() {
		next = time.After(time.Until(q.deadline))
	}
	return n, next, nil
}

// end is one end of a wire. Its writes never wait.
type end struct {
	in, out *queue
	remote  netip.Addr
}

func (e *end) Read(p []byte) (int, error) {
	for {
		n, next, err := e.in.take(p)
		if n > 0 || err != nil || len(p) == 0 {
			return n, err
		}
		select {
		case <-next:
		case <-e.in.wake:
		}
	}
}

func (e *end) Write(p []byte) (int, error) {
	if e.in.isClosed() {
		return 0, syscall.EPIPE
	}
	if len(p) > 0 {
		e.out.send(bytes.Clone(p))
	}
	return len(p), nil
}

func (e *end) Close() error {
	e.in.close()
	e.out.send(nil)
	return nil
}

func (e *end) SetReadDeadline(at time.Time) error {
	e.in.change(func() { e.in.deadline = at })
	return nil
}

func (e *end) SetDeadline(at time.Time) error { return e.SetReadDeadline(at) }
func (*end) SetWriteDeadline(time.Time) error { return nil }
func (*end) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (e *end) RemoteAddr() net.Addr           { return &net.TCPAddr{IP: e.remote.AsSlice()} }
