// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"path"

	"github.com/muster-project/muster/internal/health/query"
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
	for collection, count := range map[string]*int{kube.Pods: &stock.Pods, kube.Volumes: &stock.Volumes} {
		page, err := kube.Read[kube.Page[struct{}]](query.FromAny(ctx, c.Inventory, s.remaining(c.ControlPlanes()), c.Pool), collection+"?limit=1")
		if err != nil {
			return nil, fmt.Errorf("count the %s: %w", path.Base(collection), err)
		}
		*count = len(page.Items) + page.Metadata.RemainingItemCount
	}
	return &stock, nil
}
