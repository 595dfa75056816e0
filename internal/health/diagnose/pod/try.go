// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sort"
	"sync"
	"syscall"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/network/netprobe"
	"github.com/muster-project/muster/internal/network/pathmtu"
	"github.com/muster-project/muster/internal/poll"
)

const (
	// tryTime is how long an attempt may take with all repetitions. A new Service takes a moment
	// to reach every node.
	tryTime = 15 * time.Second
	// onceTime is how long one connection may take. TCP repeats its first packet after one and
	// three seconds.
	onceTime = 5 * time.Second
	// pauseTime is the time between a refusal and the next connection.
	pauseTime = 500 * time.Millisecond
	// packetTime is how long the answer to one packet may take.
	packetTime = 500 * time.Millisecond
	// atOnce is how many attempts a node makes at the same time.
	atOnce = 64
)

// Try makes attempts from the host and from the network of a pod, and returns their results in the
// same order. p may be nil if no attempt is from the pod.
func Try(ctx context.Context, p *Pod, attempts []connectivity.Attempt) []connectivity.Result {
	results := make([]connectivity.Result, len(attempts))
	room := make(chan struct{}, atOnce)
	var all sync.WaitGroup
	for i, a := range attempts {
		all.Go(func() {
			room <- struct{}{}
			defer func() { <-room }()
			dial := netprobe.Dial((&net.Dialer{}).DialContext)
			if a.FromPod || a.Way == connectivity.Size {
				if p == nil {
					results[i].Cause = "the node has no test pod"
					return
				}
				dial = p.ns.Dial
			}
			results[i] = try(ctx, p, dial, a)
		})
	}
	all.Wait()
	return results
}

func try(ctx context.Context, p *Pod, dial netprobe.Dial, a connectivity.Attempt) (r connectivity.Result) {
	ctx, cancel := context.WithTimeout(ctx, tryTime)
	defer cancel()
	var err error
	switch a.Way {
	case connectivity.Ping:
		err = ping(ctx, a.To)
	case connectivity.Echo:
		err = repeat(ctx, func(ctx context.Context) error { return netprobe.Echo(ctx, dial, a.To, 1) })
	case connectivity.Name:
		err = repeat(ctx, func(ctx context.Context) error { return netprobe.Lookup(ctx, dial, a.To, a.Name) })
	case connectivity.Size:
		r.MTU, r.Full, err = p.size(ctx, a.To)
	default:
		err = fmt.Errorf("there is no way %q to test a connection", a.Way)
	}
	if err != nil {
		r.Cause = diagnose.Reason(err)
	}
	return r
}

// repeat calls once until that succeeds or ctx ends, and returns its last error. That of a call which the
// deadline has cut short does not hide the one before.
func repeat(ctx context.Context, once func(context.Context) error) (last error) {
	for {
		limited, cancel := context.WithTimeout(ctx, onceTime)
		err := once(limited)
		cancel()
		if err == nil {
			return nil
		}
		if end, has := ctx.Deadline(); last == nil || !has || time.Now().Before(end) {
			last = err
		}
		if !poll.Sleep(ctx, pauseTime) {
			return last
		}
	}
}

// size returns the size of the largest packet that an address returns to the pod, and of the largest
// one that the pod's interface sends.
func (p *Pod) size(ctx context.Context, to netip.AddrPort) (largest, full int, err error) {
	conn, err := p.ns.Dial(ctx, "udp", to.String())
	if err != nil {
		return 0, 0, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	six := to.Addr().Is6()
	err = p.ns.inside(func() (err error) {
		full, err = pathmtu.Interface(conn.LocalAddr())
		// Cilium lowers only the MTU of the route. For the next address the kernel has learned none.
		if route, err := pathmtu.Route(to.Addr().Next()); err == nil {
			full = min(full, route)
		}
		return err
	})
	socket, ok := conn.(syscall.Conn)
	if !ok || err != nil {
		return 0, 0, errors.Join(err, errors.New("the MTU of the pod's interface is not known"))
	}
	if err := pathmtu.DontFragment(socket, six); err != nil {
		return 0, 0, err
	}
	fits := func(size int, tries int) bool {
		packet := bytes.Repeat([]byte{byte(size), byte(size >> 8)}, size)[:size-pathmtu.Headers(six)]
		for range tries {
			if ctx.Err() == nil && returned(conn, packet) == nil {
				return true
			}
		}
		return false
	}
	if fits(full, fullTries) {
		return full, full, nil
	}
	low := smallest(six)
	if !fits(low, fullTries) {
		return 0, 0, os.ErrDeadlineExceeded
	}
	return low + sort.Search(full-low-1, func(i int) bool { return !fits(low+i+1, sizeTries) }), full, nil
}

// Packets are repeated, as some are lost on every network.
const (
	fullTries = 5
	sizeTries = 2
)

// smallest returns the size that every network carries: RFC 8200 for IPv6, and RFC 791 for IPv4.
func smallest(six bool) int {
	if six {
		return 1280
	}
	return 576
}

// returned sends a packet by UDP, and waits for the same one.
func returned(conn net.Conn, packet []byte) error {
	if _, err := conn.Write(packet); err != nil {
		return err
	}
	end := time.Now().Add(packetTime)
	answer := make([]byte, len(packet)+1)
	for {
		if err := conn.SetReadDeadline(end); err != nil {
			return err
		}
		n, err := conn.Read(answer)
		if err != nil {
			return err
		}
		if bytes.Equal(answer[:n], packet) { // not a late answer to an earlier packet
			return nil
		}
	}
}
