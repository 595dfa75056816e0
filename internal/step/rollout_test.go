// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"testing"

	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/steptest"
)

// Pods of the former version do not count as a rollout, and nodes that are away hold up none.
func TestRollout(t *testing.T) {
	const (
		ready    = "status: {conditions: [{type: Ready, status: 'True'}]}"
		down     = "status: {conditions: [{type: Ready, status: Unknown}]}"
		cordoned = "spec: {unschedulable: true}\n" + ready
		drained  = "metadata: {annotations: {muster/cordoned: 'true'}}\n" + cordoned
		halfSet  = "status: {desiredNumberScheduled: 3, updatedNumberScheduled: 1, numberAvailable: 2}"
	)
	for name, test := range map[string]struct {
		kind, workload, node string
		done                 bool
	}{
		"complete":               {"deployment", "status: {replicas: 2, updatedReplicas: 2, availableReplicas: 1}", ready, true},
		"not seen yet":           {"deployment", "metadata: {generation: 2}\nstatus: {observedGeneration: 1, replicas: 1, updatedReplicas: 1, availableReplicas: 1}", ready, false},
		"the new pod crashes":    {"deployment", "status: {replicas: 2, updatedReplicas: 1, availableReplicas: 1}", down, false},
		"no pod":                 {"deployment", "status: {replicas: 1, updatedReplicas: 1}", ready, false},
		"its volume is down":     {"deployment", "status: {replicas: 1, updatedReplicas: 1}", down, true},
		"its volume is cordoned": {"deployment", "status: {replicas: 1, updatedReplicas: 1}", cordoned, false},
		"in maintenance":         {"deployment", "status: {replicas: 1, updatedReplicas: 1}", drained, true},
		"old pods on two nodes":  {"daemonset", halfSet, ready, false},
		"a node holds it up":     {"daemonset", halfSet, down, true},
	} {
		w := steptest.New(t)
		w.API.Add("/apis/apps/v1/namespaces/kube-system/"+test.kind+"s/logs", test.workload)
		w.API.Add(nodePath, test.node)
		w.API.Add(logsClaim, "metadata: {annotations: {volume.kubernetes.io/selected-node: w-1}}\nspec: {storageClassName: local-path}")
		s := apistep.Rollout{As: admin, Namespace: "kube-system", Name: "logs", DaemonSet: test.kind == "daemonset", Claim: logsClaim, Min: 1}
		if done, err := s.Done(t.Context(), w.Host); done != test.done || done != (err == nil) {
			t.Errorf("%s: done %t, %v", name, done, err)
		}
	}
}
