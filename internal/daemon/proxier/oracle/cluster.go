// SPDX-License-Identifier: Apache-2.0

package oracle

import (
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// Event is the creation, change or deletion of an object. At least one version of
// one kind of object is set; without a new version the object was deleted.
type Event struct {
	OldService, Service *corev1.Service
	OldSlice, Slice     *discoveryv1.EndpointSlice
}

// Tell passes an event to a Model, as muster-proxier does.
func (e Event) Tell(m *proxier.Model) {
	switch {
	case e.Service != nil:
		if s, ok := proxier.ParseService(e.Service); ok {
			m.SetService(s)
		} else {
			m.DeleteService(nameOf(e.Service))
		}
	case e.OldService != nil:
		m.DeleteService(nameOf(e.OldService))
	case e.Slice != nil:
		if s, ok := proxier.ParseSlice(e.Slice); ok {
			m.SetSlice(s)
		} else {
			m.DeleteSlice(nameOf(e.Slice))
		}
	case e.OldSlice != nil:
		m.DeleteSlice(nameOf(e.OldSlice))
	}
}

func nameOf(object interface {
	GetNamespace() string
	GetName() string
}) proxier.Name {
	return proxier.Name{Namespace: object.GetNamespace(), Name: object.GetName()}
}

// Cluster has the objects of the API and the order of their events. The zero
// value has none.
type Cluster struct {
	history  []Event
	services map[proxier.Name]*corev1.Service
	slices   map[proxier.Name]*discoveryv1.EndpointSlice
}

// Tell adds an event. Its objects must not change afterwards.
func (c *Cluster) Tell(e Event) {
	if c.services == nil {
		c.services = map[proxier.Name]*corev1.Service{}
		c.slices = map[proxier.Name]*discoveryv1.EndpointSlice{}
	}
	c.history = append(c.history, e)
	switch {
	case e.Service != nil:
		c.services[nameOf(e.Service)] = e.Service
	case e.OldService != nil:
		delete(c.services, nameOf(e.OldService))
	case e.Slice != nil:
		c.slices[nameOf(e.Slice)] = e.Slice
	case e.OldSlice != nil:
		delete(c.slices, nameOf(e.OldSlice))
	}
}

// Services returns the existing Services.
func (c *Cluster) Services() map[proxier.Name]*corev1.Service { return c.services }

// Endpoints returns the addresses of one family that slices have on a node.
func (c *Cluster) Endpoints(v4 bool, node string) []netip.Addr {
	var list []netip.Addr
	for _, s := range c.slices {
		parsed, _ := proxier.ParseSlice(s)
		for _, e := range parsed.Endpoints {
			if e.Addr.Is4() == v4 && e.Node == node && !slices.Contains(list, e.Addr) {
				list = append(list, e.Addr)
			}
		}
	}
	slices.SortFunc(list, netip.Addr.Compare)
	return list
}

// serves reports whether a Service has the address.
func (c *Cluster) serves(a netip.Addr) bool {
	for _, in := range c.services {
		s, ok := proxier.ParseService(in)
		if ok && slices.Contains(slices.Concat(s.ClusterIPs, s.ExternalIPs, s.BalancerIPs), a) {
			return true
		}
	}
	return false
}

// inside reports whether a Service has the address as its ClusterIP.
func (c *Cluster) inside(a netip.Addr) bool {
	for _, in := range c.services {
		if s, ok := proxier.ParseService(in); ok && slices.Contains(s.ClusterIPs, a) {
			return true
		}
	}
	return false
}

// Place is the node for which the objects are evaluated.
type Place struct {
	Config       proxier.Config
	Node         proxier.Node
	LocalAddrs   []netip.Addr
	ServiceCIDRs []netip.Prefix
}

// Model returns a Model without objects.
func (p Place) Model() *proxier.Model {
	m := proxier.NewModel(p.Config)
	m.SetNode(p.Node)
	m.SetLocalAddresses(p.LocalAddrs)
	m.SetServiceCIDR("kubernetes", p.ServiceCIDRs)
	m.Update()
	return m
}

// Want returns the State that the kernel should have for the existing objects.
func (c *Cluster) Want(p Place) proxier.State {
	m := p.Model()
	for _, s := range c.services {
		Event{Service: s}.Tell(m)
	}
	for _, s := range c.slices {
		Event{Slice: s}.Tell(m)
	}
	m.Update()
	return m.Want()
}

// Replay computes Want event by event, and returns an error if the result
// differs.
func (c *Cluster) Replay(p Place) (proxier.State, error) {
	m := p.Model()
	for _, e := range c.history {
		e.Tell(m)
		m.Update()
	}
	want := c.Want(p)
	if m.Want().String() != want.String() {
		return proxier.State{}, fmt.Errorf("after %d events the state is\n%s\nand from the objects alone\n%s", len(c.history), m.Want(), want)
	}
	return want, nil
}
