// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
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
		var page struct {
			Metadata struct{ RemainingItemCount int }
			Items    []struct{}
		}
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
