// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/inventory"
)

// lostAddons returns the names of the add-ons that a cluster had with a former inventory, and that
// the present one switches off.
func lostAddons(former, present inventory.Inventory) []string {
	var lost []string
	for _, a := range former.Addons {
		if _, on := present.Addon(a.Name); !on {
			lost = append(lost, a.Name)
		}
	}
	return lost
}

// requireAddonsCanStart returns an error if a new cluster has add-ons, whose pods could not start before its
// administrator has installed something.
func (s State) requireAddonsCanStart(inv inventory.Inventory) error {
	missing := ""
	switch {
	case len(inv.WithoutAddon(catalogue.NetworkPolicies).Addons) == 0, // whose pods need neither
		slices.ContainsFunc(slices.Collect(maps.Values(s.Facts)), func(f facts.Facts) bool { return f.Cluster != "" }):
		return nil
	case inv.Network.InstalledLater():
		missing = "the pod network"
	case inv.Settings.CloudProvider == inventory.External:
		missing = "the cloud controller manager"
	default:
		return nil
	}
	return fmt.Errorf("no pod of an add-on starts until you have installed %s: run `muster init` without `addons` and `loadBalancer`, install the network, then add those keys and run `muster apply`", missing)
}

// AddonVolumes returns the directories of the volumes that add-ons have from local-path, by node.
// It asks the first of the named control planes that answers.
func AddonVolumes(ctx context.Context, inv inventory.Inventory, control []string, r Runner) (map[string][]string, error) {
	if _, on := inv.Addon(catalogue.LocalPath); !on {
		return map[string][]string{}, nil
	}
	all, err := kube.List[kube.Volume](query.FromAny(ctx, inv, control, r), kube.Volumes)
	if err != nil {
		return nil, fmt.Errorf("list the volumes of add-ons: %w", err)
	}
	volumes := make(map[string][]string)
	for _, v := range all {
		node, claim := v.Metadata.Annotations[catalogue.VolumeNode], v.Spec.ClaimRef
		if _, on := inv.Addon(claim.Name); on && claim.Namespace == "kube-system" && node != "" {
			volumes[node] = append(volumes[node], v.Spec.Local.Path)
		}
	}
	return volumes, nil
}

// workloads names the manifests and charts of an inventory.
func workloads(inv inventory.Inventory) []string {
	var all []string
	for _, file := range inv.Settings.AllManifests() {
		all = append(all, "manifest "+path.Base(file.Path)) // the copy on hosts has other directories
	}
	for _, c := range inv.Settings.Charts {
		all = append(all, "Helm release "+c.Release())
	}
	return all
}

// lostWorkloads lists those of a former inventory that the present one would remove; "" if there are none.
func lostWorkloads(former, present inventory.Inventory) string {
	kept := workloads(present)
	return strings.Join(slices.DeleteFunc(workloads(former), func(name string) bool { return slices.Contains(kept, name) }), ", ")
}
