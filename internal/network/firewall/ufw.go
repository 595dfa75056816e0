// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"cmp"
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"
)

// UFWFiles have the rules that were added to ufw, for IPv4 and IPv6.
func UFWFiles() []string { return []string{"/etc/ufw/user.rules", "/etc/ufw/user6.rules"} }

// ufwMark begins the comment of each rule that muster has added.
const ufwMark = "muster: "

// UFWMatch selects the packets of a rule of ufw, in its own spelling. ufw has one rule for
// each: a second one replaces the first.
type UFWMatch struct {
	Route           bool   // forwarded packets
	Protocol, Ports string // "any" is all
	From, To        string
}

// UFWRule is a rule of ufw.
type UFWRule struct {
	UFWMatch
	Comment string
}

// Ours reports whether muster has added the rule.
func (r UFWRule) Ours() bool { return strings.HasPrefix(r.Comment, ufwMark) }

// Add returns the command that adds the rule.
func (r UFWRule) Add() []string { return append(r.command("allow"), "comment", r.Comment) }

// Line returns the command for a script of an administrator, whose rule muster would not delete.
func (r UFWRule) Line() string {
	return strings.Join(r.command("allow"), " ") + " comment '" + strings.TrimPrefix(r.Comment, ufwMark) + "'\n"
}

// Delete returns the command that deletes the rule.
func (r UFWRule) Delete() []string { return r.command("delete", "allow") }

func (m UFWMatch) command(verb ...string) []string {
	argv := []string{"ufw"}
	if m.Route {
		argv = append(argv, "route")
	}
	argv = append(argv, verb...)
	if m.Protocol != "any" {
		argv = append(argv, "proto", m.Protocol)
	}
	argv = append(argv, "from", m.From, "to", m.To)
	if m.Ports != "any" {
		argv = append(argv, "port", m.Ports)
	}
	return argv
}

// UFW returns the rules for ufw. Those without addresses are for each of the families of own, the
// host's addresses.
func (r Rules) UFW(own []netip.Addr) []UFWRule {
	var all []UFWRule
	seen := map[UFWMatch]bool{}
	for i, a := range slices.Concat(r.Input, r.Forward) {
		if a.Translated { // see UFWSections
			continue
		}
		for _, from := range a.sources(own) {
			to := cmp.Or(a.To, netip.PrefixFrom(from.Addr(), 0).Masked())
			ends := texts([]netip.Prefix{from, to})
			m := UFWMatch{i >= len(r.Input), cmp.Or(a.Network, "any"), cmp.Or(strings.Replace(a.Ports, "-", ":", 1), "any"), ends[0], ends[1]}
			if !seen[m] {
				seen[m] = true
				all = append(all, UFWRule{m, ufwMark + strings.ReplaceAll(a.For, "'", "")}) // ufw refuses this character
			}
		}
	}
	return all
}

// sources returns From, or prefixes of all addresses.
func (a Accept) sources(own []netip.Addr) []netip.Prefix {
	if len(a.From) > 0 {
		return a.From
	}
	if a.To.IsValid() {
		own = []netip.Addr{a.To.Addr()}
	}
	var all []netip.Prefix
	for _, address := range own {
		all = append(all, netip.PrefixFrom(address, 0).Masked())
	}
	return all
}

// ParseUFW returns the rules in one of UFWFiles that a UFWMatch describes, whatever their
// action. ufw itself reads them from these comments (backend_iptables.py, _read_rules):
//
//	### tuple ### [route:]ACTION PROTOCOL PORTS TO SOURCE-PORTS FROM [APPLICATIONS] DIRECTION [comment=HEX]
func ParseUFW(text string) []UFWRule {
	var all []UFWRule
	for line := range strings.Lines(text) {
		tuple, is := strings.CutPrefix(line, "### tuple ### ")
		tuple, comment, _ := strings.Cut(strings.TrimSpace(tuple), " comment=")
		f := strings.Fields(tuple)
		if !is || len(f) != 7 || f[4] != "any" || f[6] != "in" {
			continue
		}
		decoded, _ := hex.DecodeString(comment) // what cannot be decoded is not muster's
		all = append(all, UFWRule{UFWMatch{strings.HasPrefix(f[0], "route:"), f[1], f[2], f[5], f[3]}, string(decoded)})
	}
	return all
}
