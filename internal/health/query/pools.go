// SPDX-License-Identifier: Apache-2.0

package query

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/inventory"
)

// Pools returns the records of the pools from the API. They are empty if the cluster has none.
func Pools(ctx context.Context, inv inventory.Inventory, control []string, r Runner) (workerpool.Records, error) {
	const timeout = 15 * time.Second // an API server that hangs must not hold up its own repair
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	found, err := kube.List[json.RawMessage](FromAny(ctx, inv, control, r), kube.Where(kube.SystemConfigMaps, "metadata.name="+workerpool.ConfigMap))
	if err != nil {
		return workerpool.Records{}, fmt.Errorf("read the records of the pools: %w", err)
	}
	if len(found) == 0 {
		return workerpool.Records{}, nil
	}
	return workerpool.Decode(found[0])
}

// CopiedPools returns the records as a control plane has last read them.
func CopiedPools(ctx context.Context, control []string, r Runner) (workerpool.Records, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	return First(ctx, control, func(ctx context.Context, name string) (workerpool.Records, error) {
		text, err := r.Run(ctx, name, "cat", workerpool.CopyPath)
		if err != nil {
			return workerpool.Records{}, err
		}
		return workerpool.Decode(text)
	})
}
