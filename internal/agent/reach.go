// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/network/pathmtu"
)

// Timeouts for a port to answer. TCP repeats its first packet after 1, 3 and 7 seconds,
// and busy machines need some of these attempts.
const (
	reachWithin = 20 * time.Second
	sendEvery   = 500 * time.Millisecond
	sizeTries   = 6
)

// reach tests all ports at the same time.
func reach(ctx context.Context, r protocol.Request) []protocol.Reached {
	answers := make([]protocol.Reached, len(r.Ports))
	var all sync.WaitGroup
	for i, port := range r.Ports {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, reachWithin)
			defer cancel()
			if port.Network == "tcp" {
				answers[i] = reachTCP(ctx, port)
			} else {
				answers[i] = reachUDP(ctx, port, r.Data)
			}
			answers[i].Direct = direct(port.At.Addr())
		})
	}
	all.Wait()
	return answers
}

// direct reports whether packets reach an address without a router.
func direct(to netip.Addr) bool {
	found, err := netlink.RouteGet(to.AsSlice())
	return err == nil && len(found) == 1 && found[0].Gw == nil
}

func reachTCP(ctx context.Context, port protocol.Port) protocol.Reached {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "tcp", port.At.String())
	if err != nil {
		return protocol.Reached{Cause: cause(err)}
	}
	_ = conn.Close()
	return protocol.Reached{}
}

// cause returns the part of a network error that helps an administrator.
func cause(err error) string {
	var timeout net.Error
	if errors.Is(err, context.DeadlineExceeded) || errors.As(err, &timeout) && timeout.Timeout() {
		return protocol.NoAnswer
	}
	var number syscall.Errno
	if errors.As(err, &number) {
		return number.Error()
	}
	return err.Error()
}

func reachUDP(ctx context.Context, port protocol.Port, password []byte) protocol.Reached {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "udp", port.At.String())
	if err != nil {
		return protocol.Reached{Cause: cause(err)}
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	for {
		err := returned(ctx, conn, password, password)
		if err == nil {
			break
		}
		if ctx.Err() != nil || !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, syscall.ECONNREFUSED) {
			return protocol.Reached{Cause: cause(err)}
		}
	}
	return protocol.Reached{Large: tooLarge(ctx, conn, port, password)}
}

// returned sends a packet and waits up to sendEvery for the answer.
func returned(ctx context.Context, conn net.Conn, packet, password []byte) error {
	if _, err := conn.Write(packet); err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
		return err
	}
	if err := conn.SetReadDeadline(time.Now().Add(sendEvery)); err != nil {
		return err
	}
	answer := make([]byte, len(password)+1)
	n, err := conn.Read(answer)
	if errors.Is(err, syscall.ECONNREFUSED) {
		select { // a firewall rejects packets at once
		case <-ctx.Done():
		case <-time.After(sendEvery):
		}
	}
	if err == nil && !bytes.Equal(answer[:n], password) {
		return errors.New("another program answers")
	}
	return err
}

// sizes are MTUs that are common behind tunnels and at providers.
var sizes = []int{8951, 8500, 1500, 1492, 1476, 1460, 1450, 1420, 1400, 1380, 1360, 1280}

// tooLarge sends a packet as large as the interface allows, which routers must not
// fragment. If it is lost, tooLarge searches for a size that arrives, and returns a
// description of both.
func tooLarge(ctx context.Context, conn net.Conn, port protocol.Port, password []byte) string {
	mtu, err := pathmtu.Interface(conn.LocalAddr())
	socket, ok := conn.(syscall.Conn)
	if err != nil || !ok || pathmtu.DontFragment(socket, port.At.Addr().Is6()) != nil {
		return "" // this cannot be tested here
	}
	if arrives(ctx, conn, port, mtu, password, sizeTries) {
		return ""
	}
	for _, size := range sizes {
		if size < mtu && arrives(ctx, conn, port, size, password, 2) {
			return fmt.Sprintf("packets of %d bytes, the interface's MTU, are lost; those of %d arrive", mtu, size)
		}
	}
	return fmt.Sprintf("packets of %d bytes, the interface's MTU, are lost; small ones arrive", mtu)
}

func arrives(ctx context.Context, conn net.Conn, port protocol.Port, size int, password []byte, tries int) bool {
	packet := make([]byte, size-pathmtu.Headers(port.At.Addr().Is6()))
	copy(packet, password)
	for range tries {
		if returned(ctx, conn, packet, password) == nil {
			return true
		}
	}
	return false
}
