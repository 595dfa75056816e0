// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
)

// What a cluster does while control planes cannot be reached: everything that needs
// neither them nor a quorum, and the rest is refused in one sentence.
func TestWithoutControlPlanes(t *testing.T) {
	all, join := cluster.Converge{}, func(hosts ...string) cluster.Converge { return cluster.Converge{Hosts: hosts} }
	grown := append(stacked(5, 1), "w-9 worker")
	for name, c := range map[string]struct {
		hosts   []string // of the inventory, if others than those that run
		size    int      // control planes that run
		dead    string
		goal    cluster.Goal
		leftOut string
		err     string
		unasked bool // the dead hosts, as they are removed or not in the inventory
	}{
		"apply":                        {size: 3, dead: "cp-3", goal: all, leftOut: "cp-3"},
		"apply without the first":      {size: 3, dead: "cp-1", goal: all, leftOut: "cp-1"},
		"apply without two of five":    {size: 5, dead: "cp-1 cp-4", goal: all, leftOut: "cp-1 cp-4"},
		"apply without a worker":       {size: 3, dead: "cp-3 w-1", goal: all, leftOut: "cp-3 w-1"},
		"join of a worker":             {size: 3, hosts: append(stacked(3, 1), "w-9 worker"), dead: "cp-3", goal: join("w-9")},
		"apply of a control plane":     {size: 3, dead: "cp-3", goal: join("cp-1"), leftOut: "cp-3"},
		"apply of the dead host":       {size: 3, dead: "cp-3", goal: join("cp-3"), err: "cp-3: "},
		"removal of the dead host":     {size: 3, dead: "cp-3", goal: cluster.Remove{Hosts: []string{"cp-3"}, Dead: true}, unasked: true},
		"removal of a worker":          {size: 3, dead: "cp-3", goal: cluster.Remove{Hosts: []string{"w-1"}}, leftOut: "cp-3"},
		"removal of another one":       {size: 3, dead: "cp-3", goal: cluster.Remove{Hosts: []string{"cp-1"}}, err: "cp-1 cannot leave: 3 voting members, 1 does not answer: removing cp-1 would leave 1 of 2, which is no quorum; start cp-3 first"},
		"removal of another of five":   {size: 5, dead: "cp-3", goal: cluster.Remove{Hosts: []string{"cp-1"}}, leftOut: "cp-3"},
		"maintenance of another one":   {size: 3, dead: "cp-3", goal: cluster.Maintain{Host: "cp-1", On: true}, err: "cp-1 cannot be turned off: etcd would lose its quorum, as cp-3 is down or in maintenance: start it, or run `muster maintenance HOST off`, first"},
		"maintenance of another of 5":  {size: 5, dead: "cp-3", goal: cluster.Maintain{Host: "cp-1", On: true}},
		"apply without a quorum":       {size: 3, dead: "cp-2 cp-3", goal: all, err: "etcd: 3 voting members, 2 do not answer, and 2 are needed for a quorum; start cp-2 or cp-3 first"},
		"join without a quorum":        {size: 3, hosts: append(stacked(3, 1), "w-9 worker"), dead: "cp-2 cp-3", goal: join("w-9"), err: "etcd: 3 voting members, 2 do not answer"},
		"apply without any":            {size: 1, dead: "cp-1", goal: all, err: "cp-1: "},
		"two more members":             {size: 3, hosts: grown, dead: "cp-3", goal: join("cp-4", "cp-5"), err: "etcd: 3 voting members, 1 does not answer: with cp-4, 3 of 4 would have to answer; start cp-3 first, or remove it for good with `muster remove --dead cp-3`"},
		"a worker beside new members":  {size: 3, hosts: grown, dead: "cp-3", goal: join("w-9")},
		"a dead member without a line": {size: 3, hosts: []string{"cp-1 control-plane,etcd", "cp-2 control-plane,etcd", "cp-4 control-plane,etcd"}, dead: "cp-3", goal: all, unasked: true, err: "etcd: 3 voting members, 1 does not answer: with cp-4"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSim(t, stacked(c.size, 1)...)
			if c.hosts != nil {
				s.list(t, c.hosts...)
				for _, h := range s.Inventory.Hosts {
					if _, runs := s.Facts[h.Name]; !runs {
						s.erased(h.Name)
					}
				}
			}
			s.dies(strings.Fields(c.dead)...)
			if c.unasked {
				clear(s.LeftOut)
			}
			p, err := s.Plan(s.State, c.goal)
			if c.err != "" {
				if err == nil || !strings.HasPrefix(err.Error(), c.err) || strings.Contains(err.Error(), "\n") {
					t.Errorf("got  %v\nwant %s", err, c.err)
				}
				return
			}
			if err != nil || len(p.Tasks) == 0 || !slices.Equal(p.LeftOut, strings.Fields(c.leftOut)) {
				t.Errorf("%d tasks, left out %v, want %q: %v", len(p.Tasks), p.LeftOut, c.leftOut, err)
			}
			s.check(t, p)
		})
	}
}

