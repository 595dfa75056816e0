// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-project/muster/addons/catalogue"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/services"
	"github.com/muster-project/muster/templates"
)

// Ports are what firewalls have to let through; it is what `muster ports -o json` prints.
type Ports struct {
	Schema string      `json:"schema"`
	Rules  []PortRule  `json:"rules"`
	Groups []HostGroup `json:"groups"`
	// Missing says which rules have to be added, as muster does not know them.
	Missing string `json:"missing,omitempty"`
}

// PortRule is a port that has to be open.
type PortRule struct {
	From    string `json:"from"`    // a group of hosts, or clients that are none
	To      string `json:"to"`      // a group of hosts, an address, or "FIRST to LAST"
	Network string `json:"network"` // tcp, udp, or any
	Ports   string `json:"ports"`   // one or a range; empty is all
	For     string `json:"for"`
}

// HostGroup are hosts with the same rules.
type HostGroup struct {
	Name      string       `json:"name"`
	Addresses []netip.Addr `json:"addresses"`
}

// opening is a rule with its hosts.
type opening struct {
	from, to       group
	network, ports string
	reason         string
}

// group are hosts; a group without hosts are other machines, or addresses.
type group struct {
	name  string
	hosts []inventory.Host
}

func (g group) has(h inventory.Host) bool {
	return slices.ContainsFunc(g.hosts, func(other inventory.Host) bool { return other.Name == h.Name })
}

// groupNames are the names of groups, by the roles of their hosts and whether those that run the
// service themselves are left out.
var groupNames = map[string]string{
	"control-plane false": "control planes", "etcd false": "members of etcd", "control-plane worker false": "nodes",
	"control-plane true": "control planes without etcd", "worker etcd true": "hosts without an API server",
}

func groupOf(inv inventory.Inventory, roles, without []inventory.Role) group {
	key := strings.Trim(fmt.Sprint(roles), "[]") + " " + strconv.FormatBool(len(without) > 0)
	g := group{name: cmp.Or(groupNames[key], key)}
	for _, h := range inv.Hosts {
		if slices.ContainsFunc(roles, h.Has) && !slices.ContainsFunc(without, h.Has) {
			g.hosts = append(g.hosts, h)
		}
	}
	return g
}

// openings returns all rules of a cluster: those between its hosts by the ports of its services,
// and those for others.
func openings(inv inventory.Inventory) []opening {
	var all []opening
	for _, s := range services.Of(inv) {
		for _, p := range s.Ports {
			var without []inventory.Role
			if p.Own {
				without = s.Roles
			}
			from, to := groupOf(inv, p.From, without), groupOf(inv, s.Roles, nil)
			others := slices.ContainsFunc(from.hosts, func(h inventory.Host) bool { return len(to.hosts) > 1 || !to.has(h) })
			if others {
				all = append(all, opening{from, to, p.Network, strconv.Itoa(p.Number), p.For})
			}
		}
	}
	nodes := groupOf(inv, []inventory.Role{inventory.ControlPlane, inventory.Worker}, nil)
	if inv.Network.Encapsulation != inventory.Always && inv.Network.Backend != inventory.WireGuard && len(nodes.hosts) > 1 {
		all = append(all, opening{nodes, nodes, "any", "", "packets between pods, with their own addresses"})
	}
	all = slices.Concat(all, shareOpenings(inv), sshOpenings(inv), ingressOpenings(inv), addressOpenings(inv, nodes))
	first, last := inv.Settings.NodePorts()
	nodePorts := fmt.Sprintf("%d-%d", first, last)
	return append(all,
		opening{group{name: "clients of the API"}, groupOf(inv, []inventory.Role{inventory.ControlPlane}, nil), "tcp", strconv.Itoa(services.APIPort), "kubectl and others"},
		opening{group{name: "clients of Services"}, nodes, "tcp", nodePorts, "NodePorts"},
		opening{group{name: "clients of Services"}, nodes, "udp", nodePorts, "NodePorts"},
	)
}

