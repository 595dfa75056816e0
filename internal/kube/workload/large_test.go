// SPDX-License-Identifier: Apache-2.0

package workload_test

import (
	"testing"

	"github.com/muster-project/muster/internal/kube/kubetest"
	"github.com/muster-project/muster/internal/kube/workload"
)

func TestWorkloadsWithLargePods(t *testing.T) {
	w, err := workload.Read(kubetest.Pods(150, 200_000))
	if err != nil || len(w.Pods) != 150 || w.Pods[0].Metadata.Annotations != nil {
		t.Errorf("%d pods, %v", len(w.Pods), err)
	}
}

func TestWorkloadsOnManyPages(t *testing.T) {
	const pods = 15_000
	w, err := workload.Read(kubetest.Pods(pods, 0))
	if err != nil || len(w.Pods) != pods || len(w.Below(w.Wanted())) > 0 {
		t.Errorf("%d pods, %v", len(w.Pods), err)
	}
}
