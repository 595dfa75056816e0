// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/kubetest"
	"github.com/muster-project/muster/phases/kubelet"
	"github.com/muster-project/muster/plan"
)

func TestPoliciesNameTheNodesThatWouldLoseAPod(t *testing.T) {
	pods := []struct{ node, owner string }{
		{"full", "web"}, {"full", "web"},
		{"enforcing", "web"}, {"enforcing", "kube-network-policies"},
		{"roomy", "web"},
	}
	get := kubetest.Collection(kube.Pods, len(pods), func(i int) string {
		return fmt.Sprintf(`{"metadata": {"namespace": "kube-system", "name": "pod-%d",
			"ownerReferences": [{"kind": "DaemonSet", "name": %q, "controller": true}]},
			"spec": {"nodeName": %q}, "status": {"phase": "Running"}}`, i, pods[i].owner, pods[i].node)
	})
	node, err := kube.Read[diagnose.Node](func(string) ([]byte, error) { return []byte(`{"status": {"allocatable": {"pods": "2"}}}`), nil }, "")
	if err != nil {
		t.Fatal(err)
	}
	s := State{Nodes: map[string]diagnose.Node{"full": node, "enforcing": node, "roomy": node}}
	if s.policies.full, err = s.fullNodes(get); err != nil {
		t.Fatal(err)
	}
	question := s.startsPolicies(plan.Plan{Tasks: []plan.Task{{Part: kubelet.HoldPart}}})
	if !strings.Contains(question, "has reached its maxPods: full.") {
		t.Errorf("the question should name only the node full:\n%s", question)
	}
	if question := s.startsPolicies(plan.Plan{}); question != "" {
		t.Errorf("a plan that enforces nothing asks:\n%s", question)
	}
}
