// SPDX-License-Identifier: Apache-2.0

package kubelet_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/kubelet"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// A kubelet of an earlier version has a serving certificate that the API server
// no longer takes. It goes before the kubelet starts again, which the
// authority's certificate sees to, and after the old signer has ended.
func TestServingCertificatesAreCarriedOver(t *testing.T) {
	c := phasestest.Cluster(t, phasestest.OneAndTwo()...)
	tasks, err := kubelet.Phase{}.Plan(c)
	if err != nil {
		t.Fatal(err)
	}
	ca := phases.PKI(pki.KubeletServing.CertFile())
	for _, host := range []string{"cp-1", "w-1", "w-2"} {
		i := slices.IndexFunc(tasks, func(task plan.Task) bool { return task.ID() == kubelet.Task(host) })
		task := tasks[i]
		removed := slices.Index(task.Steps, step.Step(certstep.ServingFrom{CAPath: ca}))
		started := slices.IndexFunc(task.Steps, func(s step.Step) bool {
			u, ok := s.(step.Unit)
			return ok && u.Name == templates.KubeletService && slices.Contains(u.Inputs, ca)
		})
		if removed < 0 || started < removed {
			t.Errorf("%s: the certificate goes at step %d, the kubelet starts at step %d", host, removed, started)
		}
		if !slices.Contains(task.Needs, controlplane.Signs(c)) {
			t.Errorf("%s: the kubelet may ask the old signer", host)
		}
	}
}

// A kubelet may not give itself labels of node-role.kubernetes.io: the administrator
// gives them.
func TestLabels(t *testing.T) {
	lines := phasestest.OneAndTwo()
	last := len(lines) - 1
	lines[last] = strings.Replace(lines[last], "roles:", `labels: {node-role.kubernetes.io/ingress: ""}, roles:`, 1)
	c := phasestest.Cluster(t, lines...)
	tasks, err := kubelet.Phase{}.Plan(c)
	if err != nil {
		t.Fatal(err)
	}
	for _, task := range tasks {
		if task.Part != "label-w-2" {
			continue
		}
		object, ok := task.Steps[0].(step.Object)
		if !ok || object.As != c.AsAdmin() || !strings.Contains(object.YAML, `"node-role.kubernetes.io/ingress":""`) {
			t.Errorf("got %+v", task.Steps[0])
		}
		return
	}
	t.Error("w-2 gets no labels")
}
