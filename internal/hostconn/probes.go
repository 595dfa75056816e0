// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"context"
	"crypto/rand"
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/protocol"
)

// probesWithin is how long probes may take to be reported after the last one was sent. Only a way that
// loses both kinds takes all of it.
const probesWithin = 3 * time.Second

// DropsPods returns those of the UDP ways on which packets with the addresses of hosts arrive, and those with
// addresses of the networks of pods do not, once for each such network. That is not known of a way with
// a router, one that loses both kinds, or one of a host that can send or capture no probes: these are not returned.
func (p *Pool) DropsPods(ctx context.Context, ways []facts.Way, pods []netip.Prefix) ([]facts.Way, error) {
	t := p.newProbing(ways, pods)
	ctx, end := context.WithCancel(ctx)
	var open sync.WaitGroup
	defer open.Wait()
	defer end()
	if err := each(keys(t.captures), func(name string) error { return t.capture(ctx, &open, name) }); err != nil {
		return nil, err
	}
	if err := each(keys(t.from), func(name string) error { return t.send(ctx, name) }); err != nil {
		return nil, err
	}
	for late := time.After(probesWithin); ; {
		dropped, complete := t.result()
		if complete {
			return dropped, nil
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-late:
			return dropped, nil
		case <-t.arrived:
		}
	}
}

// probing is one test with probes.
type probing struct {
	pool     *Pool
	password []byte
	from     map[string][]protocol.Probe
	arrived  chan struct{}

	mu       sync.Mutex
	probes   []probed        // by ID, less 1
	captures map[string]bool // whether each receiver does
}

// probed is what is known of a probe.
type probed struct {
	facts.Way
	sent, hosts, pods bool
}

func (p *Pool) newProbing(ways []facts.Way, pods []netip.Prefix) *probing {
	t := &probing{
		pool: p, password: make([]byte, protocol.ProbePasswordSize), from: map[string][]protocol.Probe{},
		arrived: make(chan struct{}, 1), captures: map[string]bool{},
	}
	_, _ = rand.Read(t.password) // which never fails
	inv := p.listed()
	for _, network := range pods {
		address := func(name string) netip.Addr {
			h, _ := inv.Host(name)
			for _, a := range h.Addresses() {
				if a.Is4() == network.Addr().Is4() {
					return a
				}
			}
			return netip.Addr{}
		}
		pod := lastAddress(network).Prev() // of the subnet that a node gets last
		for _, w := range ways {
			if from, to := address(w.From), address(w.To); from.IsValid() && to.IsValid() {
				t.probes, t.captures[w.To] = append(t.probes, probed{Way: w}), false
				t.from[w.From] = append(t.from[w.From], protocol.Probe{
					ID: uint32(len(t.probes)), From: from, To: netip.AddrPortFrom(to, uint16(w.Port)), FromPod: pod.Prev(), ToPod: pod,
				})
			}
		}
	}
	return t
}

func lastAddress(network netip.Prefix) netip.Addr {
	bytes := network.Addr().AsSlice()
	for bit := network.Bits(); bit < 8*len(bytes); bit++ {
		bytes[bit/8] |= 0x80 >> (bit % 8)
	}
	last, _ := netip.AddrFromSlice(bytes)
	return last
}

// capture makes a host report probes until ctx ends. It returns when the host is ready.
func (t *probing) capture(ctx context.Context, all *sync.WaitGroup, name string) error {
	conn, err := t.pool.Host(ctx, name)
	if err != nil {
		return err
	}
	ready := make(chan error, 2)
	started := sync.OnceFunc(func() { ready <- nil })
	all.Go(func() {
		ready <- protocol.Stream(ctx, conn.session, protocol.Request{Op: protocol.OpCapture, Data: t.password}, func(a protocol.Arrival) {
			t.note(name, a)
			started()
		})
	})
	limit := t.pool.timeout(answerTimeout)
	select {
	case err := <-ready:
		return unlessRefused(err)
	case <-time.After(limit):
		return &SilentError{"call " + string(protocol.OpCapture), limit}
	}
}

// unlessRefused leaves out the error of a host that answers and cannot take part, as without packet sockets.
// A cluster works without them, and the test of pods after the install finds the same fault.
func unlessRefused(err error) error {
	if refused := (*protocol.RemoteError)(nil); errors.As(err, &refused) {
		return nil
	}
	return err
}

func (t *probing) note(name string, a protocol.Arrival) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.captures[name] = true
	if p := t.probe(a.ID); p != nil && p.To == name { // a host may report only its own
		p.pods, p.hosts = p.pods || a.Pods, p.hosts || !a.Pods
	}
	select {
	case t.arrived <- struct{}{}:
	default:
	}
}

// probe returns nil for an ID that no probe has.
func (t *probing) probe(id uint32) *probed {
	if id == 0 || id > uint32(len(t.probes)) {
		return nil
	}
	return &t.probes[id-1]
}

func (t *probing) send(ctx context.Context, name string) error {
	conn, err := t.pool.Host(ctx, name)
	if err != nil {
		return err
	}
	sent, err := ask[[]uint32](ctx, conn, answerTimeout, protocol.Request{Op: protocol.OpProbe, Probes: t.from[name], Data: t.password})
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range sent {
		if p := t.probe(id); p != nil && p.From == name {
			p.sent = true
		}
	}
	return unlessRefused(err)
}

// result returns the ways that drop the addresses of pods. complete reports whether all probes have arrived.
func (t *probing) result() (dropped []facts.Way, complete bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	complete = true
	for _, p := range t.probes {
		switch {
		case !p.sent || !t.captures[p.To] || p.pods:
		case !p.hosts:
			complete = false
		default:
			dropped = append(dropped, p.Way)
		}
	}
	return dropped, complete
}
