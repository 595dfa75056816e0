// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"fmt"
	"math/bits"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// check reports faults between parts of the file. A fault within one part was
// reported when the part was read, and is not reported again.
func check(r *reader, f file) {
	for _, key := range []string{"apiVersion", "cluster", "kubernetes", "hosts"} {
		r.require("", key)
	}
	checkPresent(r, f.hosts)
	checkUnique(r, f.hosts)
	if len(f.hosts) > 0 {
		checkRoles(r, f.hosts)
	}
	checkNetwork(r, f)
	checkVIP(r, f)
	checkChoices(r, f)
	checkLoadBalancer(r, f)
	checkUnderlay(r, f)
	checkRegistries(r, f)
	checkSettings(r, f)
	checkIngress(r, f)
	checkEvents(r, f)
	checkSetup(r, f)
	checkDNS(r, f)
	checkIssuers(r, f)
	checkPools(r, f)
}

// require reports a key that the mapping at path must have.
func (r *reader) require(path, key string) {
	if !r.given(child(path, key)) && !slices.Contains(r.keyless, path) {
		r.fault(path, "", "%s is missing", key)
	}
}

// clean reports whether nothing at or below the path is a fault.
func (r *reader) clean(path string) bool {
	return !slices.ContainsFunc(r.faults, func(f Fault) bool {
		rest, below := strings.CutPrefix(f.Path, path)
		return below && (rest == "" || rest[0] == '.' || rest[0] == '[')
	})
}

func checkPresent(r *reader, hosts []hostText) {
	for _, h := range hosts {
		r.require(h.path, "name")
		r.require(h.path, "address")
		roles := child(h.path, "roles")
		if len(h.Roles) == 0 && r.clean(roles) && !slices.Contains(r.keyless, h.path) {
			r.fault(h.path, "roles: control-plane, etcd, worker", "no roles")
		}
	}
	if r.given("hosts") && len(hosts) == 0 && r.clean("hosts") {
		r.fault("hosts", "add one: {name: cp-1, address: 10.0.0.11, roles: [control-plane, etcd, worker]}", "no hosts")
	}
}

func checkUnique(r *reader, hosts []hostText) {
	names, addresses, endpoints := map[string]string{}, map[string]string{}, map[string]string{}
	once := func(seen map[string]string, what, value, path string) {
		if value == "" {
			return
		}
		if first, again := seen[value]; again {
			r.fault(path, "give each host its own", "%s %s is that of %s too", what, value, r.at(first))
			return
		}
		seen[value] = path
	}
	for _, h := range hosts {
		once(names, "name", h.Name, child(h.path, "name"))
		before := len(r.faults)
		for _, a := range h.addresses {
			once(addresses, "address", a.String(), a.path)
		}
		if h.Address.IsValid() && len(r.faults) == before { // the same address has the same endpoint: report one of them
			once(endpoints, "ssh endpoint", h.ssh.endpoint(h.Address.String()), child(h.path, "ssh"))
		}
	}
}

// endpoint names the address that SSH connects to. Behind different bastions the
// same address may be different machines.
func (s sshText) endpoint(address string) string {
	host, port := s.Host, s.Port
	if host == "" {
		host = address
	}
	if port == 0 {
		port = 22
	}
	out := host + " port " + strconv.Itoa(port)
	for b := s.bastion; b != nil; b = b.bastion {
		out += " through " + b.Host + " port " + strconv.Itoa(b.Port)
	}
	return out
}

