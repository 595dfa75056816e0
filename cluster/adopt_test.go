// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/agent/facts"
)

func TestOnlyAdoptContinuesAnAdoption(t *testing.T) {
	c, s := planner(t), running()
	if p, err := c.Plan(s, cluster.Adopt{}); err != nil || len(p.Tasks) > 0 || !s.Adopted() {
		t.Errorf("a cluster of muster's: %d tasks, %v", len(p.Tasks), err)
	}
	f := s.Facts["cp-1"]
	f.Adopting = true
	s.Facts["cp-1"] = f
	for _, g := range []cluster.Goal{cluster.Converge{}, cluster.Converge{Hosts: []string{"w-1"}}, cluster.Reset{}, cluster.Remove{Hosts: []string{"w-1"}}} {
		if p, err := c.Plan(s, g); len(p.Tasks) > 0 || err == nil || !strings.Contains(err.Error(), "has not ended on cp-1: run `muster adopt` again") {
			t.Errorf("%T: %v", g, err)
		}
	}
	if p, err := c.Plan(s, cluster.Adopt{}); err != nil || len(p.Tasks) == 0 {
		t.Errorf("adopt: %d tasks, %v", len(p.Tasks), err)
	}
}

// Neither command takes the hosts of the other one.
func TestInitAndAdoptRefuseEachOthersHosts(t *testing.T) {
	c, s := planner(t), running()
	for name, f := range s.Facts {
		f.Cluster = ""
		s.Facts[name] = f
	}
	if _, err := c.Plan(s, cluster.Adopt{}); err == nil || !strings.Contains(err.Error(), "cp-1: kubeadm-node: it was not installed with kubeadm") {
		t.Errorf("adopt: %v", err)
	}
	f := s.Facts["w-1"]
	f.Kubeadm = &facts.Kubeadm{Runs: true}
	s.Facts["w-1"] = f
	if found := s.Findings(c.Inventory, []string{"w-1"}, nil); len(found) == 0 || !strings.Contains(found[0].Measured, "`muster adopt`") {
		t.Errorf("init: %+v", found)
	}
}
