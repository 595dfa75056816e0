// SPDX-License-Identifier: Apache-2.0

//go:build linux

package balancer

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// relay is a client's connection joined to one with a server.
type relay struct {
	client, server *net.TCPConn
	left           atomic.Bool // the client has ended its direction
	paused         atomic.Bool // run returned, and the connections can go on

	// dropped is called when the server ends the connection before the client does,
	// and before the client learns of it.
	dropped func()
}

// run copies in both directions until both have ended, and closes the connections.
// It reports whether the relay was paused instead.
func (r *relay) run() bool {
	there := make(chan error, 1)
	go func() { there <- r.forward(r.server, r.client) }()
	back := r.forward(r.client, r.server)
	errs := [2]error{<-there, back}
	open := false
	for _, err := range errs {
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return false // closed already
		}
		open = open || err != nil
	}
	if !open {
		r.release()
	}
	r.paused.Store(open)
	return open
}

// release closes the connections where everything was said: the kernel still
// delivers what was written.
func (r *relay) release() {
	r.server.Close()
	r.client.Close()
}

// forward copies one direction. Between two TCP connections io.Copy is splice(2):
// the data does not enter this process. Nothing is lost by a pause, because only
// reading has a deadline, and what was read is written first (internal/poll.Splice).
func (r *relay) forward(to, from *net.TCPConn) error {
	_, err := io.Copy(to, from)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	if from == r.client {
		r.left.Store(true)
	} else if !r.left.Load() {
		r.dropped()
	}
	if err != nil {
		r.close()
		return err
	}
	// The end of one direction is passed on, and the other one goes on. Where that is
	// refused, the connection is closed already.
	_ = to.CloseWrite()
	return nil
}

// close ends both connections at once, whatever is at work on them.
func (r *relay) close() {
	// The server may be a machine that is gone: its kernel will not acknowledge.
	_ = r.server.SetLinger(0)
	r.release()
}

// pause makes run return as soon as what was read is written.
func (r *relay) pause() {
	past := time.Unix(1, 0)
	// It fails only on a connection that is closed.
	_ = r.client.SetReadDeadline(past)
	_ = r.server.SetReadDeadline(past)
}

// reset closes a connection so that the client knows at once that it was refused.
func reset(client *net.TCPConn) {
	_ = client.SetLinger(0)
	client.Close()
}

// silence is how long a server's kernel may leave data of a client without an
// acknowledgement. Checks notice a dead machine earlier; this is for a cluster with
// one server, whose connections they leave alone.
const silence = 30 * time.Second

func dialServer(ctx context.Context, addr netip.AddrPort, timeout time.Duration) (*net.TCPConn, error) {
	d := net.Dialer{Timeout: timeout, Control: userTimeout(silence)}
	conn, err := d.DialContext(ctx, "tcp", addr.String())
	if err != nil {
		return nil, err
	}
	return conn.(*net.TCPConn), nil
}

// userTimeout sets how long data, or a keepalive, may stay without an
// acknowledgement until the kernel ends the connection: tcp(7), TCP_USER_TIMEOUT.
func userTimeout(d time.Duration) func(network, address string, c syscall.RawConn) error {
	return func(_, _ string, c syscall.RawConn) error {
		var err error
		if controlErr := c.Control(func(fd uintptr) {
			err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
		}); controlErr != nil {
			return controlErr
		}
		return os.NewSyscallError("setsockopt TCP_USER_TIMEOUT", err)
	}
}
