// SPDX-License-Identifier: Apache-2.0

package proxier

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
)

// Config has the settings of the proxier.
type Config struct {
	Node        string         // name of this node
	Scheduler   string         // default of all virtual servers; empty is rr
	DetectLocal DetectLocal    // which sources are pods
	NodePorts   []netip.Prefix // local addresses that serve NodePorts; empty is the node's primary ones

	// LocalAPIPort is where a balancer on this node's own addresses carries
	// connections to API servers; 0 is none. See [Model.candidates].
	LocalAPIPort uint16
}

// DetectLocal configures how packets from pods are recognised: by their source
// address or by the interface on which they arrive. If it is empty, no client
// counts as outside the cluster.
type DetectLocal struct {
	CIDRs           []netip.Prefix // addresses of the cluster's pods
	NodeCIDRs       bool           // addresses of this node's pods, from its Node
	Interface       string         // the bridge of this node's pods
	InterfacePrefix string         // prefix of the names of this node's pods' interfaces
}

// ByInterface reports whether pods are recognised by interfaces, not addresses.
func (d DetectLocal) ByInterface() bool { return d.Interface != "" || d.InterfacePrefix != "" }

// Node has the used parts of this node's Node.
type Node struct {
	Zone     string
	Addrs    []netip.Addr   // primary addresses, at most one per family
	PodCIDRs []netip.Prefix // of this node's pods
}

// Model computes the State that the kernel should have. It is not safe for
// concurrent use; [Proxier] owns one.
type Model struct {
	config   Config
	node     Node
	local    []netip.Addr
	cidrs    map[string][]netip.Prefix // by ServiceCIDR object
	services map[Name]Service
	slices   map[Name][]Slice // by Service, sorted by name
	owner    map[Name]Name    // Service of each slice

	made     map[Name]made // what each Service added to want
	claims   map[Frontend][]claim
	elements map[Element]int // reference counts of elements that several Services may need
	prefixes map[netip.Prefix]int
	base     []netip.Prefix // current service CIDRs
	pods     []Element      // current pod CIDRs
	health   map[uint16]HealthCheck
	hosts    hosts

	healthChanged bool

	dirty    map[Name]struct{}
	allDirty bool
	want     State
	touched  Touched
}

// made has what one Service added.
type made struct {
	frontends []Frontend
	elements  []Element
	prefixes  []netip.Prefix
	health    HealthCheck
}

// NewModel returns a Model without objects.
func NewModel(config Config) *Model {
	config.Scheduler = cmp.Or(config.Scheduler, "rr")
	m := &Model{
		config:   config,
		cidrs:    map[string][]netip.Prefix{},
		services: map[Name]Service{},
		slices:   map[Name][]Slice{},
		owner:    map[Name]Name{},
		made:     map[Name]made{},
		claims:   map[Frontend][]claim{},
		elements: map[Element]int{},
		prefixes: map[netip.Prefix]int{},
		health:   map[uint16]HealthCheck{},
		hosts:    hosts{known: map[string][]netip.Addr{}},
		dirty:    map[Name]struct{}{},
		want:     NewState(),
		touched:  NewTouched(),
	}
	m.holdPods()
	return m
}

// holdPods updates the elements for the pods' addresses.
func (m *Model) holdPods() {
	var configured []netip.Prefix
	switch d := m.config.DetectLocal; {
	case d.ByInterface():
	case d.NodeCIDRs:
		configured = m.node.PodCIDRs
	default:
		configured = d.CIDRs
	}
	var pods []Element
	for _, p := range podCIDRs(configured) {
		pods = append(pods, Element{Set: SetPodCIDRs, Prefix: p})
	}
	for _, p := range outermost(configured) {
		pods = append(pods, Element{Set: SetInside, Prefix: p})
	}
	for _, e := range pods {
		m.hold(e)
	}
	for _, e := range m.pods {
		m.release(e)
	}
	m.pods = pods
}

// podCIDRs uses all addresses for a family without configuration: then no source
// is outside, and none is masqueraded for that reason.
func podCIDRs(configured []netip.Prefix) []netip.Prefix {
	list := slices.Clone(configured)
	for _, all := range []string{"0.0.0.0/0", "::/0"} {
		all := netip.MustParsePrefix(all)
		if !slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Addr().Is4() == all.Addr().Is4() }) {
			list = append(list, all)
		}
	}
	return outermost(list)
}

// Want returns the State that the kernel should have. It belongs to the Model,
// and changes with the next [Model.Update].
func (m *Model) Want() State { return m.want }

