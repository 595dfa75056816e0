// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/remote/ssh"
)

// sim is a cluster as Observe returns it, on machines that can be turned off, erased and
// removed. Plans can be applied to its members of etcd.
type sim struct {
	*cluster.Cluster
	cluster.State
}

// newSim returns a running cluster whose hosts have these roles, by name.
func newSim(t *testing.T, roles ...string) *sim {
	t.Helper()
	s := &sim{State: cluster.State{LeftOut: map[string]error{}, Facts: map[string]facts.Facts{}, Nodes: map[string]diagnose.Node{}}}
	s.list(t, roles...)
	for _, h := range s.Inventory.Hosts {
		f := member(h.Name, h.Address.String())
		f.Serves, f.Signs = h.Has(inventory.ControlPlane), h.Has(inventory.ControlPlane)
		f.Member, f.Database = h.Has(inventory.Etcd), h.Has(inventory.Etcd)
		f.Mark = preflight.Mark(s.Inventory, h)
		s.Facts[h.Name] = f
		if h.IsNode() {
			s.Nodes[h.Name] = node("True")
		}
		if f.Member {
			s.Members = append(s.Members, etcd.Member{
				ID: h.Name, Name: h.Name, PeerURLs: []string{peerURL(h)}, ClientURLs: []string{"https://client"}, Healthy: true, Leader: len(s.Members) == 0,
			})
		}
	}
	return s
}

func peerURL(h inventory.Host) string { return fmt.Sprintf("https://%s:2380", h.Address) }

// list writes a new inventory: "cp-1 control-plane,etcd" is a host.
func (s *sim) list(t *testing.T, hosts ...string) {
	t.Helper()
	lines := []string{"hosts:"}
	for _, h := range hosts {
		name, roles, _ := strings.Cut(h, " ")
		var kind string
		var number int
		if _, err := fmt.Sscanf(strings.ReplaceAll(name, "-", " "), "%s %d", &kind, &number); err != nil {
			t.Fatal(err)
		}
		lines = append(lines, fmt.Sprintf("- {name: %s, address: 192.0.2.%d, roles: [%s]}", name, number+map[string]int{"cp": 0, "db": 20, "w": 40}[kind], roles))
	}
	s.Cluster = &cluster.Cluster{Inventory: phasestest.Cluster(t, lines...).Inventory, Artifacts: phasestest.Built()}
}

// stacked returns control planes with etcd, and workers.
func stacked(controlPlanes, workers int) []string {
	var hosts []string
	for i := range controlPlanes {
		hosts = append(hosts, fmt.Sprintf("cp-%d control-plane,etcd", i+1))
	}
	for i := range workers {
		hosts = append(hosts, fmt.Sprintf("w-%d worker", i+1))
	}
	return hosts
}

func node(ready string) diagnose.Node {
	var n diagnose.Node
	n.Status.Conditions = kube.Conditions{{Type: "Ready", Status: ready}}
	return n
}

// dies turns machines off. Without a quorum no API server lists nodes, and without a
// member the list of members is unknown.
func (s *sim) dies(hosts ...string) {
	for _, name := range hosts {
		delete(s.Facts, name)
		s.LeftOut[name] = &ssh.UnreachableError{}
		if _, is := s.Nodes[name]; is {
			s.Nodes[name] = node("Unknown")
		}
		if i := s.at(name); i >= 0 {
			s.Members[i].Healthy = false
		}
	}
	some := func(is func(facts.Facts) bool) bool {
		return slices.ContainsFunc(slices.Collect(maps.Values(s.Facts)), is)
	}
	if membership.Tolerates(s.Members) < 0 || !some(func(f facts.Facts) bool { return f.Serves }) {
		s.Nodes, s.NoRevocations = nil, errors.New("no API server answers")
	}
	if !some(func(f facts.Facts) bool { return f.Member }) {
		s.Members = nil
	}
}

// erased is a machine without data that answers: it is new, or was reset.
func (s *sim) erased(host string) {
	f := facts.Facts{}
	if h, ok := s.Inventory.Host(host); ok {
		f = member(host, h.Address.String())
		f.Cluster = "" // and no Mark
	}
	s.Facts[host] = f
	delete(s.LeftOut, host)
}

// leaves takes a host's member out of etcd.
func (s *sim) leaves(host string) {
	if i := s.at(host); i >= 0 {
		s.Members = slices.Delete(s.Members, i, i+1)
	}
	f := s.Facts[host]
	f.Member, f.Serves = false, false
	s.Facts[host] = f
}

func (s *sim) at(host string) int {
	return slices.IndexFunc(s.Members, func(m etcd.Member) bool { return m.Name == host })
}

// check applies a plan in the order of its needs, and fails the test if a step loses the
// quorum of etcd, or runs on a host that is off.
func (s *sim) check(t *testing.T, p plan.Plan) {
	t.Helper()
	if err := p.Check(); err != nil {
		t.Error(err)
	}
	done := map[plan.ID]bool{}
	for len(done) < len(p.Tasks) {
		for _, task := range p.Tasks {
			if !done[task.ID()] && !slices.ContainsFunc(task.Needs, func(n plan.ID) bool { return !done[n] }) {
				s.do(t, p, task)
				done[task.ID()] = true
			}
		}
	}
}

func (s *sim) do(t *testing.T, p plan.Plan, task plan.Task) {
	t.Helper()
	if _, answers := s.Facts[task.Host]; !answers {
		t.Errorf("%s runs on a host that does not answer", task.ID())
	}
	for _, each := range task.Steps {
		switch each := each.(type) {
		case etcdstep.MemberAbsent:
			if i := s.at(each.Member); i >= 0 {
				if err := membership.Removal(s.Members, s.Members[i]); err != nil {
					t.Errorf("%s: %v", task.ID(), err)
				}
				if !each.WhatIf {
					s.Members = slices.Delete(s.Members, i, i+1)
				}
			}
		case step.Unit:
			if each.Name == "etcd.service" {
				s.start(t, p, task)
			}
		}
	}
}

// start starts or restarts a member. It fails the test if that may stop a cluster that
// could serve on.
func (s *sim) start(t *testing.T, p plan.Plan, task plan.Task) {
	t.Helper()
	i := s.at(task.Host)
	if i < 0 {
		h, _ := s.Inventory.Host(task.Host)
		one := membership.Host{Name: h.Name, PeerURL: peerURL(h), Empty: true}
		wanted := []membership.Host{one}
		for _, m := range s.Members {
			wanted = append(wanted, membership.Host{Name: m.Name, PeerURL: m.PeerURLs[0]})
		}
		if _, err := membership.Next(s.Members, wanted); err != nil && len(s.Members) > 0 {
			t.Errorf("%s cannot join: %v", task.ID(), err)
		}
		s.Members = append(s.Members, etcd.Member{ID: h.Name, Name: h.Name, PeerURLs: []string{one.PeerURL}, ClientURLs: []string{"https://client"}, Healthy: true})
		return
	}
	down := p.Slots[plan.ControlPlane].Down
	if task.Lane != plan.ControlPlane && s.Members[i].Healthy {
		t.Errorf("%s restarts a member outside of the lane", task.ID())
	}
	if len(down) > 0 && !slices.Contains(down, task.Host) {
		return // it gets no slot before those are repaired
	}
	rest := slices.Clone(s.Members)
	rest[i].Healthy = false
	if len(s.Members) > 2 && membership.Tolerates(s.Members) >= 0 && membership.Tolerates(rest) < 0 {
		t.Errorf("%s loses the quorum", task.ID())
	}
	s.Members[i].Healthy = true
}
