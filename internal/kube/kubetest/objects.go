// SPDX-License-Identifier: Apache-2.0

package kubetest

import (
	"fmt"
	"strings"

	"github.com/muster-project/muster/internal/kube"
)

// Pods serves Deployments of five pods, 30 pods to a node, each with an annotation of some bytes.
func Pods(count, annotation int) kube.Get {
	note := strings.Repeat("x", annotation)
	return Collection(kube.Pods, count, func(i int) string {
		return fmt.Sprintf(`{"metadata": {"namespace": "team-%d", "name": "app-%d-7d9f8c6b5d-%d", "uid": "%036[3]d", "annotations": {"note": "%s"},
"labels": {"app": "app-%[2]d", "pod-template-hash": "7d9f8c6b5d"}, "ownerReferences": [{"kind": "ReplicaSet", "name": "app-%[2]d-7d9f8c6b5d", "controller": true}]},
"spec": {"nodeName": "other-%[5]d", "volumes": [{"name": "kube-api-access-%[3]d"}]},
"status": {"phase": "Running", "conditions": [{"type": "Initialized", "status": "True"}, {"type": "Ready", "status": "True"}, {"type": "PodScheduled", "status": "True"}]}}`,
			i/500, i/5, i, note, i%(count/30))
	})
}

// Deployments serves those of Pods.
func Deployments(count int) kube.Get {
	return Collection(kube.Deployments, count, func(i int) string {
		return fmt.Sprintf(`{"metadata": {"namespace": "team-%d", "name": "app-%d"}, "spec": {"replicas": 5, "selector": {"matchLabels": {"app": "app-%[2]d"}}},
"status": {"replicas": 5, "updatedReplicas": 5, "availableReplicas": 5}}`, i/100, i)
	})
}

// Budgets serves a disruption budget for each Deployment of Pods.
func Budgets(count int) kube.Get {
	return Collection(kube.Budgets, count, func(i int) string {
		return fmt.Sprintf(`{"metadata": {"namespace": "team-%d", "name": "app-%d"}, "spec": {"selector": {"matchLabels": {"app": "app-%[2]d"}}},
"status": {"disruptionsAllowed": 1, "currentHealthy": 5, "desiredHealthy": 4, "expectedPods": 5}}`, i/100, i)
	})
}

// Nodes serves the nodes of Pods, each with the 50 images that a kubelet reports at most.
func Nodes(count int) kube.Get {
	images := strings.Repeat(fmt.Sprintf(`,{"names": ["example.org/team/app@sha256:%064d", "example.org/team/app:1.2.3"], "sizeBytes": 123456789}`, 0), 50)[1:]
	return Collection(kube.Nodes, count, func(i int) string {
		return fmt.Sprintf(`{"metadata": {"name": "other-%d", "uid": "%036[1]d", "labels": {"kubernetes.io/hostname": "other-%[1]d", "kubernetes.io/os": "linux"}},
"status": {"conditions": [{"type": "Ready", "status": "True", "message": "kubelet is posting ready status"}], "images": [%[2]s]}}`, i, images)
	})
}
