// SPDX-License-Identifier: Apache-2.0

package machines

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/muster-project/muster/internal/inventoryfile/draft"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/inventory"
)

// Draft returns the first inventory file for machines. The first of them get the control plane.
func Draft(cluster string, all []Machine) *draft.Draft {
	d := &draft.Draft{About: "`muster inventory check` finds mistakes in this file, `muster check` tests the machines, and `muster init` " +
		"installs the cluster. After a change of this file, `muster apply` changes the cluster."}
	names, addresses := namesOf(all), addressesOf(all)
	for i, m := range all {
		h := draft.Host{Name: names[i], Roles: roles(i, len(all)), Comment: m.String(), SSH: draft.SSH{User: m.Login.User, Port: m.Login.Port, HostKey: m.Login.HostKey}}
		if addresses[i].IsValid() {
			h.Address = draft.Addresses{addresses[i].String()}
		}
		if m.Login.Host != addresses[i].String() {
			h.SSH.Host = m.Login.Host
		}
		d.Hosts = append(d.Hosts, h)
	}
	d.ShareSSH()
	d.Set(inventory.APIVersion, "apiVersion")
	d.Set(cluster, "cluster")
	d.Set(kubernetes.Newest().Version, "kubernetes")
	d.Set(true, "prepare")
	d.Say("prepare", "muster installs the packages that the hosts lack, and turns their swap off. With false, it only reports these.")
	d.Say("cluster", "The name is also that of the context in your kubeconfig. It cannot be changed later.")
	d.Say("kubernetes", "For an upgrade, write a newer release here and run `muster apply`.")
	if slices.ContainsFunc(addresses, func(a netip.Addr) bool { return a.Is6() }) {
		d.Set([]string{"fd00:244::/48"}, "network", "pods")
		d.Set([]string{"fd00:96::/112"}, "network", "services")
	}
	d.Say("hosts", explained(all))
	return d
}

// explained returns the comment above the hosts.
func explained(all []Machine) string {
	lines := []string{"control-plane runs the API, etcd is its database, and worker runs your pods."}
	switch n := planes(len(all)); {
	case n == 1 && len(all) > 2:
		lines = append(lines, "Give three hosts the roles control-plane and etcd, and the cluster survives the loss of one.")
	case n == 1:
		lines = append(lines, "With three hosts or more, three control planes survive the loss of one: `muster join` adds hosts.")
	default:
		lines = append(lines, "Three control planes survive the loss of one. To keep the API's address reachable too, set api: {vip: ADDRESS} to an unused address in their network.")
	}
	zones := make(map[string]bool)
	for _, m := range all {
		zones[m.TimeZone] = true
	}
	if zone := all[0].TimeZone; len(zones) == 1 && zone != "" {
		lines = append(lines, "The machines have the time zone "+zone+", which CronJobs use unless they name another.")
	} else if len(zones) > 1 {
		lines = append(lines, "The machines have different time zones: CronJobs should name theirs (spec.timeZone).")
	}
	if slices.ContainsFunc(all, func(m Machine) bool { return m.Kubernetes != "" }) {
		lines = append(lines, "Some machines already have a cluster, as noted beside them: `muster check` shows what blocks the install.")
	}
	return strings.Join(lines, "\n")
}

// planes returns how many of some machines get the control plane.
func planes(machines int) int {
	if machines < 3 {
		return 1
	}
	return 3
}

// roles returns the roles of a machine. Control planes run pods, too, unless there are three other machines for them.
func roles(i, machines int) []inventory.Role {
	n := planes(machines)
	switch {
	case i >= n:
		return []inventory.Role{inventory.Worker}
	case machines-n < 3 && (n > 1 || machines == 1):
		return []inventory.Role{inventory.ControlPlane, inventory.Etcd, inventory.Worker}
	}
	return []inventory.Role{inventory.ControlPlane, inventory.Etcd}
}

// namesOf returns names for nodes: those of the machines without their domains, if they differ.
func namesOf(all []Machine) []string {
	names := make([]string, len(all))
	for i, m := range all {
		name, _, _ := strings.Cut(m.Name, ".")
		names[i] = strings.ToLower(strings.ReplaceAll(name, "_", "-"))
	}
	given := slices.Clone(names)
	for i, name := range given {
		same := 0
		for _, other := range given {
			if other == name {
				same++
			}
		}
		if same > 1 || len(content.IsDNS1123Label(name)) > 0 || name == "localhost" {
			names[i] = fmt.Sprintf("node-%d", i+1)
		}
	}
	return names
}

// addressesOf returns where the machines reach each other: in a network that all of them are in, a private one if
// there is one. Otherwise it is where each connects from.
func addressesOf(all []Machine) []netip.Addr {
	var best []netip.Addr
	rank := 0
	for _, p := range all[0].Addresses {
		found := make([]netip.Addr, len(all))
		for i, m := range all {
			if at := slices.IndexFunc(m.Addresses, func(other netip.Prefix) bool { return other.Masked() == p.Masked() }); at >= 0 {
				found[i] = m.Addresses[at].Addr()
			}
		}
		if slices.Contains(found, netip.Addr{}) {
			continue
		}
		if r := rankOf(p.Addr()); r > rank {
			best, rank = found, r
		}
	}
	if best != nil {
		return best
	}
	for _, m := range all {
		address := m.Outward
		if !address.IsValid() {
			address, _ = netip.ParseAddr(m.Login.Host) // invalid if it is a name
		}
		best = append(best, address)
	}
	return best
}

// rankOf prefers IPv4, and then private networks.
func rankOf(a netip.Addr) int {
	rank := 1
	if a.IsPrivate() {
		rank++
	}
	if a.Is4() {
		rank += 2
	}
	return rank
}
