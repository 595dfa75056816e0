// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// Firewall is what the host's rules do to forwarded packets.
type Firewall struct {
	Drops []string // chains whose policy is drop, as "ip filter FORWARD"
	Left  []string // chains of other service proxies and pod networks, one of each
	// Accepts are, for chains of Drops, the source networks whose packets a rule accepts.
	Accepts map[string][]netip.Prefix `json:",omitempty"`
}

// foreignChains identify other service proxies and pod networks.
var foreignChains = []string{"KUBE-SERVICES", "KUBE-ROUTER-FORWARD", "CILIUM_FORWARD", "cali-FORWARD", "CNI-HOSTPORT-DNAT", "FLANNEL-FWD", "ANTREA-FORWARD"}

// firewall lists the chains of nftables, which include those of iptables-nft.
func (g gatherer) firewall(ctx context.Context) {
	if !g.facts.Systemd || g.host.Exec == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, factTimeout)
	defer cancel()
	out, err := g.host.Exec.Run(ctx, nil, "nft", "list", "chains")
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // Missing reports a missing nft
		g.facts.Problems = append(g.facts.Problems, "chains of the firewall: "+err.Error())
	}
	g.facts.Firewall = firewall(string(out))
	for _, chain := range g.facts.Firewall.Drops {
		name := strings.Fields(chain)
		// After an error no rule is known, and the chain counts as one that drops.
		table, _ := g.host.Exec.Run(ctx, nil, "nft", "--stateless", "list", "table", name[0], name[1])
		if accepted := acceptedSources(string(table), name[len(name)-1]); len(accepted) > 0 {
			if g.facts.Firewall.Accepts == nil {
				g.facts.Firewall.Accepts = map[string][]netip.Prefix{}
			}
			g.facts.Firewall.Accepts[chain] = accepted
		}
	}
}

// Rules that have no other condition.
var (
	acceptsSource = regexp.MustCompile(`^ip6? saddr (\S+)( counter)? accept`)
	jumps         = regexp.MustCompile(`^(?:counter )?(?:jump|goto) (\S+)`)
)

// acceptedSources reads the output of `nft list table`, and returns the networks from which a
// chain, or one to which it leads, accepts all packets.
func acceptedSources(table, start string) []netip.Prefix {
	rules := map[string][]string{}
	chain := ""
	for line := range strings.Lines(table) {
		if f := strings.Fields(line); len(f) == 3 && f[0] == "chain" {
			chain = f[1]
		} else {
			rules[chain] = append(rules[chain], strings.TrimSpace(line))
		}
	}
	var all []netip.Prefix
	for next := []string{start}; len(next) > 0; next = next[1:] {
		for _, rule := range rules[next[0]] {
			if m := jumps.FindStringSubmatch(rule); m != nil {
				next = append(next, m[1])
			} else if m := acceptsSource.FindStringSubmatch(rule); m != nil {
				if p, err := netip.ParsePrefix(m[1]); err == nil {
					all = append(all, p)
				}
			}
		}
		delete(rules, next[0])
	}
	return all
}

// firewall reads the output of `nft list chains`.
func firewall(text string) Firewall {
	var f Firewall
	var table, chain string
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		switch {
		case len(fields) < 3:
		case fields[0] == "table":
			table = strings.Join(fields[1:len(fields)-1], " ")
		case fields[0] == "chain":
			chain = fields[1]
			if slices.Contains(foreignChains, chain) && !slices.Contains(f.Left, chain) {
				f.Left = append(f.Left, chain)
			}
		case strings.Contains(line, "hook forward") && strings.Contains(line, "policy drop"):
			f.Drops = append(f.Drops, table+" "+chain)
		}
	}
	return f
}
