// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-project/muster/inventory"
)

// Accept is a rule of a host's own firewall: packets that it has to accept.
type Accept struct {
	From           []netip.Prefix // of one family; none is all
	To             netip.Prefix   // zero is all
	Network, Ports string         // empty is all
	For            string
}

// family returns the names that nftables and firewalld have for the family of the addresses, or "" if
// there are none.
func (a Accept) family() (nftables, firewalld string) {
	one := a.To
	if len(a.From) > 0 {
		one = a.From[0]
	}
	switch {
	case !one.IsValid():
		return "", ""
	case one.Addr().Is4():
		return "ip", "ipv4"
	}
	return "ip6", "ipv6"
}

// HostFirewall returns the rules of a host's own firewall, for packets to the host and for those that it
// forwards to and from pods.
func HostFirewall(inv inventory.Inventory, host inventory.Host) (input, forward []Accept) {
	for _, o := range openings(inv) {
		if !o.to.has(host) || o.network == "any" {
			continue
		}
		accept := Accept{Network: o.network, Ports: o.ports, For: o.reason}
		if len(o.from.hosts) == 0 {
			input = append(input, accept)
			continue
		}
		others := slices.DeleteFunc(slices.Clone(o.from.hosts), func(h inventory.Host) bool { return h.Name == host.Name })
		for _, is4 := range []bool{true, false} {
			accept.From = nil
			for _, a := range addresses(others) {
				if a.Is4() == is4 {
					accept.From = append(accept.From, netip.PrefixFrom(a, a.BitLen()))
				}
			}
			if len(accept.From) > 0 {
				input = append(input, accept)
			}
		}
	}
	if !host.IsNode() {
		return input, nil
	}
	for _, pods := range inv.Network.AllPods() {
		input = append(input, Accept{From: []netip.Prefix{pods}, For: "pods"})
		forward = append(forward, Accept{From: []netip.Prefix{pods}, For: "from pods"}, Accept{To: pods, For: "to pods"})
	}
	for _, cidr := range inv.Network.Services {
		input = append(input, Accept{To: cidr, For: "Services"})
	}
	// IPVS receives packets as those for the host.
	for _, pool := range inv.LoadBalancer.Addresses {
		for _, p := range pool.Prefixes() {
			input = append(input, Accept{To: p, For: "load balancer"})
		}
	}
	return input, forward
}

// missingRules returns a comment on rules that muster does not know.
func missingRules(inv inventory.Inventory, host inventory.Host) string {
	const ssh = "# Compare the port of SSH with `sshd -T | grep ^port` on the host.\n"
	if inv.Network.CNI != inventory.CustomCNI || !host.IsNode() {
		return ssh
	}
	return ssh + "# " + strings.ReplaceAll(customPorts, "\n", "\n# ") + "\n"
}

// Nftables returns the rules of a host's own firewall, as nft reads them in its chains with the hooks
// input and forward.
func Nftables(inv inventory.Inventory, host inventory.Host) string {
	input, forward := HostFirewall(inv, host)
	var out strings.Builder
	out.WriteString(missingRules(inv, host))
	fmt.Fprintf(&out, "# %s: in the chain with the hook input\n", host.Name)
	out.WriteString("ct state established,related accept\niif lo accept\nmeta l4proto { icmp, ipv6-icmp } accept\n")
	for _, a := range input {
		out.WriteString(a.nftables())
	}
	if len(forward) > 0 {
		out.WriteString("# in the chain with the hook forward\n")
	}
	if len(inv.API.VIP) > 0 && host.Has(inventory.ControlPlane) {
		out.WriteString("ct status dnat accept comment \"api.vip, while the API server restarts\"\n")
	}
	for _, a := range forward {
		out.WriteString(a.nftables())
	}
	return out.String()
}

func (a Accept) nftables() string {
	family, _ := a.family()
	rule := ""
	if from := strings.Join(texts(a.From), ", "); len(a.From) > 1 {
		rule += fmt.Sprintf("%s saddr { %s } ", family, from)
	} else if from != "" {
		rule += fmt.Sprintf("%s saddr %s ", family, from)
	}
	if a.To.IsValid() {
		rule += fmt.Sprintf("%s daddr %s ", family, a.To)
	}
	if a.Ports != "" {
		rule += fmt.Sprintf("%s dport %s ", a.Network, a.Ports)
	}
	return fmt.Sprintf("%saccept comment %q\n", rule, a.For)
}

// texts returns prefixes as text, and those of a single address as that.
func texts(prefixes []netip.Prefix) []string {
	var all []string
	for _, p := range prefixes {
		if p.IsSingleIP() {
			all = append(all, p.Addr().String())
		} else {
			all = append(all, p.String())
		}
	}
	return all
}

// Firewalld returns a script that writes the policies of firewalld on a host, and loads them. They apply
// to all zones (firewalld.policy(5)). Established connections, the loopback and ICMP are accepted by
// firewalld itself.
func Firewalld(inv inventory.Inventory, host inventory.Host) string {
	input, forward := HostFirewall(inv, host)
	out := missingRules(inv, host) + fmt.Sprintf("# %s: run this there as root, and again when the hosts of the cluster have changed\nset -e\n", host.Name)
	out += policy("muster-host", "what this host of the cluster accepts", "HOST", input)
	if len(forward) > 0 {
		out += policy("muster-pods", "packets that this host forwards for pods", "ANY", forward)
	}
	return out + "firewall-cmd --check-config\nfirewall-cmd --reload\n"
}

func policy(name, about, to string, rules []Accept) string {
	var out strings.Builder
	fmt.Fprintf(&out, "cat > /etc/firewalld/policies/%s.xml <<'END'\n<?xml version=\"1.0\" encoding=\"utf-8\"?>\n", name)
	fmt.Fprintf(&out, "<policy target=\"CONTINUE\">\n  <short>%s</short>\n  <description>%s</description>\n", name, about)
	fmt.Fprintf(&out, "  <ingress-zone name=\"ANY\"/>\n  <egress-zone name=%q/>\n", to)
	for _, a := range rules {
		out.WriteString(a.firewalld())
	}
	out.WriteString("</policy>\nEND\n")
	return out.String()
}

// firewalld returns a rule for each address, as it can have only one.
func (a Accept) firewalld() string {
	start, rest := "  <rule>", ""
	if _, family := a.family(); family != "" {
		start = fmt.Sprintf("  <rule family=%q>", family)
	}
	if a.To.IsValid() {
		rest += fmt.Sprintf("<destination address=%q/>", a.To)
	}
	if a.Ports != "" {
		rest += fmt.Sprintf("<port port=%q protocol=%q/>", a.Ports, a.Network)
	}
	rest += fmt.Sprintf("<accept/></rule> <!-- %s -->\n", a.For)
	if len(a.From) == 0 {
		return start + rest
	}
	var out strings.Builder
	for _, from := range texts(a.From) {
		fmt.Fprintf(&out, "%s<source address=%q/>%s", start, from, rest)
	}
	return out.String()
}
