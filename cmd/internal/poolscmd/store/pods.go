// SPDX-License-Identifier: Apache-2.0

package store

import (
	"context"
	"fmt"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/plan/step/eviction"
)

// PodLoss describes the first pod of a node that would stop a drain, because it has no controller or keeps data
// there. It returns "" if there is none.
func (s Store) PodLoss(ctx context.Context, node string) (string, error) {
	pods, err := eviction.ListPods(s.get(ctx), kube.PodsOn(node))
	if err != nil {
		return "", fmt.Errorf("list the pods of node %s: %w", node, err)
	}
	for _, p := range pods {
		switch unmanaged, data := p.Stranded().Loss(); {
		case !p.Leaves():
		case unmanaged:
			return fmt.Sprintf("its pod %s has no controller", p), nil
		case len(data) > 0:
			return fmt.Sprintf("its pod %s has data in the emptyDir %s", p, data[0]), nil
		}
	}
	return "", nil
}
