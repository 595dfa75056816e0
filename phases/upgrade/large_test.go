// SPDX-License-Identifier: Apache-2.0

package upgrade_test

import (
	"testing"

	"github.com/muster-project/muster/internal/kube/kubetest"
	"github.com/muster-project/muster/phases/upgrade"
)

func TestWorkloadsWithLargePods(t *testing.T) {
	w, err := upgrade.ReadWorkloads(kubetest.Pods(150, 200_000))
	if err != nil || len(w.Pods) != 150 || w.Pods[0].Metadata.Annotations != nil {
		t.Errorf("%d pods, %v", len(w.Pods), err)
	}
}

func TestWorkloadsOnManyPages(t *testing.T) {
	const pods = 15_000
	w, err := upgrade.ReadWorkloads(kubetest.Pods(pods, 0))
	if err != nil || len(w.Pods) != pods || len(w.Drains())+len(w.Unsettled()) > 0 {
		t.Errorf("%d pods, %v", len(w.Pods), err)
	}
}
