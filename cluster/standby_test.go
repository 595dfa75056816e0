// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/backupcopy/standby"
	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/inventory"
)

const hostKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ0pnw8TmzW2wvGDsjw4o2n6/Ye3OoCVO6bHfLb/xSYK"

// secondSite is a sim of hosts that wait to continue a cluster.
func secondSite(t *testing.T, roles ...string) *sim {
	t.Helper()
	s := newSim(t, roles...)
	s.Inventory.Standby = inventory.Standby{Primary: "muster.yaml", MaxAge: 13 * time.Hour}
	for _, h := range s.Inventory.Hosts {
		s.erased(h.Name)
	}
	s.Nodes, s.Members = nil, nil
	return s
}

func source() []standby.Source {
	return []standby.Source{{Name: "cp-1", SFTP: backup.SFTP{Address: "10.0.0.11:22", User: "root", Directory: "/", HostKeys: []string{hostKey}}}}
}

func TestStandbyPlan(t *testing.T) {
	s := secondSite(t, "cp-1 control-plane,etcd,worker", "w-1 worker")
	p, err := s.Plan(s.State, cluster.Standby{Sources: source()})
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	for _, task := range p.Tasks {
		fmt.Fprintf(&text, "%s after %v\n", task.ID(), task.Needs)
		for _, st := range task.Steps {
			fmt.Fprintf(&text, "  - %s\n", st)
		}
	}
	golden.Equal(t, "standby.golden", []byte(text.String()))
	// The install that follows uploads nothing but what depends on the backup.
	for _, forbidden := range []string{facts.ClusterFile, "etcd.service", "kubelet.service", "certificate"} {
		if strings.Contains(text.String(), forbidden) {
			t.Errorf("the standby site gets %s", forbidden)
		}
	}
}

func TestWhatASecondSiteRefuses(t *testing.T) {
	waiting, running, first := secondSite(t, stacked(1, 1)...), newSim(t, stacked(1, 1)...), newSim(t, stacked(1, 1)...)
	running.Inventory.Standby.Primary = "muster.yaml"
	for _, test := range []struct {
		name string
		sim  *sim
		goal cluster.Goal
		want string
	}{
		{"an install", waiting, cluster.Converge{}, "cluster demo runs at its primary site (muster.yaml)"},
		{"a setup where the cluster runs", running, cluster.Standby{Sources: source()}, "is part of cluster demo, which runs at this site"},
		{"a setup of the primary site", first, cluster.Standby{Sources: source()}, "not describe a standby site"},
		{"changes of the restored cluster", running, cluster.Converge{}, ""},
		{"a restore", waiting, waiting.restore(), ""},
	} {
		_, err := test.sim.Plan(test.sim.State, test.goal)
		if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: %v, want %q", test.name, err, test.want)
		}
	}
}

func TestWhereTheClusterRuns(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(*facts.Facts)
		want   string
	}{
		{"it waits", func(f *facts.Facts) { *f = facts.Facts{} }, "false <nil>"},
		{"its API server has answered", func(*facts.Facts) {}, "true <nil>"},
		{"it is being started", func(f *facts.Facts) { f.Served, f.Serves = true, false }, "true <nil>"},
		{"the restore was interrupted", func(f *facts.Facts) { f.Serves, f.Disabled = false, true }, "false <nil>"},
		{"it has moved away", func(f *facts.Facts) { f.Served, f.Serves, f.Disabled = true, false, true }, "false cp-1 was stopped when cluster demo moved to another site, "},
	} {
		s := newSim(t, stacked(1, 1)...)
		s.changeFacts("cp-1", test.change)
		runs, err := s.Continues(s.State)
		if got := fmt.Sprint(runs, " ", err); !strings.HasPrefix(got, test.want) {
			t.Errorf("%s: %s, want %s", test.name, got, test.want)
		}
	}
}

