// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"net/netip"
	"slices"
)

// Underlay has the addresses of the machines' own network that pods get, if Network.CNI is
// UnderlayCNI. Other pods have those of flannel.
type Underlay struct {
	Addresses []AddressRange // at least one of each IP family of Network.Pods
	// Namespaces are those whose pods get such addresses. AnyNamespace stands for all except
	// kube-system.
	Namespaces []string
}

// AnyNamespace is a value in Underlay.Namespaces, which are otherwise names.
const AnyNamespace = "*"

// Has reports whether the address is one of those for pods.
func (u Underlay) Has(a netip.Addr) bool {
	return slices.ContainsFunc(u.Addresses, AddressRange{a, a}.overlaps)
}

// AllPods returns the networks with all addresses that pods can have.
func (n Network) AllPods() []netip.Prefix {
	all := slices.Clone(n.Pods)
	for _, r := range n.Underlay.Addresses {
		all = append(all, r.Prefixes()...)
	}
	return all
}

func (u *Underlay) keys() []key {
	return []key{
		{"addresses", field(&u.Addresses, func(r *reader, v value) []AddressRange { return r.addressRanges(v, &r.placed.underlay) }).inOneLine(), "",
			"ranges of unused addresses, such as 10.0.0.100-10.0.0.199; required"},
		{"namespaces", field(&u.Namespaces, (*reader).namespaces).inOneLine().as(u.Namespaces), "[\"*\"]",
			"namespaces whose pods get these addresses; * means all except kube-system"},
	}
}

func (r *reader) namespaces(v value) []string {
	all := []string{} // an empty list is not the default
	r.list(v, func(v value) {
		if follow(v.node).Value == AnyNamespace {
			all = append(all, AnyNamespace)
		} else if name := r.label(v); name != "" {
			all = append(all, name)
		}
	})
	return all
}

// checkUnderlay compares the ranges with all other addresses of the file, as checkLoadBalancer does.
func checkUnderlay(r *reader, f file) {
	const path = "network.underlay"
	n := f.inv.Network
	if n.CNI != UnderlayCNI {
		if r.given(path) && r.clean("network.cni") {
			r.fault(path, "write cni: "+UnderlayCNI, "the pods of this cluster have no addresses of the machines' network")
		}
		return
	}
	if n.Backend != HostGateway {
		r.fault("network.backend", "remove it, or write "+HostGateway, "%s does not work with cni: %s, which needs routes without tunnels", n.Backend, UnderlayCNI)
	}
	used := addressesIn(r, f)
	for i, p := range f.underlay {
		checkFree(r, f, p, slices.Concat(f.pool, f.underlay[:i]), used)
	}
	if !r.clean("network.pods") {
		return
	}
	complete := r.clean(path) // otherwise one at fault may be what is missing
	for _, pods := range n.Pods {
		if complete && !slices.ContainsFunc(f.underlay, func(a rangeText) bool { return a.First.Is4() == pods.Addr().Is4() }) {
			r.fault(path, "write addresses: with unused addresses of the nodes' subnet", "no %s addresses for pods", family(pods.Addr()))
		}
	}
	for _, a := range f.underlay {
		if !slices.ContainsFunc(n.Pods, func(p netip.Prefix) bool { return p.Addr().Is4() == a.First.Is4() }) {
			r.fault(a.path, "remove it, or give pods and services a CIDR of that family", "%s has %s addresses, and pods have none", a.text, family(a.First))
		}
	}
}
