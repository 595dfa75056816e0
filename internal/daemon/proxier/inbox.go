// SPDX-License-Identifier: Apache-2.0

package proxier

import (
	"net/netip"
	"sync"
	"time"
)

// Inbox collects changes until the [Proxier] handles them. Only the last version
// of an object counts, so a burst of updates costs as much as one. Safe for
// concurrent use.
type Inbox struct {
	mu       sync.Mutex
	services map[Name]*Service // nil is deleted
	slices   map[Name]*Slice   // nil is deleted
	cidrs    map[string][]netip.Prefix
	hosts    map[string][]netip.Addr
	node     *Node
	local    []netip.Addr
	hasLocal bool
	synced   bool
	drift    string
	since    time.Time
	wake     chan struct{}
}

// NewInbox returns an empty Inbox.
func NewInbox() *Inbox {
	return &Inbox{
		services: map[Name]*Service{},
		slices:   map[Name]*Slice{},
		cidrs:    map[string][]netip.Prefix{},
		hosts:    map[string][]netip.Addr{},
		wake:     make(chan struct{}, 1),
	}
}

func (b *Inbox) change(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
	if b.since.IsZero() {
		b.since = time.Now()
	}
	if !b.synced {
		return // nothing is applied yet
	}
	select {
	case b.wake <- struct{}{}:
	default: // already awake
	}
}

// Service adds or replaces a Service.
func (b *Inbox) Service(s Service) { b.change(func() { b.services[s.Name] = &s }) }

// NoService deletes a Service, or one that another proxy handles.
func (b *Inbox) NoService(n Name) { b.change(func() { b.services[n] = nil }) }

// Slice adds or replaces an EndpointSlice.
func (b *Inbox) Slice(s Slice) { b.change(func() { b.slices[s.Name] = &s }) }

// NoSlice deletes an EndpointSlice.
func (b *Inbox) NoSlice(n Name) { b.change(func() { b.slices[n] = nil }) }

// ServiceCIDR sets the prefixes of a ServiceCIDR object; nil deletes it.
func (b *Inbox) ServiceCIDR(object string, p []netip.Prefix) {
	b.change(func() { b.cidrs[object] = p })
}

// Node sets the description of this node.
func (b *Inbox) Node(n Node) { b.change(func() { b.node = &n }) }

// Host sets the addresses of a machine that no Service may take; none deletes it.
func (b *Inbox) Host(name string, a []netip.Addr) { b.change(func() { b.hosts[name] = a }) }

// LocalAddresses sets the addresses of this host.
func (b *Inbox) LocalAddresses(a []netip.Addr) {
	b.change(func() { b.local, b.hasLocal = a, true })
}

// Synced reports that all objects of the API were received once. Nothing is
// applied before: with an incomplete list, Services would seem to be deleted.
func (b *Inbox) Synced() { b.change(func() { b.synced = true }) }

// Drift reports that another program changed the kernel's state, and how.
func (b *Inbox) Drift(what string) { b.change(func() { b.drift = what }) }

// batch describes the changes of one pass.
type batch struct {
	synced    bool
	drift     string
	since     time.Time // of the oldest change
	triggered []time.Time
	services  int
	slices    int
}

// moveTo moves all changes into m.
func (b *Inbox) moveTo(m *Model) batch {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := batch{synced: b.synced, drift: b.drift, since: b.since, services: len(b.services), slices: len(b.slices)}
	for name, s := range b.services {
		if s == nil {
			m.DeleteService(name)
		} else {
			m.SetService(*s)
		}
	}
	for name, s := range b.slices {
		if s == nil {
			m.DeleteSlice(name)
			continue
		}
		m.SetSlice(*s)
		if !s.Triggered.IsZero() {
			out.triggered = append(out.triggered, s.Triggered)
		}
	}
	for object, prefixes := range b.cidrs {
		m.SetServiceCIDR(object, prefixes)
	}
	for name, addrs := range b.hosts {
		m.SetHost(name, addrs)
	}
	if b.node != nil {
		m.SetNode(*b.node)
	}
	if b.hasLocal {
		m.SetLocalAddresses(b.local)
	}
	// A cleared map keeps the size of the first list, and each pass would iterate over that.
	b.services, b.slices, b.hosts = map[Name]*Service{}, map[Name]*Slice{}, map[string][]netip.Addr{}
	clear(b.cidrs)
	b.node, b.local, b.hasLocal, b.drift, b.since = nil, nil, false, "", time.Time{}
	return out
}
