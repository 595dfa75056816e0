// SPDX-License-Identifier: Apache-2.0

// Package firewall has the rules of a host's own firewall, and their forms for nftables,
// firewalld and ufw.
package firewall

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Rules are what a host accepts for itself, and what it forwards.
type Rules struct {
	Input   []Accept `json:"Input"`
	Forward []Accept `json:"Forward"`
}

// String returns a line for each rule, as nft reads it after the name of a chain.
func (r Rules) String() string {
	var out strings.Builder
	for _, a := range r.Input {
		out.WriteString("input " + a.Nftables())
	}
	for _, a := range r.Forward {
		out.WriteString("forward " + a.Nftables())
	}
	return out.String()
}

// Sum returns a checksum of the rules.
func (r Rules) Sum() string {
	sum := sha256.Sum256([]byte(r.String()))
	return hex.EncodeToString(sum[:16])
}

// With returns the rules, followed by those of others that they lack.
func (r Rules) With(others Rules) Rules {
	union := func(have, more []Accept) []Accept {
		have = slices.Clip(have)
		for _, a := range more {
			if !slices.ContainsFunc(have, func(b Accept) bool { return a.Nftables() == b.Nftables() }) {
				have = append(have, a)
			}
		}
		return have
	}
	return Rules{union(r.Input, others.Input), union(r.Forward, others.Forward)}
}

// Merge returns the fewest prefixes that contain exactly the addresses, which are sorted and
// distinct. ufw and firewalld need a rule for each prefix.
func Merge(addresses []netip.Addr) []netip.Prefix {
	var all []netip.Prefix
	for _, a := range addresses {
		p := netip.PrefixFrom(a, a.BitLen())
		for len(all) > 0 {
			last := all[len(all)-1]
			both := netip.PrefixFrom(last.Addr(), last.Bits()-1).Masked()
			if last.Bits() != p.Bits() || !both.Contains(p.Addr()) {
				break
			}
			all, p = all[:len(all)-1], both
		}
		all = append(all, p)
	}
	return all
}

// Accept is a rule of a host's own firewall: packets that it has to accept.
type Accept struct {
	From    []netip.Prefix `json:"From"` // of one family; none is all
	To      netip.Prefix   `json:"To"`   // zero is all
	Network string         `json:"Network"`
	Ports   string         `json:"Ports"` // empty is all
	For     string         `json:"For"`
	// Translated limits the rule to connections whose destination the host has translated, unless that was in NotVia.
	Translated bool         `json:"Translated,omitempty"`
	NotVia     netip.Prefix `json:"NotVia,omitzero"`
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

// Nftables returns the rule as a line for nft.
func (a Accept) Nftables() string {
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
	if a.Translated {
		rule += "ct status dnat "
	}
	if a.NotVia.IsValid() {
		rule += fmt.Sprintf("ct original %s daddr != %s ", family, a.NotVia)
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
