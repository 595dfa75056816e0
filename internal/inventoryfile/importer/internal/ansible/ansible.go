// SPDX-License-Identifier: Apache-2.0

// Package ansible reads static inventories as Ansible does: which groups and variables each host has.
package ansible

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// MaxHosts is as many as an inventory of muster may have.
const MaxHosts = 10000

// ErrTooManyHosts is returned before they are all read.
var ErrTooManyHosts = fmt.Errorf("more than %d hosts: import one cluster at a time", MaxHosts)

// Vars are variables, with their expressions not evaluated.
type Vars = map[string]any

// Host is a host with all that it inherits.
type Host struct {
	Name   string
	File   string // of its first mention
	Line   int
	Groups []string // in the order in which their variables apply
	Vars   Vars
}

// In reports whether the host is in one of the groups.
func (h Host) In(groups ...string) bool {
	return slices.ContainsFunc(h.Groups, func(g string) bool { return slices.Contains(groups, g) })
}

// Inventory is the content of inventory files.
type Inventory struct {
	// Unread names what was skipped.
	Unread []string
	// File is the name of the one that is being read.
	File string

	hosts, groups map[string]*entry
}

// entry is a host or a group.
type entry struct {
	file         string
	line         int
	defined      bool // of a group: it is more than mentioned
	parents      map[string]bool
	vars, inFile Vars // of the inventory, and of group_vars or host_vars
	depth        int  // of a group: the longest way to all
}

const (
	all       = "all"
	ungrouped = "ungrouped"
	priority  = "ansible_group_priority"
)

func newEntry(line int) *entry {
	return &entry{line: line, parents: map[string]bool{}, vars: Vars{}, inFile: Vars{}}
}

// New returns an empty inventory.
func New() *Inventory {
	return &Inventory{hosts: map[string]*entry{}, groups: map[string]*entry{all: newEntry(0), ungrouped: newEntry(0)}}
}

func (inv *Inventory) group(name string) *entry {
	if inv.groups[name] == nil {
		inv.groups[name] = newEntry(0)
	}
	return inv.groups[name]
}

// add adds the hosts of a pattern to a group.
func (inv *Inventory) add(group, pattern string, line int, vars Vars) error {
	pattern, port := cutPort(pattern)
	names, err := expand(pattern)
	if err != nil {
		return err
	}
	for _, name := range names {
		if inv.hosts[name] == nil {
			inv.hosts[name] = newEntry(line)
			if inv.hosts[name].file = inv.File; port != 0 {
				inv.hosts[name].vars["ansible_port"] = port
			}
		}
		if maps.Copy(inv.hosts[name].vars, vars); group != all && group != ungrouped {
			inv.hosts[name].parents[group] = true
		}
	}
	if len(inv.hosts) > MaxHosts {
		return ErrTooManyHosts
	}
	return nil
}

// GroupBy adds the hosts of other groups to a group, as the module group_by does in a playbook.
func (inv *Inventory) GroupBy(group string, others ...string) {
	inv.group(group).defined = true
	for _, h := range inv.hosts {
		if (Host{Groups: inv.ancestors(h)}).In(others...) {
			h.parents[group] = true
		}
	}
}

func (inv *Inventory) ancestors(host *entry) []string {
	if len(host.parents) == 0 {
		return []string{all, ungrouped}
	}
	seen := map[string]bool{all: true}
	var visit func(*entry)
	visit = func(e *entry) {
		for name := range e.parents {
			if !seen[name] {
				seen[name] = true
				visit(inv.groups[name])
			}
		}
	}
	visit(host)
	return slices.Collect(maps.Keys(seen))
}

// measure sets the depth of a group.
func (inv *Inventory) measure(name string) error {
	const measuring = -1
	g := inv.groups[name]
	switch {
	case g.depth == measuring:
		return fmt.Errorf("group %s contains itself", name)
	case g.depth > 0 || name == all:
		return nil
	}
	g.depth = measuring
	deepest := 0
	for _, parent := range slices.Sorted(maps.Keys(g.parents)) {
		if err := inv.measure(parent); err != nil {
			return err
		}
		deepest = max(deepest, inv.groups[parent].depth)
	}
	g.depth = deepest + 1
	return nil
}

func (e *entry) priority() int {
	if n, ok := e.vars[priority].(int); ok {
		return n
	}
	return 1
}

// Hosts returns the hosts by name. Variables apply in this order: those of groups in the inventory and then in
// group_vars, those of the host in the inventory and then in host_vars.
func (inv *Inventory) Hosts() ([]Host, error) {
	for _, name := range slices.Sorted(maps.Keys(inv.groups)) {
		if err := inv.measure(name); err != nil {
			return nil, err
		}
		if !inv.groups[name].defined && name != all && name != ungrouped {
			inv.Unread = append(inv.Unread, "the hosts of group "+name+", which the file does not define")
		}
	}
	var hosts []Host
	for _, name := range slices.Sorted(maps.Keys(inv.hosts)) {
		own := inv.hosts[name]
		h := Host{Name: name, File: own.file, Line: own.line, Groups: inv.ancestors(own), Vars: Vars{}}
		slices.SortFunc(h.Groups, func(a, b string) int {
			x, y := inv.groups[a], inv.groups[b]
			return cmp.Or(cmp.Compare(x.depth, y.depth), cmp.Compare(x.priority(), y.priority()), cmp.Compare(a, b))
		})
		for _, g := range h.Groups {
			maps.Copy(h.Vars, inv.groups[g].vars)
		}
		delete(h.Vars, priority)
		for _, g := range h.Groups {
			maps.Copy(h.Vars, inv.groups[g].inFile)
		}
		maps.Copy(h.Vars, own.vars)
		maps.Copy(h.Vars, own.inFile)
		hosts = append(hosts, h)
	}
	return hosts, nil
}
