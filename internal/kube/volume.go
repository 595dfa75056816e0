// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
)

// Volume is a PersistentVolume.
type Volume struct {
	Metadata Meta
	Spec     struct {
		StorageClassName              string
		PersistentVolumeReclaimPolicy string
		Capacity                      struct{ Storage string }
		ClaimRef                      struct{ Namespace, Name string }
		Local                         struct{ Path string }
		NodeAffinity                  struct{ Required NodeSelector }
	}
	Status struct {
		Phase string
	}
}

// nodes returns the sorted names of the nodes that match the volume's affinity. all has their labels.
func (v Volume) nodes(all map[string]labels.Set) []string {
	var found []string
	for name, has := range all {
		if v.Spec.NodeAffinity.Required.Matches(name, has) {
			found = append(found, name)
		}
	}
	slices.Sort(found)
	return found
}

// MovedTo is the annotation of a PersistentVolume with the data that a move has left behind. It has the name of the new node.
const MovedTo = "muster/moved-to"

// PinnedVolume is a volume with data that only some nodes can mount.
type PinnedVolume struct {
	Name, Size string
	Nodes      []string // that match its node affinity, sorted; at least one
	// Claim is the namespace/name of the claim that is bound to it. It is empty for a released volume, because
	// the name of its former claim may be that of a claim with other data now.
	Claim string
	// Discarded reports whether an administrator has requested the deletion of the volume or of its claim, which is not complete,
	// or whether it is the old copy of a moved volume.
	Discarded bool
	// Directory reports whether it is a directory of one node, which muster can move.
	Directory bool
}

// LocalTo reports whether only some of the hosts can mount the volume, so that the cluster loses it with them.
func (v PinnedVolume) LocalTo(hosts []string) bool {
	return !slices.ContainsFunc(v.Nodes, func(node string) bool { return !slices.Contains(hosts, node) })
}

func (v PinnedVolume) String() string {
	what := "the released PersistentVolume " + v.Name
	if v.Claim != "" {
		what = "the volume " + v.Claim
	}
	return fmt.Sprintf("%s (%s) on %s", what, v.Size, strings.Join(v.Nodes, ", "))
}

// PinnedVolumes returns the volumes that have a node affinity and have ever been bound. Hosts count as nodes
// even if their Node objects have been deleted, or have not got the labels of their kubelets yet.
func PinnedVolumes(get Get, hosts ...string) ([]PinnedVolume, error) {
	volumes, err := List[Volume](get, Volumes)
	volumes = slices.DeleteFunc(volumes, func(v Volume) bool {
		return v.Status.Phase == "Available" || len(v.Spec.NodeAffinity.Required.NodeSelectorTerms) == 0
	})
	if err != nil || len(volumes) == 0 {
		return nil, err
	}
	nodes := map[string]labels.Set{}
	for _, name := range hosts {
		nodes[name] = labels.Set{"kubernetes.io/hostname": name}
	}
	if err := Each(get, Nodes, func(n Any) { nodes[n.Metadata.Name] = labels.Merge(nodes[n.Metadata.Name], n.Metadata.Labels) }); err != nil {
		return nil, err
	}
	claims, err := claimsByVolume(get)
	if err != nil {
		return nil, err
	}
	var all []PinnedVolume
	for _, v := range volumes {
		p := PinnedVolume{Name: v.Metadata.Name, Size: v.Spec.Capacity.Storage, Nodes: v.nodes(nodes), Discarded: v.Metadata.Deleting()}
		p.Directory = IsDirectory(v.Spec.Local.Path) && v.Spec.NodeAffinity.Required.Node() != ""
		if _, is := v.Metadata.Annotations[MovedTo]; is && v.Status.Phase != "Bound" {
			p.Discarded = true
		}
		if claim, bound := claims[binding{v.Metadata.Name, v.Spec.ClaimRef.Namespace, v.Spec.ClaimRef.Name}]; bound {
			p.Claim, p.Discarded = claim.Namespace+"/"+claim.Name, claim.Deleting()
		}
		if len(p.Nodes) > 0 {
			all = append(all, p)
		}
	}
	return all, nil
}

// binding is a volume with the namespace and name of a claim.
type binding struct{ volume, namespace, claim string }

func claimsByVolume(get Get) (map[binding]Meta, error) {
	type claim struct {
		Metadata Meta
		Spec     struct{ VolumeName string }
	}
	all := map[binding]Meta{}
	err := Each(get, Claims, func(c claim) {
		all[binding{c.Spec.VolumeName, c.Metadata.Namespace, c.Metadata.Name}] = c.Metadata
	})
	return all, err
}

// LocalVolumes returns those of some volumes that the cluster loses with some hosts, without the discarded ones.
func LocalVolumes(all []PinnedVolume, hosts []string) []PinnedVolume {
	return slices.DeleteFunc(slices.Clone(all), func(v PinnedVolume) bool { return v.Discarded || !v.LocalTo(hosts) })
}

// IsDirectory reports whether the path of a local volume is that of a directory, and not of a device.
func IsDirectory(local string) bool {
	return local != "" && !strings.HasPrefix(path.Clean(local), "/dev/")
}
