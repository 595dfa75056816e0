// SPDX-License-Identifier: Apache-2.0

package render

import (
	"fmt"
	"testing"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/plan"
)

func TestChangesOfManyHostsAreShort(t *testing.T) {
	var r plan.Report
	for i := range 1000 {
		host := fmt.Sprintf("w-%03d", i)
		pods := "-maxPods: 110\n+maxPods: 99\n"
		if i%200 == 7 {
			pods = fmt.Sprintf("-maxPods: %d\n+maxPods: 99\n", i)
		}
		r.Tasks = append(r.Tasks, plan.TaskReport{Task: plan.Task{Host: host, Phase: "kubelet"}, Pending: []step.Event{
			{Text: "file /var/lib/kubelet/config.yaml", Difference: fmt.Sprintf("@@ -1,2 +1,2 @@\n address: 10.0.%d.%d\n%s", i/256, i%256, pods)},
			{Text: "client certificate of system:node:" + host},
		}}, plan.TaskReport{Task: plan.Task{Host: "cp-1", Phase: "kubelet", Part: "label-" + host, For: host}, Pending: []step.Event{{Text: "object /api/v1/nodes/" + host}}})
	}
	golden.Equal(t, "plan-1000-hosts.golden", []byte(Changes(r, true, 0)))
}

func TestStepsAreFoldedBetweenWordsAndDifferencesAreNot(t *testing.T) {
	r := plan.Report{Tasks: []plan.TaskReport{{Task: plan.Task{Host: "w-1", Phase: "cert"}, Pending: []step.Event{
		{Text: "client certificate of system:node:w-1", Difference: "+a line of a file that stays as it is\n"},
	}}}}
	want := "w-1/cert\n  + client certificate of\n    system:node:w-1\n      +a line of a file that stays as it is\n"
	if got := Changes(r, true, 30); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
