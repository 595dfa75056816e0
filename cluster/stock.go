// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/muster-project/muster/addons/catalogue"
	"github.com/muster-project/muster/internal/kube"
)

// Stock is how much a cluster runs and stores.
type Stock struct {
	Pods    int `json:"pods"`
	Volumes int `json:"volumes"` // PersistentVolumes
}

// Stock counts objects without listing them. It returns nil if no API server has answered Observe.
func (c *Cluster) Stock(ctx context.Context, s State) (*Stock, error) {
	if s.Nodes == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	var stock Stock
	for resource, count := range map[string]*int{"pods": &stock.Pods, "persistentvolumes": &stock.Volumes} {
		var page kube.Page[struct{}]
		out, err := get(ctx, c.Inventory, s.remaining(c.ControlPlanes()), c.Pool, "/api/v1/"+resource+"?limit=1")
		if err == nil {
			err = json.Unmarshal(out, &page)
		}
		if err != nil {
			return nil, fmt.Errorf("count the %s: %w", resource, err)
		}
		*count = len(page.Items) + page.Metadata.RemainingItemCount
	}
	return &stock, nil
}

const volumesPath = "/api/v1/persistentvolumes"

// volume is a PersistentVolume.
type volume struct {
	Metadata struct{ Annotations map[string]string }
	Spec     struct {
		Capacity struct{ Storage string }
		ClaimRef struct{ Namespace, Name string }
		Local    struct{ Path string }
	}
}

// LocalVolumes describes the volumes of local-path on the named hosts, by their claims and sizes.
func (c *Cluster) LocalVolumes(ctx context.Context, s State, hosts []string) ([]string, error) {
	all, err := list[volume](ctx, c.Inventory, s.remaining(c.ControlPlanes()), c.Pool, volumesPath)
	if err != nil {
		return nil, fmt.Errorf("list the volumes: %w", err)
	}
	var found []string
	for _, v := range all {
		if node, claim := v.Metadata.Annotations[catalogue.VolumeNode], v.Spec.ClaimRef; slices.Contains(hosts, node) {
			found = append(found, fmt.Sprintf("%s/%s (%s) on %s", claim.Namespace, claim.Name, v.Spec.Capacity.Storage, node))
		}
	}
	return found, nil
}
