// SPDX-License-Identifier: Apache-2.0

// Package ports derives from an inventory what firewalls have to let through.
package ports

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// forSSH is the purpose of the rules for SSH.
const forSSH = "SSH"

// Opening is a rule with its hosts.
type Opening struct {
	From, To       Group
	Network, Ports string
	For            string
}

// Group are hosts; a group without hosts are other machines, or addresses.
type Group struct {
	Name  string
	Hosts []inventory.Host
	// Subnets are those of the pools. They stand for the addresses of members, so that no rule changes when one joins.
	Subnets []netip.Prefix
}

func (g Group) has(h inventory.Host) bool {
	return slices.ContainsFunc(g.Hosts, func(other inventory.Host) bool { return other.Name == h.Name })
}

// groupNames are the names of groups, by the roles of their hosts and whether those that run the
// service themselves are left out.
var groupNames = map[string]string{
	"control-plane false": "control planes", "etcd false": "members of etcd", "control-plane worker false": "nodes",
	"control-plane true": "control planes without etcd", "worker etcd true": "hosts without an API server",
}

func groupOf(inv inventory.Inventory, roles, without []inventory.Role) Group {
	key := strings.Trim(fmt.Sprint(roles), "[]") + " " + strconv.FormatBool(len(without) > 0)
	g := Group{Name: cmp.Or(groupNames[key], key)}
	for _, h := range inv.Hosts {
		if slices.ContainsFunc(roles, h.Has) && !slices.ContainsFunc(without, h.Has) {
			g.Hosts = append(g.Hosts, h)
		}
	}
	if slices.Contains(roles, inventory.Worker) && !slices.Contains(without, inventory.Worker) {
		g.Subnets = poolSubnets(inv.Pools...)
	}
	return g
}

func poolSubnets(pools ...inventory.Pool) []netip.Prefix {
	var all []netip.Prefix
	for _, p := range pools {
		all = append(all, p.Subnets...)
	}
	slices.SortFunc(all, netip.Prefix.Compare)
	return slices.Compact(all)
}

// Openings returns all rules of a cluster: those between its hosts by the ports of its services,
// and those for others.
func Openings(inv inventory.Inventory) []Opening {
	var all []Opening
	for _, s := range units.Of(inv) {
		for _, p := range s.Ports {
			var without []inventory.Role
			if p.Own {
				without = s.Roles
			}
			from, to := groupOf(inv, p.From, without), groupOf(inv, s.Roles, nil)
			if p.Number == units.EtcdClientPort && len(to.Hosts) > 1 {
				// A member asks the others for their state.
				all = append(all, Opening{to, to, p.Network, strconv.Itoa(p.Number), p.For})
			}
			others := slices.ContainsFunc(from.Hosts, func(h inventory.Host) bool { return len(to.Hosts) > 1 || !to.has(h) })
			if others || len(from.Subnets) > 0 || len(to.Subnets) > 0 && len(from.Hosts) > 0 {
				all = append(all, Opening{from, to, p.Network, strconv.Itoa(p.Number), p.For})
			}
		}
	}
	nodes := groupOf(inv, []inventory.Role{inventory.ControlPlane, inventory.Worker}, nil)
	if inv.Network.Encapsulation != inventory.Always && inv.Network.Backend != inventory.WireGuard && len(nodes.Hosts)+len(nodes.Subnets) > 1 {
		all = append(all, Opening{nodes, nodes, "any", "", "packets between pods, with their own addresses"})
	}
	all = slices.Concat(all, replicaOpenings(inv), shareOpenings(inv), sshOpenings(inv), ingressOpenings(inv), addressOpenings(inv, nodes))
	first, last := inv.Settings.NodePorts()
	nodePorts := fmt.Sprintf("%d-%d", first, last)
	return append(all,
		Opening{Group{Name: "clients of the API"}, groupOf(inv, []inventory.Role{inventory.ControlPlane}, nil), "tcp", strconv.Itoa(units.APIPort), "kubectl and others"},
		Opening{Group{Name: "clients of Services"}, nodes, "tcp", nodePorts, "NodePorts"},
		Opening{Group{Name: "clients of Services"}, nodes, "udp", nodePorts, "NodePorts"},
	)
}

