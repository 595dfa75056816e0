// SPDX-License-Identifier: Apache-2.0

package inventory

// index finds hosts without a search.
type index struct {
	hosts  []Host // for which it was created
	byName map[string]int
	byRole map[Role][]Host

	mostHosts int
}

// Indexed returns the inventory with an index, by which Host and WithRole take no longer with more other hosts. It is
// for code that calls them for each host, and changes no host in place. Another slice of hosts ends the index.
func (i Inventory) Indexed() Inventory {
	if i.indexed() {
		return i
	}
	x := &index{hosts: i.Hosts, byName: make(map[string]int, len(i.Hosts)), byRole: map[Role][]Host{}, mostHosts: i.MostHosts()}
	for n, h := range i.Hosts {
		x.byName[h.Name] = n
		for _, r := range h.Roles {
			if x.byRole[r] == nil {
				x.byRole[r] = i.WithRole(r)
			}
		}
	}
	i.index = x
	return i
}

func (i Inventory) indexed() bool {
	return i.index != nil && len(i.Hosts) > 0 && len(i.Hosts) == len(i.index.hosts) && &i.Hosts[0] == &i.index.hosts[0]
}
