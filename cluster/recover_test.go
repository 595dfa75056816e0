// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/plan"
)

func (s *sim) changeFacts(host string, change func(*facts.Facts)) {
	f := s.Facts[host]
	change(&f)
	s.Facts[host] = f
}

// separates reports whether a plan makes a member a cluster of its own.
func separates(p plan.Plan) bool {
	return slices.ContainsFunc(p.Tasks, func(t plan.Task) bool { return slices.Contains(t.Steps, step.Step(etcdstep.MemberAlone{})) })
}

func TestWhenEtcdIsRecovered(t *testing.T) {
	for name, test := range map[string]struct {
		state     func(*sim)
		host      string // cp-1 if empty
		text      string // of the refusal
		separates bool
		lost      []string
	}{
		"two of three are off":          {state: func(s *sim) { s.dies("cp-2", "cp-3") }, separates: true, lost: []string{"cp-2", "cp-3"}},
		"new machines are there":        {state: func(s *sim) { s.dies("cp-2", "cp-3"); s.erased("cp-2"); s.erased("cp-3") }, separates: true, lost: []string{"cp-2", "cp-3"}},
		"members could not be listed":   {state: func(s *sim) { s.dies("cp-2", "cp-3"); s.erased("cp-2"); s.Members = nil }, separates: true, lost: []string{"cp-2", "cp-3"}},
		"it was interrupted at the end": {state: func(s *sim) { s.dies("cp-2", "cp-3"); s.Members = s.Members[:1] }},
		"one is off":                    {state: func(s *sim) { s.dies("cp-2") }, text: "cp-1 is not recovered, as etcd has a quorum: `muster replace HOST`"},
		"one could be started": {
			state: func(s *sim) {
				s.dies("cp-2", "cp-3")
				s.erased("cp-2")
				s.changeFacts("cp-2", func(f *facts.Facts) { f.Cluster, f.Database = "demo", true })
			},
			text: "cp-1 is not recovered, because cp-2 also has etcd data: run `muster apply cp-2`",
		},
		"its data are lost":     {state: func(s *sim) { s.dies("cp-2", "cp-3"); s.erased("cp-1") }, text: "cp-1 has no etcd data"},
		"it is off":             {state: func(s *sim) { s.dies("cp-1", "cp-2") }, text: "cp-1: "},
		"it has another role":   {state: func(*sim) {}, host: "w-1", text: "w-1 is not an etcd member: name the host whose data should be used, one of cp-1, cp-2, cp-3"},
		"it is not in the file": {state: func(*sim) {}, host: "cp-9", text: "cp-9 is not in the inventory"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSim(t, stacked(3, 1)...)
			test.state(s)
			goal := cluster.Recover{Host: "cp-1"}
			if test.host != "" {
				goal.Host = test.host
			}
			p, err := s.Plan(s.State, goal)
			if test.text != "" {
				if err == nil || !strings.Contains(err.Error(), test.text) {
					t.Errorf("got %v", err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if separates(p) != test.separates || !slices.Equal(p.Hosts(), []string{"cp-1"}) || p.Check() != nil {
				t.Errorf("plan: %+v", p)
			}
			if lost := goal.Lost(s.Cluster, s.State); !slices.Equal(lost, test.lost) {
				t.Errorf("lost: %v, want %v", lost, test.lost)
			}
		})
	}
}

// The other control planes are replaced one after the other, while the last is still off.
func TestReplaceAfterRecovery(t *testing.T) {
	s := newSim(t, stacked(3, 1)...)
	nodes := s.Nodes
	s.dies("cp-2", "cp-3")
	s.Members = s.Members[:1]
	s.Nodes, s.NoRevocations = nodes, nil
	for _, host := range []string{"cp-2", "cp-3"} {
		s.erased(host)
		p, err := s.Plan(s.State, cluster.Replace{Host: host})
		if err != nil {
			t.Fatalf("%s: %v", host, err)
		}
		s.check(t, p)
		if s.at(host) < 0 {
			t.Errorf("%s has no member", host)
		}
		s.changeFacts(host, func(f *facts.Facts) {
			f.Cluster, f.Member, f.Database, f.Serves, f.Signs = "demo", true, true, true, true
		})
	}
}
