// SPDX-License-Identifier: Apache-2.0

package addons

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/revocations"
)

// The ConfigMap that keeps the revocations of a cluster, one entry for each
// machine. Every control plane's authorization is rendered from it.
const (
	RevocationsNamespace = "kube-system"
	RevocationsName      = "muster-revocations"
)

// revocation is an entry of the ConfigMap; its key is the node's name.
type revocation struct {
	Until        time.Time `json:"until"`
	Certificates []string  `json:"certificates,omitempty"`
	User         string    `json:"user,omitempty"`
}

// Revocation is the ConfigMap with the entry of one machine. It has to be applied
// by a field manager of its own for each node, so that it leaves the others'
// entries alone.
func Revocation(r pki.Revocation) (Object, error) {
	entry, err := json.Marshal(revocation{r.Until, r.Certificates, r.User})
	if err != nil {
		return Object{}, err
	}
	text := kube.ConfigMap{Metadata: kube.Meta{Namespace: RevocationsNamespace, Name: RevocationsName}, Data: map[string]string{r.Node: string(entry)}}.JSON()
	return Object{APIVersion: "v1", Kind: "ConfigMap", Namespace: RevocationsNamespace, Name: RevocationsName, YAML: text}, nil
}

// Revocations reads the ConfigMap as the API server returns it, by name of node.
func Revocations(configMap []byte) ([]pki.Revocation, error) {
	var object struct{ Data map[string]string }
	if err := json.Unmarshal(configMap, &object); err != nil {
		return nil, fmt.Errorf("ConfigMap %s/%s: %w", RevocationsNamespace, RevocationsName, err)
	}
	var all []pki.Revocation
	for _, node := range slices.Sorted(maps.Keys(object.Data)) {
		var r revocation
		if err := json.Unmarshal([]byte(object.Data[node]), &r); err != nil {
			return nil, fmt.Errorf("ConfigMap %s/%s: entry %s: %w: correct it, or delete the entry to accept the machine's certificates again",
				RevocationsNamespace, RevocationsName, node, err)
		}
		all = append(all, pki.Revocation{Node: node, User: r.User, Until: r.Until, Certificates: r.Certificates})
	}
	return all, nil
}

// ListRevocations returns the last departure of each machine, by name of node. Unless node is empty, it reads only the
// ConfigMaps that can have that node. get returns a path of the API.
func ListRevocations(node string, get func(path string) ([]byte, error)) ([]pki.Revocation, error) {
	// A list is empty if there is no such ConfigMap, so an error always means that the answer is not known.
	path := kube.In(kube.ConfigMaps, RevocationsNamespace)
	first, err := kube.List[json.RawMessage](get, kube.Where(path, "metadata.name="+RevocationsName))
	if err != nil || len(first) == 0 {
		return nil, err
	}
	selected := path + "?limit=16&labelSelector=" + url.QueryEscape(revocations.Label+"=true")
	if node != "" {
		selected = kube.Where(path, "metadata.name="+revocations.Shard(node))
	}
	shards, err := kube.List[json.RawMessage](get, selected)
	if err != nil {
		return nil, err
	}
	var all []pki.Revocation
	for _, item := range slices.Concat(first, shards) {
		some, err := Revocations(item)
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	slices.SortFunc(all, func(a, b pki.Revocation) int { return cmp.Or(cmp.Compare(a.Node, b.Node), b.Until.Compare(a.Until)) })
	return slices.CompactFunc(all, func(a, b pki.Revocation) bool { return a.Node == b.Node }), nil
}