// A site that a switchover has stopped would start as a second cluster, with old data.
func TestStoppedSiteIsNotStarted(t *testing.T) {
	all := []string{"cp-1", "cp-2", "cp-3"}
	for _, test := range []struct {
		name     string
		stopped  []string
		kubelets bool
		goal     cluster.Converge
		refused  bool
	}{
		{name: "after a switchover", stopped: all, refused: true},
		{name: "one host of it", stopped: all, goal: cluster.Converge{Hosts: []string{"cp-1"}}, refused: true},
		{name: "on request", stopped: all, goal: cluster.Converge{StartStopped: true}},
		{name: "one control plane was stopped", stopped: all[:1]},
		{name: "a restore has stopped them", stopped: all, kubelets: true},
	} {
		s := newSim(t, stacked(3, 1)...)
		for _, name := range test.stopped {
			s.changeFacts(name, func(f *facts.Facts) {
				f.Served, f.Serves, f.Member, f.Disabled, f.KubeletRuns = true, false, false, true, test.kubelets
			})
		}
		_, err := s.Plan(s.State, test.goal)
		if (err != nil) != test.refused || err != nil && !strings.Contains(err.Error(), "--start-stopped") {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}

func TestSitesBelongTogether(t *testing.T) {
	s := secondSite(t, stacked(1, 0)...)
	for want, change := range map[string]func(*inventory.Inventory){
		"":                                    func(*inventory.Inventory) {},
		"the primary site has cluster prod":   func(inv *inventory.Inventory) { inv.Cluster = "prod" },
		"would disable: ingress: copy":        func(inv *inventory.Inventory) { inv.Addons = []inventory.Addon{{Name: "ingress"}, {Name: "metallb"}} },
		"with Kubernetes 1.36.9":              func(inv *inventory.Inventory) { inv.Kubernetes = "1.36.9" },
		"network.cni is custom in":            func(inv *inventory.Inventory) { inv.Network.CNI = inventory.CustomCNI },
		"network.domain is example.org in":    func(inv *inventory.Inventory) { inv.Network.Domain = "example.org" },
		"cp-1 (192.0.2.1) is a host of the p": func(inv *inventory.Inventory) { inv.Hosts = s.Inventory.Hosts },
	} {
		first := s.Inventory
		first.Hosts = newSim(t, "cp-2 control-plane,etcd").Inventory.Hosts
		change(&first)
		if err := s.CanContinue(first); want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestTheFirstSiteStops(t *testing.T) {
	s := newSim(t, "cp-1 control-plane,etcd", "cp-2 control-plane", "w-1 worker")
	s.dies("cp-2")
	for _, test := range []struct {
		goal cluster.StandDown
		want string
	}{
		{cluster.StandDown{Servers: true}, "cp-1/reset/servers: stop muster-vip.service, stop muster-addresses.service, stop muster-volume-controller.service, stop muster-approver.service, " +
			"stop kube-scheduler.service, stop kube-controller-manager.service, stop kube-apiserver.service\n"},
		{cluster.StandDown{}, "cp-1/reset/stop: stop services, end pods\nw-1/reset/stop: stop services, end pods\n"},
	} {
		p, err := s.Plan(s.State, test.goal)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, task := range p.Tasks {
			var steps []string
			for _, st := range task.Steps {
				steps = append(steps, st.String())
			}
			got += fmt.Sprintf("%s: %s\n", task.ID(), strings.Join(steps, ", "))
		}
		if got != test.want {
			t.Errorf("got\n%s\nwant\n%s", got, test.want)
		}
	}
}

// Members that do not start have writes that no backup has; those that StandDown has stopped
// have none.
func TestTheFirstSiteStopsOnlyWithALastBackup(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(*facts.Facts)
		want   string
	}{
		{"it runs", func(*facts.Facts) {}, ""},
		{"etcd does not start", func(f *facts.Facts) { f.Member, f.Serves = false, false }, "etcd: too few etcd members are running to create a final backup"},
		{"it was stopped before", func(f *facts.Facts) { f.Member, f.Serves, f.Disabled = false, false, true }, ""},
		{"it was reset", func(f *facts.Facts) { *f = facts.Facts{} }, "etcd: too few etcd members are running to create a final backup"},
	} {
		s := newSim(t, stacked(3, 1)...)
		s.Members = nil
		for _, name := range s.Inventory.ControlPlanes() {
			s.changeFacts(name, test.change)
		}
		_, err := s.Plan(s.State, cluster.StandDown{Servers: true})
		if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: %v, want %q", test.name, err, test.want)
		}
	}
}

// The first site stops only if its last backup can be fetched, whichever control plane has it.
func TestWhatKeepsTheLastBackupFromArriving(t *testing.T) {
	good := func() backups.Copies {
		return backups.Copies{Host: "b-1", Report: standby.Report{FreeBytes: 2 * standby.Reserve, LastRun: &standby.Run{Sources: []standby.Answer{{Name: "cp-1"}, {Name: "cp-2"}}}}}
	}
	for want, change := range map[string]func(*backups.Copies){
		"":                                    func(*backups.Copies) {},
		"b-1: cp-2: the host key has changed": func(c *backups.Copies) { c.LastRun.Sources[1].Problem = "the host key has changed" },
		"b-1: cp-2: it is new, and no backups are fetched from it": func(c *backups.Copies) { c.LastRun.Sources = c.LastRun.Sources[:1] },
		"b-1: 1000 MB are free": func(c *backups.Copies) { c.FreeBytes = 1e9 },
		"b-1: fetch the newest backup: Unit muster-standby.service n": func(c *backups.Copies) { c.Problem = "fetch the newest backup: Unit muster-standby.service not found" },
	} {
		c := good()
		change(&c)
		err := backups.CanFetch([]backups.Copies{c}, []string{"cp-1", "cp-2"})
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%v, want %q", err, want)
		}
		if err := backups.CanFetch([]backups.Copies{c, good()}, []string{"cp-1", "cp-2"}); err != nil {
			t.Errorf("another host can fetch: %v", err)
		}
	}
}

func TestTheNewestCopyOfAllHosts(t *testing.T) {
	at := func(hour int, restorable bool) backup.Entry {
		created := time.Date(2026, 12, 22, hour, 0, 0, 0, time.UTC)
		return backup.Entry{Manifest: backup.Manifest{Created: created, Restorable: restorable}, Backup: backup.File{Name: fmt.Sprint(hour)}}
	}
	all := []backups.Copies{
		{Host: "cp-1", Report: standby.Report{Backups: []backup.Entry{at(3, true), at(1, true)}}},
		{Host: "cp-2", Report: standby.Report{Backups: []backup.Entry{at(5, false), at(4, true)}}},
		{Host: "cp-3", Problem: "no answer"},
	}
	if b := backups.NewestCopy(all); b == nil || b.On != "cp-2" || b.Backup.Name != "4" {
		t.Errorf("%+v", b)
	}
	if b := backups.NewestCopy(all[2:]); b != nil {
		t.Errorf("%+v", b)
	}
	if err := backups.HasCopy(all, cluster.Backup{Entry: at(3, true)}); err != nil {
		t.Error(err)
	}
	if err := backups.HasCopy(all, cluster.Backup{Entry: at(6, true), On: "cp-9"}); err == nil || !strings.Contains(err.Error(), "cp-9: no host of the standby site has fetched 6: ") ||
		!strings.Contains(err.Error(), "no answer") {
		t.Errorf("%v", err)
	}
}
