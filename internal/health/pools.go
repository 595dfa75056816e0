// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"fmt"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/inventory"
)

// addPools adds the state of the pools, with their findings on a control plane.
func (l *look) addPools(ctx context.Context) {
	control := l.answering(inventory.ControlPlane)
	if len(l.cluster.Pools) == 0 || l.noAPI != nil || len(control) == 0 {
		return
	}
	on := l.host(control[0])
	records, err := query.Pools(ctx, l.cluster.Inventory, control, l.hosts)
	if err != nil {
		on.found(diagnose.About("", fault.PoolStuck, "the state of the pools is not known", err.Error()))
		return
	}
	l.status.Pools = records.Status(l.cluster.Inventory)
	if records.Paused != "" {
		on.found(diagnose.About("", fault.PoolsPaused, "the pools are paused, and their nodes were not tested: "+records.Paused))
		return
	}
	for _, p := range l.status.Pools {
		if len(p.Problems) > 0 {
			says := fmt.Sprintf("pool %s, with size %d and %s, has a problem", p.Name, p.Size, prose.Plural(p.Ready, "ready node"))
			on.found(diagnose.About(p.Name, fault.PoolStuck, says, prose.FirstLines(p.Problems, 5)...))
		}
		if p.Unapplied {
			on.found(diagnose.About(workerpool.Unit, fault.Drift, "pool "+p.Name+" does not run with the min and max of the inventory"))
		}
		if p.Strays != "" {
			on.found(diagnose.About(p.Name, fault.PoolStrays, "the driver of pool "+p.Name+" lists machines that are not its nodes: "+p.Strays))
		}
	}
}
