// SPDX-License-Identifier: Apache-2.0

//go:build linux

package balancer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// listeners accept clients, by the address that the configuration has. One goroutine
// changes them.
type listeners struct {
	log  *slog.Logger
	open map[netip.AddrPort]*net.TCPListener
	work sync.WaitGroup // one for each that accepts
}

// set listens on exactly these addresses. Those of inherited that fit are used, and the
// others are closed. What cannot be opened is in the error and does not keep the others.
func (l *listeners) set(addrs []netip.AddrPort, inherited []*net.TCPListener, accepted func(*net.TCPConn)) error {
	if l.open == nil {
		l.open = map[netip.AddrPort]*net.TCPListener{}
	}
	for addr, listener := range l.open {
		if !slices.Contains(addrs, addr) {
			listener.Close()
			delete(l.open, addr)
		}
	}
	var errs []error
	for _, addr := range addrs {
		if l.open[addr] != nil {
			continue
		}
		i := slices.IndexFunc(inherited, func(one *net.TCPListener) bool { return addrPort(one.Addr()) == addr })
		var listener *net.TCPListener
		var err error
		if i >= 0 {
			listener = inherited[i]
			inherited = slices.Delete(slices.Clone(inherited), i, i+1)
		} else if listener, err = listen(addr); err != nil {
			errs = append(errs, err)
			continue
		}
		l.open[addr] = listener
		l.work.Go(func() { l.accept(listener, accepted) })
	}
	for _, unused := range inherited {
		unused.Close()
	}
	return errors.Join(errs...)
}

// listen does not need the address to be one of the host yet: at boot the balancer
// may be earlier than the network.
func listen(addr netip.AddrPort) (*net.TCPListener, error) {
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var err error
		if controlErr := c.Control(func(fd uintptr) {
			if addr.Addr().Is4() {
				err = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_FREEBIND, 1)
			} else {
				err = unix.SetsockoptInt(int(fd), unix.SOL_IPV6, unix.IPV6_FREEBIND, 1)
			}
		}); controlErr != nil {
			return controlErr
		}
		return os.NewSyscallError("setsockopt FREEBIND", err)
	}}
	config.SetMultipathTCP(false) // between processes of one host
	listener, err := config.Listen(context.Background(), "tcp", addr.String())
	if errors.Is(err, unix.EADDRINUSE) {
		return nil, fmt.Errorf("%w: see which program has it (ss -ltnp) and stop that", err)
	}
	if err != nil {
		return nil, err
	}
	return listener.(*net.TCPListener), nil
}

// acceptPause is how long accepting rests when the process or the host has no
// descriptors or memory left. Clients wait in the kernel meanwhile.
const acceptPause = 100 * time.Millisecond

func (l *listeners) accept(from *net.TCPListener, accepted func(*net.TCPConn)) {
	for failed := false; ; {
		client, err := from.AcceptTCP()
		switch {
		case err == nil:
			failed = false
			accepted(client)
		case errors.Is(err, net.ErrClosed), errors.Is(err, os.ErrDeadlineExceeded):
			return
		default:
			if !failed {
				l.log.Error("accept a client; trying again", "error", err)
			}
			failed = true
			<-time.After(acceptPause)
		}
	}
}

// pause returns when no more clients are accepted. Who connects waits in the kernel.
func (l *listeners) pause() {
	for _, listener := range l.open {
		_ = listener.SetDeadline(time.Unix(1, 0)) // fails only on a closed one
	}
	l.work.Wait()
}

func (l *listeners) all() []*net.TCPListener { return slices.Collect(maps.Values(l.open)) }

// addresses are those that clients can connect to, sorted.
func (l *listeners) addresses() []netip.AddrPort {
	var all []netip.AddrPort
	for _, listener := range l.open {
		all = append(all, addrPort(listener.Addr()))
	}
	slices.SortFunc(all, func(a, b netip.AddrPort) int { return strings.Compare(a.String(), b.String()) })
	return all
}

// first is where the first of these addresses listens that could be opened.
func (l *listeners) first(configured []netip.AddrPort) netip.AddrPort {
	for _, addr := range configured {
		if l.open[addr] != nil {
			return addrPort(l.open[addr].Addr())
		}
	}
	return netip.AddrPort{}
}

func (l *listeners) close() {
	for _, listener := range l.open {
		listener.Close()
	}
}

// addrPort is the address of a TCP socket.
func addrPort(a net.Addr) netip.AddrPort {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	found := tcp.AddrPort()
	return netip.AddrPortFrom(found.Addr().Unmap(), found.Port())
}
