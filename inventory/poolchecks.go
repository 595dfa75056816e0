// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"fmt"
	"net/netip"
	"path"
	"slices"
)

func checkPools(r *reader, f file) {
	names := map[string]bool{}
	used := map[netip.Addr]string{}
	for _, h := range f.hosts {
		for _, a := range h.addresses {
			used[a.Addr] = a.path
		}
	}
	members := 0
	for _, p := range f.pools {
		at := p.template.path
		if slices.Contains(r.keyless, at) {
			continue
		}
		if names[p.Name] && p.Name != "" {
			r.fault(child(at, "name"), "give each pool its own", "two pools have the name %s", p.Name)
		}
		names[p.Name] = true
		members += p.Max
		checkPool(r, p)
		checkPoolSubnets(r, f.inv.Network, p)
		checkPoolKey(r, f, p)
		checkSpares(r, p, used)
	}
	if members > maxMembers {
		r.fault("pools", "lower max", "the pools could have %d nodes together, and the limit is %d", members, maxMembers)
	}
}

func checkPool(r *reader, p poolText) {
	at := p.template.path
	for _, key := range []string{"name", "max", "subnet"} {
		r.require(at, key)
	}
	if len(p.Name) > maxPoolName {
		r.fault(child(at, "name"), "", "the name is longer than %d characters", maxPoolName)
	}
	if limit := child(at, "max"); p.Min > p.Max && r.given(limit) && r.clean(limit) {
		r.fault(child(at, "min"), "", "min is %d, which is more than max", p.Min)
	}
	switch driver := r.given(child(at, "driver")); {
	case driver && len(p.Machines) > 0:
		r.fault(at, "remove one of them", "the pool has both a driver and machines")
	case driver:
	case len(p.Machines) == 0:
		r.fault(at, "add driver or machines; see `muster help pools`", "the pool has no source of machines")
	case p.Max > len(p.Machines):
		r.fault(child(at, "max"), "lower it, or add machines", "max is %d, and machines has only %d", p.Max, len(p.Machines))
	}
	if p.template.Kubelet["providerID"] != nil {
		r.fault(child(at, "kubelet")+".providerID", "remove it: the driver can report one for each machine", "all nodes would have the same providerID")
	}
}

func checkPoolSubnets(r *reader, n Network, p poolText) {
	at := child(p.template.path, "subnet")
	if !r.given(at) || !r.clean(at) || !r.clean("network") {
		return
	}
	if !slices.EqualFunc(p.Subnets, n.Pods, func(a, b netip.Prefix) bool { return a.Addr().Is4() == b.Addr().Is4() }) {
		r.fault(at, "write one CIDR for each IP family, in the order of network.pods", "%s and the pods' %s have different IP families", p.Subnets, n.Pods)
	}
	for _, own := range slices.Concat(n.Pods, n.Services) {
		if slices.ContainsFunc(p.Subnets, own.Overlaps) {
			r.fault(at, "write the network of the machines", "it overlaps %s, which is for pods or Services", own)
		}
	}
}

// checkPoolKey requires a key that opens only members, because each control plane gets a copy of it.
func checkPoolKey(r *reader, f file, p poolText) {
	const hint = "create one with `ssh-keygen -t ed25519 -N '' -f pool-key`, and write ssh: {key: pool-key} in the pool"
	at, keys := child(p.template.path, "ssh"), p.template.ssh.Keys
	if !r.clean(at) {
		return
	}
	if len(keys) != 1 || !r.given(child(at, "key")) && !r.given(child(at, "keys")) {
		r.fault(at, hint, "the pool needs exactly one SSH key of its own")
		return
	}
	for _, h := range f.hosts {
		if slices.ContainsFunc(h.ssh.Keys, func(key string) bool { return path.Clean(key) == path.Clean(keys[0]) }) {
			r.fault(at, hint, "%s is also the SSH key of host %s, and the control planes would get a copy of it", keys[0], h.Name)
			return
		}
	}
}

// checkSpares adds the addresses of a pool's machines to used.
func checkSpares(r *reader, p poolText, used map[netip.Addr]string) {
	for i, m := range p.machines {
		spare := p.Machines[i]
		if len(m.written.addresses) == 0 {
			continue
		}
		if err := p.CheckAddresses(spare.Addresses); err != nil && len(p.Subnets) > 0 {
			r.fault(child(m.written.path, "address"), "", "%v", err)
		}
		if !r.given(child(m.written.path, "hostKey")) && p.template.ssh.FirstContact != AcceptNew {
			r.fault(m.written.path, "add it, or set ssh.firstContact to accept-new", "hostKey is missing")
		}
		for _, a := range m.written.addresses {
			if first, again := used[a.Addr]; again {
				r.fault(a.path, "give each machine its own", "address %s is that of %s too", a.Addr, r.at(first))
			}
			used[a.Addr] = a.path
		}
	}
}

// CheckAddresses returns an error unless a machine has one address in each subnet of the pool.
func (p Pool) CheckAddresses(addresses []netip.Addr) error {
	if !slices.EqualFunc(p.Subnets, addresses, netip.Prefix.Contains) {
		return fmt.Errorf("the addresses %s do not match the pool's subnet %s", addresses, p.Subnets)
	}
	return nil
}
