// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/network/netprobe"
)

const (
	// clients is how many requests are made at the same time.
	clients = 16
	// mostRequests limits what the kernel remembers of closed connections, in a table that the host has
	// for all pods.
	mostRequests = 10_000
)

// Measure measures loads one after another, each value for a time. Loads from a pod are measured from a
// new one, which is deleted afterwards.
func Measure(ctx context.Context, h *host.Host, reserved connectivity.Reservation, loads []connectivity.Load, each time.Duration) ([]connectivity.Speed, error) {
	if each <= 0 || each > connectivity.LongestMeasurement {
		return nil, fmt.Errorf("a value is measured for up to %s, not for %s", connectivity.LongestMeasurement, each)
	}
	var p *Pod
	var fromPod netprobe.Dial
	if slices.ContainsFunc(loads, func(l connectivity.Load) bool { return l.FromPod }) {
		started, report := Start(ctx, h, reserved)
		if started == nil {
			return nil, fmt.Errorf("%s; next: %s", report.Finding.Says, report.Finding.Remedy)
		}
		p = started
		dial, stop := p.ns.dialer(clients)
		defer stop()
		fromPod = dial
	}
	speeds := make([]connectivity.Speed, len(loads))
	for i, l := range loads {
		m := measurement{Load: l, dial: (&net.Dialer{}).DialContext, each: each}
		if l.FromPod {
			m.dial = fromPod
		}
		if err := m.run(ctx); err != nil {
			m.speed.Problem = err.Error()
		}
		speeds[i] = m.speed
	}
	if p == nil {
		return speeds, ctx.Err()
	}
	return speeds, errors.Join(ctx.Err(), p.Close(ctx))
}

// measurement is a Load that is measured.
type measurement struct {
	connectivity.Load
	dial  netprobe.Dial
	each  time.Duration
	speed connectivity.Speed
}

func (m *measurement) run(ctx context.Context) error {
	ready, cancel := context.WithTimeout(ctx, tryTime) // a new Service takes a moment to reach every node
	defer cancel()
	if err := repeat(ready, m.request); err != nil {
		return m.failed("send a request to", m.Echo, err)
	}
	for _, measure := range []func(context.Context) error{m.throughput, m.latency, m.requests} {
		if err := measure(ctx); err != nil {
			return err
		}
	}
	return nil
}

// failed returns an error that names the other side of a connection.
func (m *measurement) failed(what string, to netip.AddrPort, err error) error {
	name := ""
	if m.Name != "" {
		name = fmt.Sprintf(" (%s)", m.Name)
	}
	return fmt.Errorf("%s %s%s: %s", what, to, name, diagnose.Reason(err))
}

// throughput sends as much as one connection carries, and counts what the other side has acknowledged.
func (m *measurement) throughput(ctx context.Context) error {
	return m.during(ctx, m.Discard, m.each, func(conn *net.TCPConn) (err error) {
		data := make([]byte, 256<<10)
		start := time.Now()
		for err == nil {
			_, err = conn.Write(data)
		}
		took := time.Since(start)
		if !timedOut(err) {
			return err
		}
		info, err := tcpInfo(conn)
		if err != nil {
			return err
		}
		m.speed.MTU = int(info.Pmtu)
		m.speed.BitsPerSecond = float64(8*info.Bytes_acked) / took.Seconds()
		return nil
	})
}

// latency measures how long one byte takes there and back, also if that is longer than the measurement.
func (m *measurement) latency(ctx context.Context) error {
	return m.during(ctx, m.Echo, max(m.each, onceTime), func(conn *net.TCPConn) error {
		var times []time.Duration
		for start := time.Now(); len(times) == 0 || time.Since(start) < m.each; {
			sent := time.Now()
			if err := exchange(conn); timedOut(err) && len(times) > 0 {
				break
			} else if err != nil {
				return err
			}
			times = append(times, time.Since(sent))
		}
		slices.Sort(times)
		m.speed.Latency, m.speed.Latency99 = times[len(times)/2].Seconds(), times[len(times)*99/100].Seconds()
		return nil
	})
}

// during uses a connection whose reads and writes time out after limit, or when ctx ends.
func (m *measurement) during(ctx context.Context, to netip.AddrPort, limit time.Duration, use func(*net.TCPConn) error) error {
	limited, cancel := context.WithTimeout(ctx, onceTime)
	defer cancel()
	conn, err := m.connect(limited, to)
	if err != nil {
		return m.failed("connect to", to, err)
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(limit)); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	if err := use(conn); err != nil {
		return m.failed("exchange data with", to, err)
	}
	return ctx.Err()
}

// connect returns a connection that Close resets: what is not sent yet is dropped, and the address can be
// used again at once.
func (m *measurement) connect(ctx context.Context, to netip.AddrPort) (*net.TCPConn, error) {
	conn, err := m.dial(ctx, "tcp", to.String())
	if err != nil {
		return nil, err
	}
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return nil, errors.Join(errors.New("it is not a TCP connection"), conn.Close())
	}
	return tcp, tcp.SetLinger(0)
}

// requests counts the requests of several clients. The first one of each may outlast the measurement.
func (m *measurement) requests(ctx context.Context) error {
	start := time.Now()
	first, cancel := context.WithTimeout(ctx, max(m.each, onceTime))
	defer cancel()
	later, cancel := context.WithTimeout(ctx, m.each)
	defer cancel()
	var all sync.WaitGroup
	var begun, done atomic.Int64
	errs := make([]error, clients)
	for i := range errs {
		all.Go(func() {
			for ctx := first; errs[i] == nil && begun.Add(1) <= mostRequests; ctx = later {
				if errs[i] = m.request(ctx); errs[i] == nil {
					done.Add(1)
				}
			}
		})
	}
	all.Wait()
	m.speed.RequestsPerSecond = float64(done.Load()) / time.Since(start).Seconds()
	for _, err := range errs {
		if err != nil && (!timedOut(err) || done.Load() == 0) {
			return m.failed("send requests to", m.Echo, err)
		}
	}
	return nil
}

// request sends a byte over a new connection, and receives it. With a name it looks that up before.
func (m *measurement) request(ctx context.Context) error {
	to := m.Echo
	if m.Name != "" {
		found, err := netprobe.Resolve(ctx, m.dial, m.DNS, m.Name)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			return errors.New("the name has no address")
		}
		to = netip.AddrPortFrom(found[0], to.Port())
	}
	conn, err := m.connect(ctx, to)
	if err != nil {
		return err
	}
	defer conn.Close()
	if end, limited := ctx.Deadline(); limited {
		if err := conn.SetDeadline(end); err != nil {
			return err
		}
	}
	return exchange(conn)
}

// exchange sends a byte and receives one.
func exchange(conn *net.TCPConn) error {
	one := []byte{1}
	if _, err := conn.Write(one); err != nil {
		return err
	}
	_, err := conn.Read(one)
	return err
}

func timedOut(err error) bool {
	var slow net.Error
	return errors.As(err, &slow) && slow.Timeout()
}

// tcpInfo returns what the kernel knows of a connection.
func tcpInfo(conn *net.TCPConn) (info *unix.TCPInfo, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	outside := raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.SOL_TCP, unix.TCP_INFO) })
	return info, errors.Join(outside, err)
}
