// SPDX-License-Identifier: Apache-2.0

package all_test

import (
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/all"
)

func TestResources(t *testing.T) {
	c := phasestest.Cluster(t, append(phasestest.OneAndTwo(), "resources: {coredns: {replicas: 5, cpu: 2, memory: 300Mi}}")...)
	p, err := all.Plan(c)
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	for _, task := range p.Tasks {
		for _, s := range task.Steps {
			if o, is := s.(step.Object); is && strings.HasSuffix(o.String(), "/deployments/coredns") {
				got = strings.Join(strings.Fields(o.YAML), " ")
			}
		}
	}
	for _, want := range []string{"replicas: 5 ", `requests: cpu: "2" memory: 70Mi`, "limits: memory: 300Mi"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in %s", want, got)
		}
	}
	c.Settings.Resources["dns"] = inventory.Resources{}
	if _, err := all.Plan(c); err == nil || !strings.HasSuffix(err.Error(), "one of coredns, kube-network-policies") {
		t.Errorf("an unknown workload: %v", err)
	}
}
