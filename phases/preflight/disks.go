// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// room is the free space that an install needs on the file system of a directory.
type room struct {
	path string
	min  int // MiB
}

const logDir = "/var/log"

// rooms lists the directories that a host with these roles writes to.
func rooms(s subject) []room {
	all := []room{{"/opt", minDiskOpt}}
	if s.host.IsNode() {
		all = append(all, room{facts.ContainerdDir, minDiskImages}, room{templates.KubeletDir, minDiskPods})
	}
	if s.host.Has(inventory.Etcd) {
		all = append(all, room{templates.EtcdDataDir, minDiskEtcd})
	}
	if s.host.Has(inventory.ControlPlane) && s.inventory.API.Audit.Path != inventory.AuditNone {
		all = append(all, room{logDir, minDiskAudit})
	}
	for _, m := range dataMounts(s.inventory, s.host) { // which are on a disk without facts
		all = slices.DeleteFunc(all, func(r room) bool { return m.What != "" && r.path == m.Where })
	}
	lib := room{"/var/lib", minDiskPods}
	if s.host.Has(inventory.ControlPlane) && s.inventory.OwnEvents() {
		lib.min += minDiskEvents
	}
	return append(all, lib, room{"/run", minDiskSmall}, room{"/etc", minDiskSmall})
}

func littleDisk(s subject) string {
	if ours(s) {
		return "" // the cluster's own data use the space
	}
	var small []string
	for _, r := range rooms(s) {
		d, known := s.facts.Disks[r.path]
		if known && d.FreeMiB < r.min {
			small = append(small, fmt.Sprintf("%d MiB free in %s", d.FreeMiB, r.path))
		}
		if d.Inodes > 0 && d.FreeInodes < minFiles {
			small = append(small, fmt.Sprintf("room for %d more files (inodes) in %s", d.FreeInodes, r.path))
		}
	}
	return strings.Join(small, ", ")
}

func mounts(s subject) string {
	var wrong []string
	for _, r := range rooms(s) {
		if s.facts.Disks[r.path].ReadOnly {
			wrong = append(wrong, r.path+" is read-only")
		}
	}
	if s.facts.Disks["/opt"].NoExec {
		wrong = append(wrong, "/opt is mounted noexec")
	}
	return strings.Join(wrong, ", ")
}

// links finds data directories that are behind a symbolic link. It reports a link that is
// above several of them once. /opt may be a link, as on systems with image-based updates.
func links(s subject) string {
	if ours(s) {
		return "" // the cluster runs in spite of the link
	}
	var found []string
	for _, r := range rooms(s) {
		link := s.facts.Disks[r.path].Link
		if strings.HasPrefix(r.path, "/var/") && r.path != logDir && link != "" && !slices.Contains(found, link) {
			found = append(found, link)
		}
	}
	return strings.Join(found, ", ")
}

// contradictions finds sysctl settings in other programs' files that differ from muster's.
func contradictions(s subject) string {
	if !s.host.IsNode() {
		return ""
	}
	last := map[string]facts.Setting{}
	for _, set := range s.facts.Sysctls {
		last[set.Key] = set
	}
	var wrong []string
	for _, want := range (phases.Cluster{Inventory: s.inventory}).Sysctl().Settings() {
		if set, ok := last[want.Key]; ok && set.Value != want.Value {
			wrong = append(wrong, fmt.Sprintf("%s = %s in %s, needed is %s", set.Key, set.Value, set.File, want.Value))
		}
	}
	return strings.Join(wrong, "; ")
}