// checkRoles counts the roles that could be read. While a host's roles are
// unknown, only too many hosts with a role are a fault.
func checkRoles(r *reader, hosts []hostText) {
	planes, members := having(hosts, ControlPlane), having(hosts, Etcd)
	unclear := slices.ContainsFunc(hosts, func(h hostText) bool {
		return len(h.Roles) == 0 && (!r.clean(child(h.path, "roles")) || slices.Contains(r.keyless, h.path))
	})
	switch {
	case len(planes) == 0 && unclear:
	case len(planes) == 0:
		r.fault("hosts", "give the role to one host, or to three", "no host has the role control-plane")
	}
	switch n := len(members); {
	case n <= 5 && unclear:
	case n == 0:
		r.fault("hosts", "give the role to 1, 3 or 5 hosts", "no host has the role etcd")
	case n > 5:
		r.fault("hosts", "use 5", "%d hosts have the role etcd (%s): each member above 5 makes every write slower", n, strings.Join(members, ", "))
	case n%2 == 0:
		r.fault("hosts", fmt.Sprintf("use %d or %d", n-1, n+1), "%d hosts have the role etcd (%s): %d members tolerate %s",
			n, strings.Join(members, ", "), n, asFewer[n])
	}
}

// asFewer compares an even number of members with one less.
var asFewer = map[int]string{2: "no failure, as 1 does", 4: "1 failure, as 3 do"}

func having(hosts []hostText, role Role) []string {
	var names []string
	for _, h := range hosts {
		if h.Has(role) {
			names = append(names, h.Name)
		}
	}
	slices.Sort(names)
	return names
}

// checkNetwork checks the CIDRs that could be read, even if others have faults.
func checkNetwork(r *reader, f file) {
	pods, services := r.certain("network.pods"), r.certain("network.services")
	n := &f.inv.Network
	if !pods && !r.given("network.pods") {
		n.Pods = nil // not the default: the file has a value, which is wrong
	}
	if !services && !r.given("network.services") {
		n.Services = nil
	}
	fits := func(key string, list []netip.Prefix) bool {
		if len(list) <= 1 || len(list) == 2 && list[0].Addr().Is4() != list[1].Addr().Is4() {
			return true
		}
		r.fault("network."+key, "one CIDR, or one of IPv4 and one of IPv6", "%d CIDRs, but a cluster can have only one of each IP family", len(list))
		return false
	}
	pods, services = fits("pods", n.Pods) && pods, fits("services", n.Services) && services
	same := pods && services && len(n.Pods) == len(n.Services) && n.Pods[0].Addr().Is4() == n.Services[0].Addr().Is4()
	if pods && services && !same {
		r.fault("network", "list the same families in the same order", "pods and services have different IP families (%s, %s)", n.Pods, n.Services)
	}
	checkSizes(r, f)
	checkOverlap(r, f)
	for _, h := range f.hosts {
		if same && len(h.addresses) > 0 {
			checkFamilies(r, *n, h)
		}
	}
}

// certain reports whether a list of the network is known: it was read without a
// fault, or it is absent and the network has no misspelt key.
func (r *reader) certain(path string) bool {
	beside := slices.ContainsFunc(r.faults, func(f Fault) bool { return f.Path == "network" })
	return r.clean(path) && (r.given(path) || !beside)
}

// checkFamilies requires an address of each IP family, as the kubelet does for a
// node whose pods have both.
func checkFamilies(r *reader, n Network, h hostText) {
	path, has, wants := child(h.path, "address"), len(h.addresses), len(n.Pods)
	switch {
	case has > wants && wants == 1:
		r.fault(path, "remove one, or give pods and services a CIDR of each family", "%d addresses, but the network has one IP family (%s)", has, n.Pods[0])
		return
	case has > wants:
		r.fault(path, "write one of each, in the order of network.pods", "%d addresses, but the network has two IP families", has)
		return
	case has < wants:
		r.fault(path, fmt.Sprintf("write both: [%s, an %s address]", h.Address, family(n.Pods[1].Addr())),
			"one address, but the network has two IP families (%s, %s)", n.Pods[0], n.Pods[1])
		return
	}
	for i, a := range h.addresses {
		if a.Is4() == n.Pods[i].Addr().Is4() {
			continue
		}
		hint := ""
		if has > 1 {
			hint = "write one of each family, in the order of network.pods"
		}
		r.fault(a.path, hint, "%s is not of the cluster's %s IP family (%s)", a.Addr, []string{"primary", "second"}[i], n.Pods[i])
	}
}

