// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
)

// Mark returns the part of the inventory that a host keeps in a file: the cluster's
// name, and the settings that cannot be changed in a running cluster. Later runs
// compare it with their inventory, and refuse another cluster and harmful edits: a host
// that got the etcd role of another one would start with an empty database.
func Mark(inv inventory.Inventory, h inventory.Host) string {
	var mark strings.Builder
	for _, line := range [][2]string{
		{facts.MarkCluster, inv.Cluster},
		{"host", h.Name},
		{"address", list(h.Addresses())},
		{"control plane", names(inv.WithRole(inventory.ControlPlane))},
		{"etcd", names(inv.WithRole(inventory.Etcd))},
		{"pods", list(inv.Network.Pods)},
		{"services", list(inv.Network.Services)},
		{"domain", inv.Network.Domain},
		{"cni", inv.Network.CNI},
	} {
		fmt.Fprintf(&mark, "%s: %s\n", line[0], line[1])
	}
	if inv.Network.NodeMask != 0 {
		fmt.Fprintf(&mark, "node mask: %d\n", inv.Network.NodeMask)
	}
	return mark.String()
}

// HostName returns the name in the mark of a host, or "" without a mark.
func HostName(mark string) string { return value(mark, "host") }

// value returns what follows a title in the mark of a host, or "".
func value(mark, title string) string {
	for line := range strings.Lines(mark) {
		if text, ok := strings.CutPrefix(line, title+": "); ok {
			return strings.TrimSpace(text)
		}
	}
	return ""
}

// Moved returns the mark of a host with the addresses that the inventory has for it.
func Moved(mark string, h inventory.Host) string {
	lines := strings.SplitAfter(mark, "\n")
	for i, line := range lines {
		if strings.HasPrefix(line, "address: ") {
			lines[i] = "address: " + list(h.Addresses()) + "\n"
		}
	}
	return strings.Join(lines, "")
}

// MovedMembers returns the hosts with data of etcd that have new addresses, if the other members have no quorum.
// They start side by side, and keep their former marks until then, so that a run that was interrupted plans the same.
func MovedMembers(inv inventory.Inventory, all map[string]facts.Facts) []string {
	members := inv.WithRole(inventory.Etcd)
	var moved []string
	withData := 0
	for _, h := range members {
		f, asked := all[h.Name]
		if f.Database || !asked {
			withData++
		}
		if had, _, _ := strings.Cut(value(f.Mark, "address"), ", "); f.Database && had != "" && had != h.Address.String() {
			moved = append(moved, h.Name)
		}
	}
	if withData == 1 || 2*len(moved) < withData {
		return nil
	}
	return moved
}

// WriteMark returns the step that writes the mark of a host.
func WriteMark(inv inventory.Inventory, h inventory.Host) step.File {
	return step.File{Path: facts.ClusterFile, Mode: 0o644, Data: Mark(inv, h)}
}

// Network returns the network of pods and the node mask in the mark of a host.
func Network(mark string) inventory.Network {
	var n inventory.Network
	for line := range strings.Lines(mark) {
		switch title, value, _ := strings.Cut(strings.TrimSpace(line), ": "); title {
		case "pods":
			n.Pods, _ = networks(strings.TrimSpace(line)) // a mark that cannot be read has none
		case "node mask":
			if mask, err := strconv.ParseUint(value, 10, 5); err == nil {
				n.NodeMask = int(mask)
			}
		}
	}
	return n
}

func names(hosts []inventory.Host) string {
	var all []string
	for _, h := range hosts {
		all = append(all, h.Name)
	}
	return strings.Join(all, ", ")
}

func list[T fmt.Stringer](values []T) string {
	var all []string
	for _, v := range values {
		all = append(all, v.String())
	}
	return strings.Join(all, ", ")
}

// follows reports whether a line of the mark may change in a running cluster.
func follows(s subject, had, want string) bool {
	title, _, _ := strings.Cut(want, ": ")
	switch title {
	case "pods":
		pods, known := networks(had)
		return known && s.inventory.Network.Contains(pods) && !s.inventory.Network.PodsBySize
	case "address":
		return true
	case "cni":
		return inventory.CanChangeCNI(strings.TrimPrefix(had, "cni: "), strings.TrimPrefix(want, "cni: "))
	case "control plane", "etcd":
		// One host has to keep the role: new ones copy its keys and database.
		return slices.ContainsFunc(hosts(had), func(name string) bool { return slices.Contains(hosts(want), name) })
	}
	return false
}

// LostRoles returns which roles of a host in its mark the inventory no longer has. The
// mark does not have the role worker.
func LostRoles(h inventory.Host, mark string) []inventory.Role {
	var lost []inventory.Role
	for line := range strings.Lines(mark) {
		title, _, _ := strings.Cut(line, ": ")
		role, ok := map[string]inventory.Role{"control plane": inventory.ControlPlane, "etcd": inventory.Etcd}[title]
		if ok && !h.Has(role) && slices.Contains(hosts(strings.TrimSpace(line)), h.Name) {
			lost = append(lost, role)
		}
	}
	return lost
}

// ControlPlanes returns the control planes and members of etcd in the mark of a host.
func ControlPlanes(mark string) []string {
	var all []string
	for line := range strings.Lines(mark) {
		if title, _, _ := strings.Cut(line, ": "); title == "control plane" || title == "etcd" {
			all = append(all, hosts(strings.TrimSpace(line))...)
		}
	}
	return all
}

// GrowsNetwork reports whether the inventory has a larger network of pods than the mark of a host.
func GrowsNetwork(inv inventory.Inventory, mark string) bool {
	pods := Network(mark).Pods
	return !slices.Equal(pods, inv.Network.Pods) && inv.Network.Contains(pods)
}

// networks returns the CIDRs in a line of the mark.
func networks(line string) (all []netip.Prefix, ok bool) {
	for _, text := range hosts(line) {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, false
		}
		all = append(all, p)
	}
	return all, true
}

// hosts returns the names in a line of the mark.
func hosts(line string) []string {
	_, names, _ := strings.Cut(line, ": ")
	return strings.Split(names, ", ")
}

// changed lists the differences between the inventory and the mark of a host of this
// cluster.
func changed(s subject) string {
	if !ours(s) || s.facts.Mark == "" {
		return ""
	}
	if err := facts.CheckFormat(s.facts.Mark); err != nil {
		return err.Error()
	}
	has := strings.Split(strings.TrimSpace(s.facts.Mark), "\n")
	wants := strings.Split(strings.TrimSpace(s.mark), "\n")
	var differences []string
	for i, want := range wants {
		if i < len(has) && has[i] != want && !follows(s, has[i], want) {
			differences = append(differences, fmt.Sprintf("it has %q, the file %q", has[i], want))
		}
	}
	return strings.Join(differences, "; ")
}

// lostMark leaves it to the operator to confirm which cluster the host belongs to.
func lostMark(inv inventory.Inventory, h inventory.Host) Finding {
	return Finding{
		Host: h.Name, Check: "cluster", Severity: Error, Wanted: "no cluster, or this one",
		Measured: "muster has installed it, and " + facts.ClusterFile + " is missing or damaged",
		Remedy:   fmt.Sprintf("`echo %s: %s >%s` on %s confirms that it is a host of this cluster; then run `muster apply`", facts.MarkCluster, inv.Cluster, facts.ClusterFile, h.Name),
	}
}
