// SPDX-License-Identifier: Apache-2.0

package cni

import (
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// volumeSpace returns what the reconciler needs to report that deleted volumes have to make room, or nil without local-path.
func volumeSpace(c phases.Cluster, h inventory.Host) *templates.VolumeSpace {
	provisioner, on := c.Addon(catalogue.LocalPath)
	if !on {
		return nil
	}
	kubelet := c.Settings.KubeletOf(h)
	hard, _ := kubelet["evictionHard"].(map[string]any)
	soft, _ := kubelet["evictionSoft"].(map[string]any)
	thresholds := func(signal, byDefault string) []string {
		all := []string{byDefault}
		if own, set := hard[signal].(string); set {
			all[0] = own
		}
		if own, set := soft[signal].(string); set {
			all = append(all, own)
		}
		return all
	}
	// The defaults are those of pkg/kubelet/eviction/defaults_linux.go. Images are usually on the kubelet's file system.
	return &templates.VolumeSpace{
		Directories: provisioner.Options["directories"],
		Bytes:       append(thresholds("nodefs.available", "10%"), thresholds("imagefs.available", "15%")...),
		Inodes:      append(thresholds("nodefs.inodesFree", "5%"), thresholds("imagefs.inodesFree", "5%")...),
	}
}
