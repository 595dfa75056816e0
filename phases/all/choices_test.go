// SPDX-License-Identifier: Apache-2.0

package all_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases/proxier"
	"github.com/muster-project/muster/phases/runtime"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// What a host does that has run another service proxy, or another shim.
func TestChangesOfAChoice(t *testing.T) {
	var out strings.Builder
	for _, test := range []struct {
		network string
		had     []string
		task    func(string) plan.ID
	}{
		{"{proxy: kube-proxy}", []string{templates.ProxierService}, proxier.Task},
		{"{proxy: kube-proxy, kubeProxyMode: ipvs}", []string{templates.ProxierService}, proxier.Task},
		{"{proxy: kube-proxy, kubeProxyMode: iptables}", []string{templates.KubeProxyService}, proxier.Task},
		{"{proxy: muster}", []string{templates.KubeProxyService}, proxier.Task},
		{"{proxy: none}", []string{templates.ProxierService, templates.KubeProxyService}, proxier.Task},
		{"{proxy: muster}", []string{templates.ShimService}, runtime.Task},
	} {
		c := phasestest.Cluster(t, "shim: runc", "network: "+test.network, "hosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}]")
		c.Facts = map[string]facts.Facts{"cp-1": {Cluster: "demo", Installed: test.had}}
		fmt.Fprintf(&out, "%s after %s\n", test.network, strings.Join(test.had, ", "))
		p := whole(t, c)
		i := slices.IndexFunc(p.Tasks, func(task plan.Task) bool { return task.ID() == test.task("cp-1") })
		if p.Tasks[i].Lane != plan.ControlPlane {
			t.Errorf("%s: the hosts change at the same time: lane %q", test.network, p.Tasks[i].Lane)
		}
		for _, s := range p.Tasks[i].Steps {
			fmt.Fprintf(&out, "  - %s\n", s)
		}
	}
	golden.Equal(t, "choices.golden", []byte(out.String()))
}
