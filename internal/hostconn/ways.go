// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/templates"
)

// Blocked tests connections between hosts and returns those that are blocked. Each host
// listens on the ports to test, except for busy hosts, where the cluster's own programs
// listen.
func (p *Pool) Blocked(ctx context.Context, ways []facts.Way, busy func(host string) bool) ([]facts.Way, error) {
	t := trial{pool: p, password: make([]byte, 16), taken: make(map[protocol.Port]bool)}
	if _, err := rand.Read(t.password); err != nil {
		return nil, err
	}
	from, to := make(map[string][]attemptedWay), make(map[string][]protocol.Port)
	for _, w := range ways {
		for _, port := range p.ports(w) {
			from[w.From] = append(from[w.From], attemptedWay{w, port})
			if busy(w.To) {
				t.taken[port] = true
			} else if !slices.Contains(to[w.To], port) {
				to[w.To] = append(to[w.To], port)
			}
		}
	}
	ctx, end := context.WithCancel(ctx)
	var open sync.WaitGroup
	defer open.Wait()
	defer end()
	if err := each(keys(to), func(name string) error { return t.open(ctx, &open, name, to[name]) }); err != nil {
		return nil, err
	}
	err := each(keys(from), func(name string) error { return t.try(ctx, name, from[name]) })
	slices.SortFunc(t.blocked, func(a, b facts.Way) int {
		return cmp.Or(cmp.Compare(a.To, b.To), cmp.Compare(a.From, b.From), cmp.Compare(a.Port, b.Port), cmp.Compare(a.Network, b.Network))
	})
	return t.blocked, err
}

func keys[V any](m map[string]V) []string {
	var names []string
	for name := range m {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// ports returns the addresses and ports of a way: one for each address family of the host.
func (p *Pool) ports(w facts.Way) []protocol.Port {
	h, ok := p.listed().Host(w.To)
	if !ok {
		return nil
	}
	var all []protocol.Port
	for _, a := range h.Addresses() {
		all = append(all, protocol.Port{Network: w.Network, At: netip.AddrPortFrom(a, uint16(w.Port))})
	}
	return all
}

type attemptedWay struct {
	facts.Way
	port protocol.Port
}

// trial is one test of connections.
type trial struct {
	pool     *Pool
	password []byte

	mu      sync.Mutex
	taken   map[protocol.Port]bool
	blocked []facts.Way
}

// open makes a host listen until ctx ends. It returns when the host is listening.
func (t *trial) open(ctx context.Context, all *sync.WaitGroup, name string, ports []protocol.Port) error {
	conn, err := t.pool.Host(ctx, name)
	if err != nil {
		return err
	}
	ready := make(chan error, 1)
	report := func(err error) {
		select {
		case ready <- err:
		default: // only the first result counts, even if the host sends several
		}
	}
	all.Go(func() {
		request := protocol.Request{Op: protocol.OpListen, Ports: ports, Data: t.password}
		err := protocol.Stream(ctx, conn.session, request, func(l protocol.Listening) {
			t.mu.Lock()
			defer t.mu.Unlock()
			for _, p := range l.Taken {
				if slices.Contains(ports, p) { // a host may report only its own ports
					t.taken[p] = true
				}
			}
			report(nil)
		})
		report(cmp.Or(err, errors.New("it stopped listening")))
	})
	limit := t.pool.timeout(answerTimeout)
	select {
	case err := <-ready:
		return err
	case <-time.After(limit):
		return &SilentError{"call " + string(protocol.OpListen), limit}
	}
}

// try tests the connections from one host.
func (t *trial) try(ctx context.Context, name string, ways []attemptedWay) error {
	conn, err := t.pool.Host(ctx, name)
	if err != nil {
		return err
	}
	t.mu.Lock()
	// Other programs do not answer the test's datagrams.
	ways = slices.DeleteFunc(ways, func(w attemptedWay) bool { return w.Network == "udp" && t.taken[w.port] })
	t.mu.Unlock()
	request := protocol.Request{Op: protocol.OpReach, Data: t.password}
	for _, w := range ways {
		request.Ports = append(request.Ports, w.port)
	}
	answers, err := ask[[]protocol.Reached](ctx, conn, answerTimeout, request)
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, a := range answers[:min(len(answers), len(ways))] {
		w := ways[i]
		// If the host did not have to listen on the port, a refused connection means that the
		// packet has arrived, and no program is listening.
		refused := t.taken[w.port] && a.Cause == syscall.ECONNREFUSED.Error()
		w.Cause = a.Cause
		// Between hosts of one network segment, flannel routes the pods' packets without VXLAN
		// (DirectRouting), so the port is not needed. WireGuard always needs its own.
		w.Spare = w.Network == "udp" && a.Direct && w.Port != templates.WireGuardPort && w.Port != templates.WireGuardV6Port
		if a.Cause != "" && !refused {
			t.blocked = append(t.blocked, w.Way)
		}
		if a.Large != "" {
			w.Network, w.Cause, w.Spare = facts.Large, a.Large, true
			t.blocked = append(t.blocked, w.Way)
		}
	}
	return nil
}
