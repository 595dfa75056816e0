// SPDX-License-Identifier: Apache-2.0

package fields_test

import (
	"testing"

	"github.com/muster-project/muster/internal/kube/fields"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

func TestReleases(t *testing.T) {
	for _, r := range kubernetes.Releases() {
		if known := fields.Of(fields.Kubelet, r.Version); known["maxPods"] != fields.Whole || known["featureGates"] == nil {
			t.Errorf("%s: the fields of the kubelet are %v", r.Version, known)
		}
		if known := fields.Of(fields.Scheduler, r.Version); known["profiles"] == nil {
			t.Errorf("%s: the fields of the scheduler are %v", r.Version, known)
		}
	}
}
