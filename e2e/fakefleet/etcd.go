// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/templates"
)

// member is a member of etcd, as the cluster knows it. The model is that of muster-etcd (package
// internal/daemon/etcd/member): a new member adds itself as a learner, one at a time, and is promoted when it is in sync.
type member struct {
	on               *Machine
	learner, started bool
	inSync           bool
}

const (
	etcdVersion = "3.7.5"
	walDir      = templates.EtcdDataDir + "/member/wal"
)

func (m *Machine) etcdRuns() bool {
	u := m.units[templates.EtcdService]
	return u != nil && u.runs
}

func (m *Machine) member() *member {
	if i := slices.IndexFunc(m.fleet.members, func(e *member) bool { return e.on == m }); i >= 0 {
		return m.fleet.members[i]
	}
	return nil
}

func (e *member) up() bool { return e.started && e.on.etcdRuns() }

// votes reports whether the machine has a member with a vote that runs.
func (m *Machine) votes() bool {
	e := m.member()
	return e != nil && e.up() && !e.learner
}

func (f *Fleet) voters() (up, all int) {
	for _, e := range f.members {
		if !e.learner {
			all++
		}
		if !e.learner && e.up() {
			up++
		}
	}
	return up, all
}

func (f *Fleet) quorum() bool {
	up, all := f.voters()
	return up > all/2
}

// reachesEtcd reports whether the machine's API server can read and write. It uses its own member.
func (m *Machine) reachesEtcd() bool { return m.votes() && m.fleet.quorum() }

// settleEtcd forms the cluster, and adds and promotes members.
func (f *Fleet) settleEtcd() {
	hasData := func(e *member) bool { return e.on.exists(walDir) }
	if len(f.members) > 0 && !slices.ContainsFunc(f.members, hasData) {
		f.members, f.api, f.dataLost = nil, steptest.NewAPI(failer{f}), true
		for _, m := range f.Machines {
			m.reported = ""
		}
	}
	for range f.options.ControlPlanes + 1 { // each may wait for the one before
		for _, m := range f.controlPlanes() {
			if m.etcdRuns() && !m.exists(walDir) {
				m.join()
			}
			if e := m.member(); e != nil && e.learner && e.inSync && e.up() && f.quorum() {
				e.learner = false
			}
		}
	}
}

// join starts a member without data, unless it has to wait.
func (m *Machine) join() {
	f := m.fleet
	initial, err := etcd.ParseInitial([]byte(m.read(templates.EtcdInitialPath)), m.Name)
	if err != nil {
		return
	}
	e := m.member()
	switch {
	case len(f.members) == 0 && initial.State == etcd.New:
		for _, peer := range initial.Cluster {
			f.members = append(f.members, &member{on: f.byName[peer.Name]})
		}
	case e != nil && !e.started:
	case initial.State == etcd.New && !slices.ContainsFunc(f.members, (*member).up):
		f.violate("%s forms a second cluster of etcd", m.Name)
		return
	case !f.quorum() || slices.ContainsFunc(f.members, func(other *member) bool { return other.learner && other != e }):
		return
	default: // one that has lost its data is removed first
		f.members = append(slices.DeleteFunc(f.members, func(other *member) bool { return other == e }), m.newLearner())
	}
	m.member().started = os.MkdirAll(m.path(walDir), 0o700) == nil
}

func (m *Machine) newLearner() *member {
	f := m.fleet
	e := &member{on: m, learner: true, inSync: f.options.StartTime == nil}
	if !e.inSync {
		time.AfterFunc(f.options.StartTime(m.Name, "learner"), func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			e.inSync = true
			f.settle(m)
		})
	}
	return e
}

func (f *Fleet) memberList() []etcd.Member {
	var all []etcd.Member
	for _, m := range f.controlPlanes() {
		e := m.member()
		if e == nil {
			continue
		}
		one := etcd.Member{
			ID: fmt.Sprintf("%x", m.index+1), Name: m.Name, PeerURLs: []string{fmt.Sprintf("https://%s:2380", m.Address)},
			Learner: e.learner, Healthy: e.up() && f.quorum(),
		}
		if e.started {
			one.ClientURLs = []string{fmt.Sprintf("https://%s:2379", m.Address)}
		}
		if one.Healthy {
			one.Version = etcdVersion
			one.Leader = !e.learner && !slices.ContainsFunc(all, func(other etcd.Member) bool { return other.Leader })
		}
		all = append(all, one)
	}
	return all
}

// musterEtcd runs a command of muster-etcd, and returns its report.
func (m *Machine) musterEtcd(args []string) (any, error) {
	f := m.fleet
	switch args[0] {
	case "version":
		return etcd.Program{APIVersion: etcd.ReportVersion, Etcd: etcdVersion}, nil
	case "rejoin":
		if m.member() == nil && f.quorum() {
			return etcd.Change{}, os.RemoveAll(m.path(templates.EtcdDataDir + "/member"))
		}
		return etcd.Change{}, nil
	case "snapshots":
		return m.snapshots(), nil
	}
	if !m.votes() {
		return nil, fmt.Errorf("the member does not answer: %w", steptest.ExitError(1))
	}
	members := f.memberList()
	named := slices.IndexFunc(members, func(e etcd.Member) bool { return e.Name == args[len(args)-1] })
	switch {
	case args[0] == "members":
		return etcd.MemberList{APIVersion: etcd.ReportVersion, Members: members, Tolerates: membership.Tolerates(members)}, nil
	case !f.quorum():
		return nil, fmt.Errorf("no leader: %w", steptest.ExitError(1))
	case args[0] == "health":
		return etcd.Health{APIVersion: etcd.ReportVersion, Member: m.Name, Healthy: true, Members: len(members), Version: etcdVersion}, nil
	case args[0] == "what-if" && named >= 0:
		answer := etcd.WhatIf{Member: members[named].Name, Allowed: true}
		if err := membership.Removal(members, members[named]); err != nil {
			answer.Allowed, answer.Reason = false, err.Error()
		}
		return answer, nil
	case args[0] == "remove" && named >= 0:
		f.members = slices.DeleteFunc(f.members, func(e *member) bool { return e.on.Name == members[named].Name })
		m.lane.spared = false
		m.checkQuorum(true)
		f.settle(m)
		return etcd.Change{}, nil
	}
	return nil, fmt.Errorf("muster-etcd %s on a fake host: %w", args[0], errors.ErrUnsupported)
}