func family(a netip.Addr) string {
	if a.Is4() {
		return "IPv4"
	}
	return "IPv6"
}

// checkSizes applies the limits of kube-apiserver (a service CIDR of at most 2^20
// addresses) and of kube-controller-manager (node CIDRs at most
// 16 bits longer than the cluster's). A service CIDR below 256 addresses runs
// out.
func checkSizes(r *reader, f file) {
	n, hosts := f.inv.Network, f.planned()
	for i, p := range n.Services {
		narrow, wide := 12, 24
		if p.Addr().Is6() {
			narrow, wide = 108, 120
		}
		if p.Bits() < narrow || p.Bits() > wide {
			r.fault(fmt.Sprintf("network.services[%d]", i), fmt.Sprintf("use a mask from /%d to /%d", narrow, wide), "%s is too %s", p, misfit(p, narrow))
		}
	}
	for i, p := range n.Pods {
		narrow, node := max(8, n.Mask()-16), n.Mask()
		if p.Addr().Is6() {
			narrow, node = 48, 64
		}
		path := fmt.Sprintf("network.pods[%d]", i)
		switch {
		case p.Bits() < narrow || p.Bits() > node:
			r.fault(path, fmt.Sprintf("use a mask from /%d to /%d", narrow, node), "%s is too %s: every host gets a /%d of it", p, misfit(p, narrow), node)
		case hosts > 1<<(node-p.Bits()):
			r.fault(path, largerCIDR(f, i, max(narrow, node-1-bits.Len(uint(hosts)))), "%s has room for %d hosts of the %d: each gets a /%d", p, 1<<(node-p.Bits()), hosts, node)
		}
	}
}

// misfit compares a mask with the shortest that is allowed.
func misfit(p netip.Prefix, shortest int) string {
	if p.Bits() < shortest {
		return "large"
	}
	return "small"
}

// largerCIDR suggests a replacement for a pod CIDR that is too small: one with
// the given mask that overlaps nothing else in the file, preferably around the
// old one.
func largerCIDR(f file, i, mask int) string {
	n := f.inv.Network
	free := func(p netip.Prefix) bool {
		return !slices.ContainsFunc(n.Services, p.Overlaps) && !slices.ContainsFunc(f.hosts, func(h hostText) bool {
			return slices.ContainsFunc(h.addresses, func(a addressText) bool { return p.Contains(a.Addr) })
		})
	}
	candidates := []netip.Prefix{netip.PrefixFrom(n.Pods[i].Addr(), mask).Masked()}
	if n.Pods[i].Addr().Is4() {
		for second := 255; second >= 0; second-- {
			candidates = append(candidates, netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(second)}), mask).Masked())
		}
	}
	switch at := slices.IndexFunc(candidates, free); at {
	case -1:
	case 0:
		return fmt.Sprintf("write %s: hosts of a running cluster keep their subnets", candidates[0])
	default:
		return fmt.Sprintf("write %s before the install: a running cluster can only move to a larger CIDR that contains its current one", candidates[at])
	}
	return "write a larger CIDR, or raise network.nodeMask before the install"
}

func checkOverlap(r *reader, f file) {
	n := f.inv.Network
	for i, s := range n.Services {
		for _, p := range n.Pods {
			if s.Overlaps(p) {
				r.fault(fmt.Sprintf("network.services[%d]", i), "", "%s overlaps the pods' %s", s, p)
			}
		}
	}
	for _, h := range f.hosts {
		for _, a := range h.addresses {
			for _, p := range n.Pods {
				if p.Contains(a.Addr) {
					r.fault(a.path, "", "%s lies in the pods' %s", a.Addr, p)
				}
			}
			for _, s := range n.Services {
				if s.Contains(a.Addr) {
					r.fault(a.path, "", "%s lies in the services' %s", a.Addr, s)
				}
			}
		}
	}
}
