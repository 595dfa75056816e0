// SPDX-License-Identifier: Apache-2.0

package proxier

import (
	"math"
	"net/netip"
	"slices"
)

// plan computes the claims of one Service.
func (m *Model) plan(name Name) ([]claim, made) {
	var claims []claim
	var now made
	s, ok := m.services[name]
	if !ok {
		return nil, now
	}
	hairpins, here := map[netip.Addr]struct{}{}, map[netip.Addr]struct{}{}
	for _, ip := range s.ClusterIPs {
		for _, port := range s.Ports {
			c := choose(m.candidates(name, port, ip.Is4()), m.config.Node, m.node.Zone, s.Tuning)
			claims = append(claims, m.claimsOf(s, port, c, ip)...)
			for _, a := range c.hairpins {
				hairpins[a] = struct{}{}
			}
			for _, a := range c.here {
				here[a] = struct{}{}
			}
		}
		claims = append(claims, m.healthClaims(s, ip)...)
		if !slices.ContainsFunc(m.base, func(p netip.Prefix) bool { return p.Contains(ip) }) {
			now.prefixes = append(now.prefixes, hostPrefix(ip))
		}
	}
	for _, c := range claims {
		now.frontends = append(now.frontends, c.frontend)
		if c.split.IsValid() {
			now.elements = append(now.elements, FrontendElement(SetTargets, Frontend{Addr: c.split, Proto: c.frontend.Proto}))
		}
		if c.sets.has(SetCapture) {
			now.elements = append(now.elements, Element{Set: SetExternal, Prefix: hostPrefix(c.frontend.Addr.Addr())})
		}
	}
	for a := range hairpins {
		now.elements = append(now.elements, Element{Set: SetHairpin, Prefix: hostPrefix(a)})
	}
	now.health = HealthCheck{Port: s.HealthPort, Service: name, Local: len(here)}
	return claims, now
}

// claimsOf lists the frontends of one port in the address family of one of
// the Service's ClusterIPs.
func (m *Model) claimsOf(s Service, port Port, c choice, ip netip.Addr) []claim {
	list := frontends{service: s, port: port, choice: c, options: m.options(s), node: m.node.Addrs}
	list.add(ClusterIP, netip.AddrPortFrom(ip, port.Port), s.InternalLocal)
	if s.ExternalLocal {
		list.split = netip.AddrPortFrom(ip, port.Port)
		if s.InternalLocal {
			list.split = netip.AddrPortFrom(ip, spare(s, port))
		}
	}
	for _, e := range m.external(s, port) {
		if e.addr.Addr().Is4() == ip.Is4() {
			list.add(e.kind, e.addr, s.ExternalLocal)
		}
	}
	if s.ExternalLocal && s.InternalLocal && len(list.claims) > 1 {
		list.add(SplitTarget, list.split, false)
	}
	return list.claims
}

// external lists the addresses at which clients outside the cluster reach a port.
func (m *Model) external(s Service, port Port) []place {
	var list []place
	if port.NodePort != 0 {
		for _, a := range m.nodePortAddrs() {
			list = append(list, place{NodePort, netip.AddrPortFrom(a, port.NodePort)})
		}
	}
	for _, a := range m.free(s.ExternalIPs) {
		// An address may be the load balancer's too: then its source ranges
		// apply.
		if !slices.Contains(s.BalancerIPs, a) {
			list = append(list, place{ExternalIP, netip.AddrPortFrom(a, port.Port)})
		}
	}
	for _, a := range m.free(s.BalancerIPs) {
		list = append(list, place{BalancerIP, netip.AddrPortFrom(a, port.Port)})
	}
	return list
}

// healthClaims redirects probes of a load balancer's own address to this node's
// health check server. There is no virtual server, because the packets are for a
// local socket.
func (m *Model) healthClaims(s Service, ip netip.Addr) []claim {
	if s.HealthPort == 0 {
		return nil
	}
	var list []claim
	for _, a := range m.free(s.BalancerIPs) {
		if a.Is4() != ip.Is4() {
			continue
		}
		c := claim{
			owner:    Owner{Service: s.Name, Kind: HealthPort},
			created:  s.Created,
			frontend: Frontend{Addr: netip.AddrPortFrom(a, s.HealthPort), Proto: TCP},
		}
		c.sets.put(SetFrontends, true)
		c.sets.put(SetCapture, true)
		list = append(list, c)
	}
	return list
}

type place struct {
	kind Kind
	addr netip.AddrPort
}

// frontends creates the claims of one Service port.
type frontends struct {
	service Service
	port    Port
	choice  choice
	options Options
	node    []netip.Addr   // the node's addresses
	split   netip.AddrPort // for external frontends; zero if there is none
	claims  []claim
}

func (l *frontends) add(kind Kind, addr netip.AddrPort, local bool) {
	used := l.choice.cluster
	if local {
		used = l.choice.local
	}
	c := claim{
		owner:    Owner{Service: l.service.Name, Port: l.port.Name, Kind: kind},
		created:  l.service.Created,
		frontend: Frontend{Addr: addr, Proto: l.port.Proto},
		server:   Server{Options: l.options, Dests: used},
	}
	c.sets.put(SetOwned, true)
	c.sets.put(SetFrontends, kind != SplitTarget)
	foreign := kind == ExternalIP || kind == BalancerIP // an address that need not be this host's
	c.sets.put(SetCapture, foreign)
	c.sets.put(SetRefused, !l.choice.reachable)
	c.sets.put(SetMasquerade, kind.external() && !local)
	c.sets.put(SetDrop, local && len(used) == 0 && l.choice.reachable)
	if kind.external() && local {
		c.split = l.split
	}
	if kind == BalancerIP {
		c.allowed = l.allowed(addr.Addr())
		c.sets.put(SetRestricted, len(c.allowed) > 0)
	}
	l.claims = append(l.claims, c)
}

// allowed returns the sources that may use a load balancer's address. Some load
// balancers assign it to the node too; then the node's own packets come from it,
// and are permitted if the node is.
func (l *frontends) allowed(balancer netip.Addr) []netip.Prefix {
	var list []netip.Prefix
	node := false
	for _, p := range l.service.SourceRanges {
		if p.Addr().Is4() == balancer.Is4() {
			list = append(list, p)
			node = node || slices.ContainsFunc(l.node, p.Contains)
		}
	}
	if node && !slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Contains(balancer) }) {
		list = append(list, hostPrefix(balancer))
	}
	return list
}

// spare returns a port number that a Service does not use, another one for each
// of its ports. Its ClusterIP with that number is a virtual server that clients
// cannot address.
func spare(s Service, port Port) uint16 {
	used := func(n uint16) bool { return slices.ContainsFunc(s.Ports, func(p Port) bool { return p.Port == n }) }
	skip := slices.Index(s.Ports, port)
	for n := uint16(math.MaxUint16); ; n-- {
		if !used(n) {
			if skip == 0 {
				return n
			}
			skip--
		}
	}
}
