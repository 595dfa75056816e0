// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases/preflight"
)

// sized returns a cluster with some keys, and the state after an install with others.
func sized(t *testing.T, before, now string) (*cluster.Cluster, cluster.State) {
	const hosts = `hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}
- {name: w-1, address: 192.0.2.2, roles: [worker]}
- {name: w-2, address: 192.0.2.3, roles: [worker]}`
	was, s := phasestest.Cluster(t, before, hosts).Inventory, running()
	f := s.Facts["cp-1"]
	f.Mark, f.Size = preflight.Mark(was, was.Hosts[0]), was.Size().Hosts
	f.Served, f.Serves, f.Member, f.Database, f.Signs = true, true, true, true, true
	s.Facts["cp-1"] = f
	return &cluster.Cluster{Inventory: phasestest.Cluster(t, now, hosts).Inventory, Artifacts: phasestest.Built()}, s
}

func TestNetworkDoesNotFollowTheSizeOfARunningCluster(t *testing.T) {
	for _, c := range []struct{ before, now, want string }{
		{"", "size: 300", "has subnets for 256 hosts, and the inventory is for 300. To let it grow, check that no other machine has an address of 10.240.0.0/12"},
		{"", "size: 300\nnetwork: {pods: [10.240.0.0/12]}", "<nil>"},
		{"size: 300", "size: 600", "<nil>"},
		{"size: 300", "", "write network: {pods: [10.240.0.0/12]}"},
		{"size: 5000", "size: 300", "write network: {pods: [10.224.0.0/11]}"},
		{"", "network: {nodeMask: 25}", "write network: {nodeMask: 24}"},
		{"network: {nodeMask: 25}", "", "write network: {nodeMask: 25}"},
	} {
		planner, s := sized(t, c.before, c.now)
		for _, hosts := range [][]string{nil, {"w-2"}} {
			if _, err := planner.Plan(s, cluster.Converge{Hosts: hosts}); !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%q, then %q for %v: %v\nwant %s", c.before, c.now, hosts, err, c.want)
			}
		}
		if _, err := planner.Plan(s, cluster.Reset{}); err != nil {
			t.Errorf("%q, then %q: reset: %v", c.before, c.now, err)
		}
	}
}

func TestAnotherSizeIsAnnounced(t *testing.T) {
	for _, c := range []struct{ before, now, want string }{
		{"size: 51", "size: 200", ""},
		{"", "size: 51", "The cluster has the settings for up to 50 hosts. With 51 hosts it gets the settings for up to 200, which restarts the controller managers; pods keep running."},
		{"size: 201", "", "The cluster has the settings for up to 500 hosts. With 3 hosts it gets the settings for up to 50, which restarts the control planes, one at a time, and the kubelets; " +
			"pods keep running. To keep the settings, write `size: 500` in the inventory."},
	} {
		planner, s := sized(t, c.before, c.now)
		if got := planner.AnnounceSize(s, cluster.Converge{}); got != c.want {
			t.Errorf("%q, then %q: %s\nwant %s", c.before, c.now, got, c.want)
		}
	}
}
