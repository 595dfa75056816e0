// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"net/netip"
	"time"
)

// Units and files of the backups of volumes; see package internal/volumes.
const (
	VolumesService          = "muster-volumes.service"
	VolumeControllerService = "muster-volume-controller.service"
	VolumesPort             = 7448
	// VolumeBackupDir has the repositories that a node keeps.
	VolumeBackupDir = "/var/lib/muster-volume-backups"
	// VolumesWorkDir has restic's caches on a node.
	VolumesWorkDir = "/var/lib/muster-volume-work"
	// VolumesRunDir lists the pods that are frozen.
	VolumesRunDir = "/run/muster-volumes"
	// ResticDir has ARCH/restic on control planes, for each architecture, and restic on the nodes that have needed it.
	ResticDir         = "/opt/muster/restic"
	VolumeMetricsPath = BackupRunDir + "/volumes.prom"
)

// VolumesUnit is muster-volumes.service.
type VolumesUnit struct {
	Address     netip.Addr
	Directories []string // of local-path
}

// Render returns the unit file.
func (u VolumesUnit) Render() ([]byte, error) {
	return render("muster-volumes.service.tmpl", struct {
		BinDir      string
		Listen      netip.AddrPort
		Directories []string
	}{BinDir, netip.AddrPortFrom(u.Address, VolumesPort), u.Directories})
}

// VolumeControllerUnit is muster-volume-controller.service.
type VolumeControllerUnit struct {
	Every       time.Duration // between two backups
	Directories []string      // of the host that get copies
}

// Render returns the unit file.
func (u VolumeControllerUnit) Render() ([]byte, error) {
	return render("muster-volume-controller.service.tmpl", struct {
		VolumeControllerUnit
		BinDir, RunDir string
	}{u, BinDir, BackupRunDir})
}