// Ready reports whether the node's address is known. Nothing can be planned
// before.
func (m *Model) Ready() bool { return len(m.node.Addrs) > 0 }

// SetService adds or replaces a Service.
func (m *Model) SetService(s Service) {
	m.services[s.Name] = s
	m.dirty[s.Name] = struct{}{}
}

// DeleteService deletes a Service.
func (m *Model) DeleteService(name Name) {
	delete(m.services, name)
	m.dirty[name] = struct{}{}
}

// SetSlice adds or replaces an EndpointSlice.
func (m *Model) SetSlice(s Slice) {
	if old, ok := m.owner[s.Name]; ok && old != s.Service {
		m.DeleteSlice(s.Name)
	}
	m.owner[s.Name] = s.Service
	list := m.slices[s.Service]
	if at, found := slices.BinarySearchFunc(list, s, compareSlice); found {
		list[at] = s
	} else {
		m.slices[s.Service] = slices.Insert(list, at, s)
	}
	m.dirty[s.Service] = struct{}{}
	m.setAPIServers(s)
}

// DeleteSlice deletes an EndpointSlice.
func (m *Model) DeleteSlice(name Name) {
	service, ok := m.owner[name]
	if !ok {
		return
	}
	delete(m.owner, name)
	m.slices[service] = slices.DeleteFunc(m.slices[service], func(s Slice) bool { return s.Name == name })
	if len(m.slices[service]) == 0 {
		delete(m.slices, service)
	}
	m.dirty[service] = struct{}{}
}

// SetNode sets the description of this node. If it has no address, the previous
// ones stay: a Node may lose its addresses while it is registered again.
func (m *Model) SetNode(n Node) {
	if len(n.Addrs) == 0 {
		n.Addrs = m.node.Addrs
	}
	changed := m.node.Zone != n.Zone || !slices.Equal(m.node.Addrs, n.Addrs)
	moved := !slices.Equal(m.node.PodCIDRs, n.PodCIDRs)
	m.node = n
	m.SetHost("this node", n.Addrs)
	m.allDirty = m.allDirty || changed
	if moved {
		m.holdPods()
	}
}

// SetLocalAddresses sets the addresses of this host. Only [Config.NodePorts] uses
// them.
func (m *Model) SetLocalAddresses(addrs []netip.Addr) {
	addrs = slices.SortedFunc(slices.Values(addrs), netip.Addr.Compare)
	if len(m.config.NodePorts) > 0 && !slices.Equal(m.local, addrs) {
		m.local = addrs
		m.allDirty = true
	}
}

// SetServiceCIDR adds or replaces the prefixes of a ServiceCIDR object; nil
// deletes it.
func (m *Model) SetServiceCIDR(object string, prefixes []netip.Prefix) {
	if slices.Equal(m.cidrs[object], prefixes) {
		return
	}
	if prefixes == nil {
		delete(m.cidrs, object)
	} else {
		m.cidrs[object] = prefixes
	}
	m.allDirty = true
}

// nodePortAddrs returns the addresses that serve NodePorts.
func (m *Model) nodePortAddrs() []netip.Addr {
	if len(m.config.NodePorts) == 0 {
		return m.node.Addrs
	}
	var chosen []netip.Addr
	for _, a := range m.local {
		if slices.ContainsFunc(m.config.NodePorts, func(p netip.Prefix) bool { return p.Contains(a) }) {
			chosen = append(chosen, a)
		}
	}
	return chosen
}

// options returns the options of all virtual servers of s.
func (m *Model) options(s Service) Options {
	o := Options{Scheduler: cmp.Or(s.Tuning.Scheduler, m.config.Scheduler)}
	switch {
	case s.Tuning.HasFlags:
		o.Flags = s.Tuning.Flags
	case o.Scheduler == "mh":
		o.Flags = FlagSched2 // otherwise all connections of one client would go to one endpoint
	}
	if s.Affinity > 0 {
		o.Flags |= FlagPersistent
		o.Timeout = uint32(s.Affinity.Seconds())
	}
	return o
}

// outermost drops prefixes that lie inside others, and duplicates.
func outermost(prefixes []netip.Prefix) []netip.Prefix {
	set := map[netip.Prefix]struct{}{}
	for _, p := range prefixes {
		set[p.Masked()] = struct{}{}
	}
	var out []netip.Prefix
	for _, p := range slices.SortedFunc(maps.Keys(set), comparePrefix) {
		// In this order a prefix comes before those that it contains.
		if n := len(out); n == 0 || !out[n-1].Contains(p.Addr()) {
			out = append(out, p)
		}
	}
	return out
}
