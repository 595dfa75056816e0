// SPDX-License-Identifier: Apache-2.0

package workerpool

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"

	"github.com/muster-project/muster/inventory"
)

// memberName matches the name of a member, and captures that of its pool.
var memberName = regexp.MustCompile(`^(.+)-[a-z0-9]{8}$`)

// LeftOutWarning returns the warning about a node that has the name of a member, and is not among the hosts.
// It is empty for other names.
func LeftOutWarning(inv inventory.Inventory, node string) string {
	match := memberName.FindStringSubmatch(node)
	if match == nil {
		return ""
	}
	if _, ok := inv.Pool(match[1]); !ok {
		return ""
	}
	return fmt.Sprintf("%s is left out, because pool %s is paused or has no valid record of it: see `muster scale`", node, match[1])
}

// Host returns a member as a host. Its roles and settings come from the inventory, never from the record.
func (m Member) Host(cluster string, p inventory.Pool) (inventory.Host, error) {
	if !m.belongsTo(p.Name) {
		return inventory.Host{}, errors.New("invalid name")
	}
	if err := p.CheckAddresses(m.Machine.Addresses); err != nil {
		return inventory.Host{}, err
	}
	h := p.Template
	h.Name, h.Address, h.SSH.HostKey = m.Name, m.Machine.Addresses[0], m.Machine.HostKey
	h.SSH.FirstContact = inventory.Refuse // only the pool's leader makes a first contact, and records the key
	if len(m.Machine.Addresses) > 1 {
		h.Second = m.Machine.Addresses[1]
	}
	h.Kubelet = map[string]any{"providerID": m.ProviderID(cluster)}
	maps.Copy(h.Kubelet, p.Template.Kubelet)
	return h, nil
}

// Settled reports whether commands that only read treat the member as one of the hosts. The others are about to join or to leave.
func (m Member) Settled() bool { return m.Phase == Ready || m.Phase == Leaving && m.Problem != "" }

// Extend returns an inventory whose hosts are those of its file and the chosen members. It leaves out
// members that contradict the file, and returns an error for each.
func (all Records) Extend(inv inventory.Inventory, chosen func(Member) bool) (inventory.Inventory, error) {
	inv.Hosts, inv.Pools = slices.Clone(inv.Listed()), slices.Clone(inv.Pools)
	names, addresses := map[string]bool{}, map[netip.Addr]bool{}
	for _, h := range inv.Hosts {
		names[h.Name], addresses[h.Address] = true, true
	}
	var errs []error
	for i := range inv.Pools {
		p := &inv.Pools[i]
		p.Pending = nil
		for _, m := range all.Pools[p.Name].Members {
			if !chosen(m) {
				p.Pending = append(p.Pending, m.Name)
				continue
			}
			h, err := m.Host(inv.Cluster, *p)
			if err == nil && (names[h.Name] || addresses[h.Address]) {
				err = errors.New("a host of the inventory has the same name or address")
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("node %q of pool %s: %w", m.Name, p.Name, err))
				continue
			}
			names[h.Name] = true
			inv.Hosts = append(inv.Hosts, h)
		}
	}
	slices.SortFunc(inv.Hosts, func(a, b inventory.Host) int { return cmp.Compare(a.Name, b.Name) })
	return inv, errors.Join(errs...)
}
