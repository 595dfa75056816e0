// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/templates"
)

// listenOn opens ports for a test of the connections between hosts, until ctx ends.
func (p *process) listenOn(ctx context.Context, ports []protocol.Port, w *protocol.Writer) error {
	count := func(by int) {
		p.fleet.mu.Lock()
		defer p.fleet.mu.Unlock()
		for _, port := range ports {
			p.listening[port.At] += by
		}
	}
	count(1)
	defer count(-1)
	if err := w.Event(protocol.Listening{}); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// reach finds the ports that agents have opened. The network has no firewall.
func (p *process) reach(ports []protocol.Port) []protocol.Reached {
	p.fleet.mu.Lock()
	defer p.fleet.mu.Unlock()
	all := make([]protocol.Reached, len(ports))
	for i, port := range ports {
		switch to := p.fleet.byAddress[port.At.Addr()]; {
		case to == nil || to.off:
			all[i].Cause = protocol.NoAnswer
		case to.listening[port.At] == 0:
			all[i].Cause = "connection refused"
		}
	}
	return all
}

// Dial connects to the kubelet's port for its health. The other services of the model have no sockets.
func (p *process) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	kubelet, err := p.State(ctx, templates.KubeletService)
	if err != nil || !kubelet.Active || address != fmt.Sprint("127.0.0.1:", units.KubeletHealthPort) {
		return nil, refused(address)
	}
	client, server := net.Pipe()
	go func() {
		defer server.Close()
		if _, err := http.ReadRequest(bufio.NewReader(server)); err == nil {
			_, _ = io.WriteString(server, "HTTP/1.0 200 OK\r\n\r\n") // fails if the client has left
		}
	}()
	return client, nil
}

// Resolve answers as CoreDNS does, which needs the service proxy of this node.
func (p *process) Resolve(_ context.Context, server netip.AddrPort, _ string) (found []string, err error) {
	return []string{"10.96.0.1"}, p.locked(func() error {
		if !p.active(templates.ProxierService) || p.fleet.api.Object("/apis/apps/v1/namespaces/kube-system/deployments/coredns") == nil {
			return refused(server.String())
		}
		return nil
	})
}

// port is a TCP port of an agent, in memory.
type port struct {
	at       netip.AddrPort
	accepted chan net.Conn
	closed   chan struct{}
	close    func()
}

// Listen opens a port for other hosts; see host.Network.
func (p *process) Listen(_ context.Context, at netip.AddrPort) (net.Listener, error) {
	l := &port{at: at, accepted: make(chan net.Conn), closed: make(chan struct{})}
	l.close = sync.OnceFunc(func() { close(l.closed) })
	return l, p.locked(func() error {
		p.ports[at] = l
		return nil
	})
}

func (l *port) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *port) Close() error   { l.close(); return nil }
func (l *port) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

// DialFrom connects to a port of another host, without a latency; see host.Network.
func (p *process) DialFrom(_ context.Context, from netip.Addr, address string) (net.Conn, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	var l *port
	w := &wire{up: newQueue(0, time.Time{}, new(atomic.Int64)), down: newQueue(0, time.Time{}, new(atomic.Int64))}
	err = p.locked(func() error {
		to := p.fleet.byAddress[at.Addr()]
		if to == nil || to.off || to.ports[at] == nil {
			return refused(address)
		}
		l = to.ports[at]
		p.plug(w)
		to.plug(w)
		return nil
	})
	if err != nil {
		return nil, err
	}
	select {
	case l.accepted <- &end{in: w.up, out: w.down, remote: from}:
		return &end{in: w.down, out: w.up, remote: at.Addr()}, nil
	case <-l.closed:
		return nil, refused(address)
	}
}