// addressOpenings returns the rules for addresses that no host has, and for the routers that learn them.
func addressOpenings(inv inventory.Inventory, nodes group) []opening {
	var all []opening
	for _, r := range inv.LoadBalancer.Addresses {
		all = append(all, opening{group{name: "clients of Services"}, group{name: rangeName(r)}, "any", "", "load balancer: the ports of your Services"})
	}
	for _, peer := range inv.LoadBalancer.BGP.Peers {
		all = append(all, opening{nodes, group{name: peer.Address.String()}, "tcp", strconv.Itoa(peer.Port), "BGP"})
	}
	for _, r := range inv.Network.Underlay.Addresses {
		all = append(all, opening{group{name: "clients of pods"}, group{name: rangeName(r)}, "any", "", "underlay: the ports of your pods"})
	}
	return all
}

// rangeName has spaces, at which a table can break it.
func rangeName(r inventory.AddressRange) string { return r.First.String() + " to " + r.Last.String() }

// ingressOpenings returns the rules for the add-on ingress.
func ingressOpenings(inv inventory.Inventory) []opening {
	nodes := group{name: "nodes with ingress"}
	for _, h := range inv.Hosts {
		if inv.HasIngress(h) {
			nodes.hosts = append(nodes.hosts, h)
		}
	}
	if len(nodes.hosts) == 0 {
		return nil
	}
	var all []opening
	for _, port := range catalogue.IngressPorts() {
		all = append(all, opening{group{name: "clients of Services"}, nodes, "tcp", strconv.Itoa(port), "ingress"})
	}
	return all
}

// shareOpenings returns the rule for hosts that serve each other the bundle. Runs succeed without it.
func shareOpenings(inv inventory.Inventory) []opening {
	if !inv.SharesBundle() || len(inv.Hosts) < 2 {
		return nil
	}
	all := group{"all hosts", inv.Hosts}
	return []opening{{all, all, "tcp", strconv.Itoa(templates.SharePort), "the bundle, during runs (optional)"}}
}

// sshOpenings returns a rule for each port on which hosts have SSH.
func sshOpenings(inv inventory.Inventory) []opening {
	var all []opening
	for _, h := range inv.Hosts {
		for _, number := range sshPorts(h) {
			port := strconv.Itoa(number)
			i := slices.IndexFunc(all, func(o opening) bool { return o.ports == port })
			if i < 0 {
				i, all = len(all), append(all, opening{group{name: "this computer"}, group{name: "hosts with SSH on " + port}, "tcp", port, "SSH"})
			}
			all[i].to.hosts = append(all[i].to.hosts, h)
		}
	}
	if len(all) == 1 {
		all[0].to.name = "all hosts"
	}
	return all
}

// sshPorts returns the ports on which the SSH server of a host may listen. That of another address than
// the host's own may be forwarded to the usual one.
func sshPorts(h inventory.Host) []int {
	const usual = 22
	port := cmp.Or(h.SSH.Port, usual)
	own := h.SSH.Host == "" || slices.ContainsFunc(h.Addresses(), func(a netip.Addr) bool { return a.String() == h.SSH.Host })
	if own || port == usual {
		return []int{port}
	}
	return []int{usual, port}
}

// customPorts is what the rules lack with a pod network of the user's.
const customPorts = "Add the ports that your pod network uses between nodes, such as UDP 8472 and\nTCP 4240 (Cilium), or UDP 4789 and TCP 5473 (Calico)."

// PortsOf returns what firewalls have to let through in a cluster.
func PortsOf(inv inventory.Inventory) Ports {
	p := Ports{Schema: "muster/ports/v1"}
	if inv.Network.CNI == inventory.CustomCNI {
		p.Missing = customPorts
	}
	for _, o := range openings(inv) {
		p.Rules = append(p.Rules, PortRule{o.from.name, o.to.name, o.network, o.ports, o.reason})
		for _, g := range []group{o.from, o.to} {
			known := slices.ContainsFunc(p.Groups, func(have HostGroup) bool { return have.Name == g.name })
			if !known && len(g.hosts) > 0 {
				p.Groups = append(p.Groups, HostGroup{g.name, addresses(g.hosts)})
			}
		}
	}
	return p
}

func addresses(hosts []inventory.Host) []netip.Addr {
	var all []netip.Addr
	for _, h := range hosts {
		all = append(all, h.Address)
		if h.Second.IsValid() {
			all = append(all, h.Second)
		}
	}
	return all
}
