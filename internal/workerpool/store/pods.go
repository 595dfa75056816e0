// SPDX-License-Identifier: Apache-2.0

package store

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
)

// PodLoss describes the first pod of a node that would stop a drain, because it has no controller or keeps data
// there. It returns "" if there is none.
func (s Store) PodLoss(ctx context.Context, node string) (string, error) {
	pods, err := workload.ListPods(s.get(ctx), kube.PodsOn(node))
	var stranded map[string]bool
	if err == nil && slices.ContainsFunc(pods, workload.Pod.Ending) {
		stranded, err = s.strandedPods(ctx, node)
	}
	if err != nil {
		return "", fmt.Errorf("list the pods of node %s: %w", node, err)
	}
	for _, p := range pods {
		if stranded[p.String()] {
			p.Metadata.DeletionTimestamp = time.Time{}
		}
		switch unmanaged, data := p.Loss(); {
		case !p.Leaves():
		case unmanaged:
			return fmt.Sprintf("its pod %s has no controller", p), nil
		case len(data) > 0:
			return fmt.Sprintf("its pod %s has data in the emptyDir %s", p, data[0]), nil
		}
	}
	return "", nil
}

// strandedPods returns the pods of a node, by namespace/name, that Kubernetes has deleted because of a taint, as it does
// after five minutes on a node that is NotReady (pkg/controller/tainteviction, addConditionAndDeletePod). No user has
// given up such a pod, and its data stay on the node until the kubelet returns.
func (s Store) strandedPods(ctx context.Context, node string) (map[string]bool, error) {
	type condition struct{ Type, Status, Reason string }
	type pod struct {
		Metadata kube.Meta
		Status   struct{ Conditions []condition }
	}
	stranded := map[string]bool{}
	err := kube.Each(s.get(ctx), kube.PodsOn(node), func(p pod) {
		stranded[p.Metadata.Namespace+"/"+p.Metadata.Name] = slices.Contains(p.Status.Conditions, condition{"DisruptionTarget", "True", "DeletionByTaintManager"})
	})
	return stranded, err
}
