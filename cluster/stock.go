// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"path"

	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube"
)

// stock is how much a cluster runs and stores.
type stock struct {
	Pods    int
	Volumes int // PersistentVolumes
}

// stock counts objects without listing them. It returns nil if no API server has answered Observe.
func (c *Cluster) stock(ctx context.Context, s State) (*stock, error) {
	if s.Nodes == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	var counted stock
	for collection, count := range map[string]*int{kube.Pods: &counted.Pods, kube.Volumes: &counted.Volumes} {
		page, err := kube.Read[kube.Page[struct{}]](query.FromAny(ctx, c.Inventory, s.remaining(c.Inventory.ControlPlanes()), c.Pool), collection+"?limit=1")
		if err != nil {
			return nil, fmt.Errorf("count the %s: %w", path.Base(collection), err)
		}
		*count = len(page.Items) + page.Metadata.RemainingItemCount
	}
	return &counted, nil
}
