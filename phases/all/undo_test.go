// SPDX-License-Identifier: Apache-2.0

package all_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/plan"
)

func TestUndoHasLanesAndGates(t *testing.T) {
	c := phasestest.Cluster(t, "hosts:", "- {name: cp-1, address: 192.0.2.1, roles: [control-plane]}", "- {name: db-1, address: 192.0.2.2, roles: [etcd]}",
		"- {name: w-1, address: 192.0.2.3, roles: [worker]}", "- {name: w-2, address: 192.0.2.4, roles: [worker]}", "- {name: w-3, address: 192.0.2.5, roles: [worker]}")
	file, unit := step.Target{Kind: step.TargetFile, Name: "/etc/a"}, step.Target{Kind: step.TargetUnit, Name: "a.service"}
	dns := step.Target{Kind: step.TargetObject, Name: "/apis/apps/v1/namespaces/kube-system/deployments/coredns"}
	p := all.Undo(c, []string{"run"}, map[string][]step.Target{"cp-1": {file, unit, dns}, "db-1": {file, unit}, "w-1": {file, unit}, "w-2": {file}})
	if err := p.Check(); err != nil || p.Slots[plan.ControlPlane].Max != 1 || p.Slots[plan.Workers].Max != 1 {
		t.Errorf("%v, %+v", err, p.Slots)
	}
	var text strings.Builder
	for _, task := range p.Tasks {
		fmt.Fprintf(&text, "%s in lane %q after %v\n", task.ID(), task.Lane, task.Needs)
		for _, s := range task.Steps {
			fmt.Fprintln(&text, "  -", s)
		}
	}
	golden.Equal(t, "undo.golden", []byte(text.String()))
}
