// SPDX-License-Identifier: Apache-2.0

package build

import (
	"slices"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// The seconds are those of a first init with release files, on two cores.
func TestEstimateIsWithinAThird(t *testing.T) {
	measured := map[string]float64{
		"kubernetes": 14.5, "containerd": 1.2, "containerd-shim-runc-v2": 0.7, "ctr": 0.9, "runc": 0.1, "cni-plugins": 2.1, "flannel": 0.6, "coredns": 1.3,
		"pause": 0.2, "muster-node": 14.9, "muster-etcd": 22.3, "muster-pools": 12.3, "muster-storage": 12.5, "muster-proxier": 7,
		"containerd-shim-muster-v2": 1.4, "muster-proxier-image": 1.2, "kube-network-policies": 63.9,
	}
	var jobs []job
	var total time.Duration
	took := func(r recipe) time.Duration { return time.Duration(measured[r.name] * float64(time.Second)) }
	for _, r := range slices.DeleteFunc(catalogue(kubernetes.Newest().Version), func(r recipe) bool { return took(r) == 0 }) {
		r.plain, r.downloaded = r.name, r.release != nil
		jobs, total = append(jobs, job{recipe: r}), total+took(r)
	}
	usual := usualTimes(jobs, 2)
	var before time.Duration
	for i, j := range jobs {
		truth := total - before
		if estimate := remaining(usual, i, before, 0); (estimate - truth).Abs() > truth/3 {
			t.Errorf("before %s the estimate is %s, and the rest takes %s", j.recipe.name, estimate, truth)
		}
		before += took(j.recipe)
	}
}