// A cluster whose only control plane cannot be reached is not founded again by new ones.
func TestNoSecondCluster(t *testing.T) {
	s := newSim(t, stacked(1, 1)...)
	s.list(t, stacked(3, 1)...)
	s.erased("cp-2")
	s.erased("cp-3")
	s.dies("cp-1")
	for _, goal := range []cluster.Goal{cluster.Converge{}, cluster.Converge{Hosts: []string{"cp-2", "cp-3"}}} {
		if p, err := s.Plan(s.State, goal); !cluster.Unreachable(err) || len(p.Tasks) > 0 {
			t.Errorf("%+v: %d tasks, %v", goal, len(p.Tasks), err)
		}
	}
}

// Another control plane is only restarted once the dead one serves again or has left.
func TestDeadControlPlaneHoldsItsSlot(t *testing.T) {
	for name, spoil := range map[string]func(*sim){
		"unreachable":                   func(s *sim) { s.dies("cp-3") },
		"unreachable, API is silent":    func(s *sim) { s.dies("cp-3"); s.Nodes = nil },
		"unreachable, etcd is silent":   func(s *sim) { s.dies("cp-3"); s.Members = nil },
		"its member does not answer":    func(s *sim) { s.Members[2].Healthy = false },
		"a member without a host":       func(s *sim) { s.dies("cp-3"); s.list(t, "cp-1 control-plane,etcd") },
		"a member on a host of its own": func(s *sim) { s.dies("cp-3"); delete(s.Nodes, "cp-3") },
	} {
		s := newSim(t, stacked(3, 0)...)
		spoil(s)
		p, err := s.Plan(s.State, cluster.Converge{})
		if err != nil || !slices.Equal(p.Slots[plan.ControlPlane].Down, []string{"cp-3"}) {
			t.Errorf("%s: down are %v: %v", name, p.Slots[plan.ControlPlane].Down, err)
		}
	}
}

// Whatever hosts cannot be reached, no plan for any goal loses the quorum or needs them.
func TestNoPlanLosesTheQuorum(t *testing.T) {
	shapes := [][]string{
		stacked(1, 1), stacked(3, 1), stacked(5, 0),
		{"cp-1 control-plane", "cp-2 control-plane", "db-1 etcd", "db-2 etcd", "db-3 etcd"},
	}
	planned, refused := 0, 0
	for seed := range uint64(150) {
		random := rand.New(rand.NewPCG(seed, 1))
		s := newSim(t, shapes[random.IntN(len(shapes))]...)
		var dead []string
		for _, h := range s.Inventory.Hosts {
			if random.IntN(4) == 0 {
				dead = append(dead, h.Name)
			}
		}
		s.dies(dead...)
		goal := s.goal(random.IntN(6), s.Inventory.Hosts[random.IntN(len(s.Inventory.Hosts))].Name)
		p, err := s.Plan(s.State, goal)
		if err != nil {
			refused++
			continue
		}
		planned++
		if s.check(t, p); t.Failed() {
			t.Fatalf("seed %d, %v dead: %+v", seed, dead, goal)
		}
	}
	if planned < 25 || refused < 25 {
		t.Errorf("%d planned, %d refused: the states are not as different as they should be", planned, refused)
	}
}

// goal returns one of six goals, and changes the host to the state that the goal is for.
func (s *sim) goal(kind int, host string) cluster.Goal {
	drain := leave.Drain{Timeout: time.Minute}
	switch kind {
	case 0:
		return cluster.Converge{}
	case 1:
		return cluster.Converge{Hosts: []string{host}}
	case 2:
		return cluster.Remove{Hosts: []string{host}, Drain: drain}
	case 3:
		s.dies(host)
		delete(s.LeftOut, host) // it is not asked
		return cluster.Remove{Hosts: []string{host}, Dead: true}
	case 4:
		s.dies(host)
		s.erased(host)
		return cluster.Replace{Host: host}
	}
	return cluster.Maintain{Host: host, On: true, Drain: drain}
}

// A cluster grows from one control plane to three, or not at all: two tolerate no failure.
func TestGrowsToAnOddNumber(t *testing.T) {
	for name, test := range map[string]struct {
		absent  []string
		refused string
	}{
		"both are there": {},
		"one is absent":  {[]string{"cp-3"}, "start cp-3 first"},
		"both are":       {[]string{"cp-2", "cp-3"}, ""},
	} {
		s := newSim(t, stacked(3, 1)...)
		for _, host := range []string{"cp-2", "cp-3"} {
			s.leaves(host)
			s.erased(host)
			delete(s.Nodes, host)
		}
		s.dies(test.absent...)
		_, err := s.Plan(s.State, cluster.Converge{})
		var quorum *cluster.QuorumError
		if errors.As(err, &quorum) != (test.refused != "") || err != nil && !strings.Contains(err.Error(), test.refused) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Errors about hosts that cannot be reached keep their kind, which is the exit code.
func TestQuorumErrorUnreachable(t *testing.T) {
	s := newSim(t, stacked(3, 1)...)
	s.dies("cp-2", "cp-3")
	_, err := s.Plan(s.State, cluster.Converge{})
	var quorum *cluster.QuorumError
	if !errors.As(err, &quorum) || !cluster.Unreachable(err) {
		t.Errorf("got %s", fmt.Sprint(err))
	}
}
