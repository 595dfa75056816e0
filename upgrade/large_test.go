// SPDX-License-Identifier: Apache-2.0

package upgrade_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/kubetest"
	"github.com/muster-project/muster/upgrade"
)

// manyPods serves Deployments of five pods, 30 pods to a node, each with an annotation of some bytes.
func manyPods(count, annotation int) kube.Get {
	note := strings.Repeat("x", annotation)
	return kubetest.Collection("/api/v1/pods", count, func(i int) string {
		return fmt.Sprintf(`{"metadata": {"namespace": "team-%d", "name": "app-%d-7d9f8c6b5d-%d", "uid": "%036[3]d", "annotations": {"note": "%s"},
"labels": {"app": "app-%[2]d", "pod-template-hash": "7d9f8c6b5d"}, "ownerReferences": [{"kind": "ReplicaSet", "name": "app-%[2]d-7d9f8c6b5d", "controller": true}]},
"spec": {"nodeName": "w-%[5]d", "volumes": [{"name": "kube-api-access-%[3]d"}]},
"status": {"phase": "Running", "conditions": [{"type": "Initialized", "status": "True"}, {"type": "Ready", "status": "True"}, {"type": "PodScheduled", "status": "True"}]}}`,
			i/500, i/5, i, note, i%(count/30))
	})
}

func TestWorkloadsWithLargePods(t *testing.T) {
	w, err := upgrade.ReadWorkloads(manyPods(150, 200_000))
	if err != nil || len(w.Pods) != 150 || w.Pods[0].Metadata.Annotations != nil {
		t.Errorf("%d pods, %v", len(w.Pods), err)
	}
}

func BenchmarkWorkloads(b *testing.B) {
	for _, pods := range []int{15_000, 150_000} {
		b.Run(fmt.Sprint(pods), func(b *testing.B) {
			for b.Loop() {
				w, err := upgrade.ReadWorkloads(manyPods(pods, 4000))
				if err != nil || len(w.Pods) != pods || len(w.Drains())+len(w.Unsettled()) > 0 {
					b.Fatalf("%d pods, %v", len(w.Pods), err)
				}
			}
			var memory runtime.MemStats
			runtime.ReadMemStats(&memory)
			b.ReportMetric(float64(memory.Sys)/1e6, "peak-MB")
		})
	}
}
