// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
)

// Servers are the servers of a test pod, or those on an address of the host.
type Servers []io.Closer

// Close ends the servers.
func (s Servers) Close() error {
	var errs []error
	for _, one := range s {
		errs = append(errs, one.Close())
	}
	return errors.Join(errs...)
}

// ServeHost starts the TCP servers of a test pod on an address of the host.
func ServeHost(ctx context.Context, at netip.Addr) (Servers, error) {
	var s Servers
	err := s.serveTCP(ctx, (&net.ListenConfig{}).Listen, at)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start test servers on the host: %w", err), s.Close())
	}
	return s, nil
}

// serveTCP starts a server that returns what it receives, and one that discards it.
func (s *Servers) serveTCP(ctx context.Context, listen func(ctx context.Context, network, address string) (net.Listener, error), at netip.Addr) error {
	for port, answer := range map[uint16]func(net.Conn){connectivity.EchoPort: echo, connectivity.DiscardPort: discard} {
		l, err := listen(ctx, "tcp", netip.AddrPortFrom(at, port).String())
		if err != nil {
			return err
		}
		*s = append(*s, l)
		go serve(l, answer)
	}
	return nil
}

// serve answers each connection, for up to a minute.
func serve(l net.Listener, answer func(net.Conn)) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			if conn.SetDeadline(time.Now().Add(time.Minute)) == nil {
				answer(conn)
			}
		}()
	}
}

// echo returns what it receives. The client compares the data.
func echo(conn net.Conn) { _, _ = io.Copy(conn, conn) }

// discard receives with a large buffer, so that it is not what limits the throughput.
func discard(conn net.Conn) {
	data := make([]byte, 256<<10)
	for {
		if _, err := conn.Read(data); err != nil {
			return
		}
	}
}

// echoPackets returns each packet to its sender, unless that is another echo: two of them would never
// end.
func echoPackets(conn net.PacketConn) {
	packet := make([]byte, 64<<10)
	for {
		n, from, err := conn.ReadFrom(packet)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if sender, ok := from.(*net.UDPAddr); err == nil && ok && sender.Port != connectivity.EchoPort {
			_, _ = conn.WriteTo(packet[:n], from) // the client repeats its packet
		}
	}
}
