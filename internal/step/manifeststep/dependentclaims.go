// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
)

// DependentClaim is a PersistentVolumeClaim that Kubernetes deletes together with an object of the inventory's manifests
// or charts, because that owns it, directly or through other objects.
type DependentClaim struct {
	Claim string // namespace/name
	// APIVersion, Kind, Namespace and Name identify the owner. Namespace is empty for a kind without namespaces.
	APIVersion, Kind, Namespace, Name string
	Release                           string `json:",omitempty"` // namespace/name of the owner's Helm release; empty for a manifest
}

func (d DependentClaim) String() string {
	return fmt.Sprintf("the claim %s, which belongs to the %s %s", d.Claim, d.Kind, d.Name)
}

// ownedBy reports whether a manifest is that of the owner, in any version of its kind.
func (d DependentClaim) ownedBy(m Manifest) bool {
	sameNamespace := d.Namespace == "" || d.Namespace == cmp.Or(m.Namespace, "default")
	return d.Release == "" && path.Dir(d.APIVersion) == path.Dir(m.APIVersion) && d.Kind == m.Kind && d.Name == m.Name && sameNamespace
}

// owned is an object of any kind, with its owners.
type owned struct {
	Metadata kube.ManagedMeta
	path     string
}

// ownerIndex finds the owners of objects. It lists each kind once.
type ownerIndex struct {
	get    kube.Get
	byKind map[kube.Owner]map[string]owned // by UID, below a reference without one
}

// find returns the object of a reference, and whether it exists.
func (x ownerIndex) find(ref kube.Owner) (owned, bool, error) {
	kind := kube.Owner{APIVersion: ref.APIVersion, Kind: ref.Kind}
	if _, listed := x.byKind[kind]; !listed {
		all, err := x.list(kind)
		if err != nil {
			return owned{}, false, fmt.Errorf("list the objects of kind %s, which own claims: %w", ref.Kind, err)
		}
		x.byKind[kind] = all
	}
	o, exists := x.byKind[kind][ref.UID]
	return o, exists, nil
}

func (x ownerIndex) list(kind kube.Owner) (map[string]owned, error) {
	group := kube.Group(kind.APIVersion)
	served, err := kube.Read[resourceList](x.get, group)
	resource, known := served.of(kind.Kind)
	if err != nil || !known {
		return nil, err
	}
	all := map[string]owned{}
	collection := group + "/" + resource.Name
	err = kube.Each(x.get, collection, func(o owned) {
		o.path = kube.Object(collection, o.Metadata.Namespace, o.Metadata.Name)
		all[o.Metadata.UID] = o
	})
	return all, err
}

// DependentClaims returns the claims that depend on what the inventory has installed. The claims of ephemeral volumes,
// which belong to pods, do not count.
func DependentClaims(get kube.Get) ([]DependentClaim, error) {
	records, err := kube.List[trackedRecord](get, kube.Where(kube.SystemConfigMaps, "metadata.name="+manifestsRecord))
	if err != nil || len(records) == 0 {
		return nil, err
	}
	installed := records[0].tracked()
	claims, err := kube.List[owned](get, kube.Claims)
	if err != nil {
		return nil, err
	}
	index := ownerIndex{get, map[kube.Owner]map[string]owned{}}
	var all []DependentClaim
	for _, claim := range claims {
		seen := map[string]bool{} // owners may form a cycle
		for next := claim.Metadata.OwnerReferences; len(next) > 0; next = next[1:] {
			ref := next[0]
			if seen[ref.UID] || ref.APIVersion == "v1" && ref.Kind == "Pod" {
				continue
			}
			seen[ref.UID] = true
			owner, exists, err := index.find(ref)
			if err != nil {
				return nil, err
			}
			m := owner.Metadata
			if release, own := installed.installs(owner); exists && own {
				all = append(all, DependentClaim{claim.Metadata.Namespace + "/" + claim.Metadata.Name, ref.APIVersion, ref.Kind, m.Namespace, m.Name, release})
			}
			next = slices.Concat(next, m.OwnerReferences)
		}
	}
	return all, nil
}

// installs reports whether muster deletes an object once the inventory no longer has it. release is its Helm release, or "".
func (t tracked) installs(o owned) (release string, own bool) {
	notes := o.Metadata.Annotations
	if name := notes["meta.helm.sh/release-name"]; name != "" {
		release = notes["meta.helm.sh/release-namespace"] + "/" + name
		return release, slices.Contains(t.Releases, release) && !strings.EqualFold(notes["helm.sh/resource-policy"], "keep")
	}
	created := slices.ContainsFunc(t.Created, func(p string) bool { return unversioned(p) == unversioned(o.path) })
	return "", created && !holdsData(step.Collection(o.path)) && !shared(o.Metadata, manifestsRecord)
}