// addressOpenings returns the rules for addresses that no host has, and for the routers that learn them.
func addressOpenings(inv inventory.Inventory, nodes Group) []Opening {
	var all []Opening
	for _, r := range inv.LoadBalancer.Addresses {
		all = append(all, Opening{Group{Name: "clients of Services"}, Group{Name: rangeName(r)}, "any", "", "load balancer: the ports of your Services"})
	}
	for _, peer := range inv.LoadBalancer.BGP.Peers {
		all = append(all, Opening{nodes, Group{Name: peer.Address.String()}, "tcp", strconv.Itoa(peer.Port), "BGP"})
	}
	for _, r := range inv.Network.Underlay.Addresses {
		all = append(all, Opening{Group{Name: "clients of pods"}, Group{Name: rangeName(r)}, "any", "", "underlay: the ports of your pods"})
	}
	return all
}

// rangeName has spaces, at which a table can break it.
func rangeName(r inventory.AddressRange) string { return r.First.String() + " to " + r.Last.String() }

// ingressOpenings returns the rules for the add-on ingress.
func ingressOpenings(inv inventory.Inventory) []Opening {
	nodes := Group{Name: "nodes with ingress"}
	for _, h := range inv.Hosts {
		if inv.HasIngress(h) {
			nodes.Hosts = append(nodes.Hosts, h)
		}
	}
	if len(nodes.Hosts) == 0 {
		return nil
	}
	var all []Opening
	for _, port := range catalogue.IngressPorts() {
		all = append(all, Opening{Group{Name: "clients of Services"}, nodes, "tcp", strconv.Itoa(port), "ingress"})
	}
	return all
}

// replicaOpenings returns the rule for control planes that keep each other's backups. Workers use the signer's port anyway.
func replicaOpenings(inv inventory.Inventory) []Opening {
	if !slices.ContainsFunc(inv.ReplicaHosts(), func(h inventory.Host) bool { return h.Has(inventory.ControlPlane) }) {
		return nil
	}
	control := groupOf(inv, []inventory.Role{inventory.ControlPlane}, nil)
	return []Opening{{control, control, "tcp", strconv.Itoa(templates.SignerPort), "replicas of backups"}}
}

// shareOpenings returns the rule for hosts that serve each other the bundle. Runs succeed without it.
func shareOpenings(inv inventory.Inventory) []Opening {
	if !inv.SharesBundle() || inv.MostHosts() < 2 {
		return nil
	}
	all := Group{"all hosts", inv.Hosts, poolSubnets(inv.Pools...)}
	return []Opening{{all, all, "tcp", strconv.Itoa(templates.SharePort), "the bundle, during runs (optional)"}}
}

// sshOpenings returns a rule for each port on which hosts have SSH.
func sshOpenings(inv inventory.Inventory) []Opening {
	var all []Opening
	for _, h := range inv.Hosts {
		for _, number := range sshPorts(h) {
			port := strconv.Itoa(number)
			i := slices.IndexFunc(all, func(o Opening) bool { return o.Ports == port })
			if i < 0 {
				i, all = len(all), append(all, Opening{Group{Name: "this computer"}, Group{Name: "hosts with SSH on " + port}, "tcp", port, forSSH})
			}
			all[i].To.Hosts = append(all[i].To.Hosts, h)
		}
	}
	if len(all) == 1 {
		all[0].To.Name = "all hosts"
	}
	for _, p := range inv.Pools {
		members := Group{Name: "pool " + p.Name, Subnets: p.Subnets}
		control := groupOf(inv, []inventory.Role{inventory.ControlPlane}, nil)
		all = append(all, Opening{control, members, "tcp", strconv.Itoa(sshPorts(p.Template)[0]), forSSH})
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

// Addresses returns the addresses of the group's hosts, in their order, except those in Subnets.
func (g Group) Addresses() []netip.Addr {
	var all []netip.Addr
	for _, h := range g.Hosts {
		all = append(all, h.Addresses()...)
	}
	return slices.DeleteFunc(all, func(a netip.Addr) bool {
		return slices.ContainsFunc(g.Subnets, func(p netip.Prefix) bool { return p.Contains(a) })
	})
}
