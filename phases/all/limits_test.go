// SPDX-License-Identifier: Apache-2.0

package all_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases/controlplane"
)

// phasestest.Cluster fails if the inventory exceeds its limits of bytes or hosts.
func TestFiveThousandHosts(t *testing.T) {
	const hosts, maxArgument = 5000, 128 << 10 // MAX_ARG_STRLEN of Linux
	lines := []string{"hosts:", "- {name: cp-1, address: 10.0.0.1, roles: [control-plane, etcd]}"}
	for i := 1; i < hosts; i++ {
		lines = append(lines, fmt.Sprintf(`- name: worker-%05[1]d.rack-07
  address: 10.1.%[2]d.%[3]d
  roles: [worker]
  region: europe-central
  zone: europe-central-a
  labels: {example.org/team: data-platform, example.org/machine-type: large-memory}
  taints: ["example.org/dedicated=data-platform:NoSchedule"]
  names: [worker-%05[1]d.example.org]`, i, i/200, 1+i%200))
	}
	large := phasestest.Cluster(t, lines...)
	t.Logf("the inventory has %d bytes", len(large.Source))
	small := large
	small.Inventory = phasestest.Cluster(t, "size: 5000", lines[0], lines[1]).Inventory
	want := controlplane.Arguments(small, small.ControlPlane())
	for program, args := range controlplane.Arguments(large, large.ControlPlane()) {
		if !slices.Equal(args, want[program]) || len(strings.Join(args, " ")) > maxArgument {
			t.Errorf("the command line of %s grows with the hosts: %q", program, args)
		}
	}
}
