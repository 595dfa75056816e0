// SPDX-License-Identifier: Apache-2.0

package debugcmd

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/clitest"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/testutil/golden"
)

// reachedAll returns nodes that have reached each other by both families.
func reachedAll(count, peers int) []connectivity.Reached {
	var all []connectivity.Reached
	once, every := service.Count{Reached: 1, Of: 1}, service.Count{Reached: peers, Of: peers}
	for i := range count {
		n := connectivity.Reached{Name: fmt.Sprintf("worker-%d", i+1), Family: connectivity.IPv4, Hosts: every, Pods: every, MTU: 1450, Service: once, NodePorts: every, DNS: once}
		all = append(all, n)
		n.Family, n.MTU, n.DNS = connectivity.IPv6, 1430, service.Count{}
		all = append(all, n)
	}
	return all
}

func TestPrintConnectivity(t *testing.T) {
	small := connectivity.Report{Works: true, Nodes: reachedAll(3, 2)}
	large := connectivity.Report{Nodes: reachedAll(1000, 20)}
	for i := range 20 {
		large.Nodes[2*i].Pods.Reached--
	}
	large.Nodes[0].MTU = 0
	large.Findings = []diagnose.Finding{
		diagnose.Faults().Found("pods-apart", "pods here and on 20 other nodes do not reach each other",
			"from worker-1 to worker-500 (10.244.7.2): no answer", "and 39 more, which -o json lists").On("worker-500"),
		diagnose.OtherRelease().On("worker-7", "worker-8", "worker-9", "worker-10", "worker-11", "worker-12"),
	}
	for name, r := range map[string]connectivity.Report{"connectivity": small, "connectivity-large": large} {
		var out bytes.Buffer
		if err := printConnectivity(&out, r); err != nil {
			t.Fatal(err)
		}
		golden.Equal(t, name+".golden", out.Bytes())
		clitest.Fits(t, out.String())
	}
}
