// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/templates"
)

// Each measurement is the shortest of several, which leaves out delays by other load on
// the hosts.
const (
	measurements     = 5
	roundTripTimeout = time.Second
)

// measureDelays measures the round trips from this member of etcd to the others, and the
// time of an fsync. It leaves no file on the host.
func measureDelays(ctx context.Context, h *host.Host, members []protocol.Port) (facts.Delays, error) {
	var d facts.Delays
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, m := range members {
		all.Go(func() {
			trip := openRoundTrip(m.At)
			if trip == 0 {
				trip = best(func() error { return connect(ctx, m.At) })
			}
			mu.Lock()
			defer mu.Unlock()
			d.RoundTrip = max(d.RoundTrip, trip)
		})
	}
	all.Wait()
	var err error
	d.Fsync, err = fsync(h)
	return d, err
}

// best returns the shortest time that f took, or 0 if it failed.
func best(f func() error) time.Duration {
	var shortest time.Duration
	for i := range measurements {
		begun := time.Now()
		if f() != nil {
			return 0
		}
		if took := time.Since(begun); i == 0 || took < shortest {
			shortest = took
		}
	}
	return shortest
}

// openRoundTrip returns the shortest round trip that the kernel has measured for open
// connections to a port (tcp_info in include/uapi/linux/tcp.h), or 0 if there are none.
// Running members are always connected, and would log a connection that sends nothing.
func openRoundTrip(to netip.AddrPort) time.Duration {
	family := uint8(unix.AF_INET)
	if to.Addr().Is6() {
		family = unix.AF_INET6
	}
	sockets, err := netlink.SocketDiagTCPInfo(family)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return 0 // a kernel without tcp_diag
	}
	var shortest time.Duration
	for _, s := range sockets {
		if s.InetDiagMsg == nil || s.TCPInfo == nil || s.InetDiagMsg.State != netlink.TCP_ESTABLISHED {
			continue
		}
		id := s.InetDiagMsg.ID
		peer, _ := netip.AddrFromSlice(id.Destination) // an address of the kernel has 4 or 16 bytes
		trip := time.Duration(s.TCPInfo.Min_rtt) * time.Microsecond
		if netip.AddrPortFrom(peer.Unmap(), id.DestinationPort) == to && trip > 0 && (shortest == 0 || trip < shortest) {
			shortest = trip
		}
	}
	return shortest
}

// connect takes one round trip, whether or not a program listens on the port.
func connect(ctx context.Context, to netip.AddrPort) error {
	dialer := net.Dialer{Timeout: roundTripTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", to.String())
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil
	}
	if err != nil {
		return err
	}
	return conn.Close()
}

// fsync returns the time to append an entry to a file and sync it, as etcd does with its
// log. The file has no name, so closing deletes it. The result is 0 on a file system
// without such files.
func fsync(h *host.Host) (time.Duration, error) {
	dir := h.Path(templates.EtcdDataDir)
	for {
		if _, err := os.Stat(dir); err == nil || dir == filepath.Dir(dir) {
			break
		}
		dir = filepath.Dir(dir)
	}
	fd, err := unix.Open(dir, unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EISDIR) { // open(2), O_TMPFILE
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("measure the disk of %s: create a file in %s: %w", templates.EtcdDataDir, dir, err)
	}
	f := os.NewFile(uintptr(fd), dir)
	defer f.Close()
	entry := make([]byte, 2300) // a usual entry of etcd's log
	return best(func() error {
		if _, err := f.Write(entry); err != nil {
			return err
		}
		return unix.Fdatasync(fd)
	}), nil
}
