// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
	"github.com/muster-project/muster/templates"
)

// tunnel is a connection from a host to an address.
type tunnel struct {
	*ssh.Session
	to       netip.AddrPort
	received atomic.Bool
}

// Connect opens a TCP connection from a host.
func Connect(ctx context.Context, link *ssh.Conn, to netip.AddrPort) (net.Conn, error) {
	s, err := link.Start(ctx, remote.Cmd{Argv: []string{templates.BinDir + "/muster-node", "connect", to.String()}})
	if err != nil {
		return nil, err
	}
	return &tunnel{Session: s, to: to}, nil
}

// Read and Write return the error of the host if it could not connect.
func (t *tunnel) Read(p []byte) (int, error) {
	n, err := t.Session.Read(p)
	if n > 0 {
		t.received.Store(true)
	}
	if errors.Is(err, io.EOF) {
		err = t.explain(err)
	}
	return n, err
}

func (t *tunnel) Write(p []byte) (int, error) {
	n, err := t.Session.Write(p)
	return n, t.explain(err)
}

func (t *tunnel) explain(err error) error {
	if err == nil || t.received.Load() {
		return err
	}
	_ = t.Session.Wait() // it has written why
	return fmt.Errorf("the registry does not answer (%s): `kubectl -n kube-system describe pod -l k8s-app=registry` shows why", strings.TrimSpace(t.Session.Stderr()))
}

func (t *tunnel) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(netip.AddrPort{}) }

func (t *tunnel) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(t.to) }

func (t *tunnel) SetDeadline(time.Time) error { return os.ErrNoDeadline }

func (t *tunnel) SetReadDeadline(time.Time) error { return os.ErrNoDeadline }

func (t *tunnel) SetWriteDeadline(time.Time) error { return os.ErrNoDeadline }
