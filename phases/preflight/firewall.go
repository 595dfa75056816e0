// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/network/ports"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
)

// isNew reports whether a host is part of no cluster yet, neither of muster nor of kubeadm.
func isNew(f facts.Facts) bool { return f.Cluster == "" && f.Kubeadm == nil }

// managesFirewall reports whether muster adds its rules to a host's ufw or firewalld. Without the
// key it does not begin to on a host of a running cluster.
func managesFirewall(inv inventory.Inventory, f facts.Facts) bool {
	if open := inv.Network.OpenFirewall; open != nil {
		return *open && len(f.System.Firewalls) > 0
	}
	return len(f.System.Firewalls) > 0 && (f.System.Managed || isNew(f))
}

// opens reports whether the next run adds rules to the host's firewall, which may drop any
// packet of another host until then.
func opens(s subject) bool {
	return managesFirewall(s.inventory, s.facts) && s.facts.System.Opened != s.rules().Added(s.host).Sum()
}

// Opening returns the hosts to whose ufw or firewalld the next run adds rules.
func Opening(inv inventory.Inventory, all map[string]facts.Facts) []string {
	rules := sync.OnceValue(func() ports.Hosts { return ports.OfHosts(inv) })
	var hosts []string
	for _, h := range inv.Hosts {
		if opens(subject{inventory: inv, host: h, facts: all[h.Name], rules: rules}) {
			hosts = append(hosts, h.Name)
		}
	}
	return hosts
}

// openBlocked is blocked for a host whose own firewall is not about to be opened.
func openBlocked(s subject, spare bool) string {
	if len(s.facts.Blocked) == 0 || opens(s) {
		return ""
	}
	return blocked(s, spare)
}

// unmanagedFirewall finds ufw and firewalld where muster adds no rules, unless the administrator
// of a running cluster has chosen that.
func unmanagedFirewall(s subject) string {
	if managesFirewall(s.inventory, s.facts) || s.inventory.Network.OpenFirewall != nil && !isNew(s.facts) {
		return ""
	}
	return join("muster adds no rules to", s.facts.System.Firewalls)
}

// dropsPods lists the chains that drop what the host forwards for its pods.
func dropsPods(s subject) string {
	if !s.host.IsNode() {
		return ""
	}
	ufw := managesFirewall(s.inventory, s.facts) && slices.Contains(s.facts.System.Firewalls, step.UFW)
	return join("policy drop:", slices.DeleteFunc(slices.Clone(s.facts.Firewall.Drops), func(chain string) bool {
		family, _, _ := strings.Cut(chain, " ")
		dropped := func(pods netip.Prefix) bool {
			accepts := func(p netip.Prefix) bool { return p.Bits() <= pods.Bits() && p.Contains(pods.Addr()) }
			return (family == "inet" || (family == "ip") == pods.Addr().Is4()) && !slices.ContainsFunc(s.facts.Firewall.Accepts[chain], accepts)
		}
		return ufw && strings.HasSuffix(chain, " filter FORWARD") || !slices.ContainsFunc(s.inventory.Network.Pods, dropped)
	}))
}
