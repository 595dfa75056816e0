// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"fmt"
	"strings"
)

// PolicyDir has the policies of firewalld that are not the distribution's.
const PolicyDir = "/etc/firewalld/policies"

// Policy is a policy of firewalld for packets from all zones (firewalld.policy(5)).
type Policy struct {
	Name, About string
	To          string // the egress zone: HOST or ANY
	Rules       []Accept
}

// Path returns the policy's file.
func (p Policy) Path() string { return PolicyDir + "/" + p.Name + ".xml" }

// XML returns the content of the policy's file.
func (p Policy) XML() string {
	var out strings.Builder
	out.WriteString("<?xml version=\"1.0\" encoding=\"utf-8\"?>\n")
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
