// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"fmt"
	"net/netip"
	"strings"
)

const xmlHeader = `<?xml version="1.0" encoding="utf-8"?>` + "\n"

// ZonePath is the file of the zone for pods.
const ZonePath = "/etc/firewalld/zones/muster.xml"

// Zone returns a zone of firewalld for the sources whose packets are all forwarded, or "" if there are none.
// A policy is not enough: firewalld 2.3 applies none between two interfaces that are bound to no zone, such as
// the pods' bridge and the tunnel (fw_policy.py, _ingress_egress_zone).
func (r Rules) Zone() string {
	var sources strings.Builder
	for _, a := range r.Forward {
		if a.To.IsValid() || a.Ports != "" {
			continue
		}
		for _, from := range a.From {
			// firewalld fails if two zones have the same source, and an administrator may have bound this one.
			for _, half := range halves(from) {
				fmt.Fprintf(&sources, "  <source address=%q/>\n", half)
			}
		}
	}
	if sources.Len() == 0 {
		return ""
	}
	return xmlHeader + "<zone target=\"ACCEPT\">\n  <short>muster</short>\n  <description>the pods of the cluster</description>\n" + sources.String() + "</zone>\n"
}

func halves(p netip.Prefix) []netip.Prefix {
	if p.IsSingleIP() {
		return []netip.Prefix{p}
	}
	bytes := p.Addr().AsSlice()
	bytes[p.Bits()/8] |= 0x80 >> (p.Bits() % 8)
	upper, _ := netip.AddrFromSlice(bytes) // of an address
	return []netip.Prefix{netip.PrefixFrom(p.Addr(), p.Bits()+1), netip.PrefixFrom(upper, p.Bits()+1)}
}

// Policy is a policy of firewalld for packets from all zones (firewalld.policy(5)).
type Policy struct {
	Name, About string
	To          string // the egress zone: HOST or ANY
	Rules       []Accept
}

// Path returns the policy's file.
func (p Policy) Path() string { return "/etc/firewalld/policies/" + p.Name + ".xml" }

// XML returns the content of the policy's file.
func (p Policy) XML() string {
	var out strings.Builder
	out.WriteString(xmlHeader)
	fmt.Fprintf(&out, "<policy target=\"CONTINUE\">\n  <short>%s</short>\n  <description>%s</description>\n", p.Name, p.About)
	fmt.Fprintf(&out, "  <ingress-zone name=\"ANY\"/>\n  <egress-zone name=%q/>\n", p.To)
	for _, a := range p.Rules {
		out.WriteString(a.firewalld())
	}
	out.WriteString("</policy>\n")
	return out.String()
}

// firewalld returns a rule for each address, as it can have only one.
func (a Accept) firewalld() string {
	if a.Translated { // firewalld accepts these before all policies (core/nftables.py, build_default_rules)
		return ""
	}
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
