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
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/inventory"
)

// restore is the goal for a backup of the sim's cluster. It has a file that whoever knows
// the public key may have added.
func (s *sim) restore() cluster.Restore {
	m := backup.Manifest{Cluster: s.Inventory.Cluster, Created: time.Now(), Restorable: true}
	for _, name := range []string{backup.Database, "/etc/kubernetes/pki/ca.key", "/etc/kubernetes/encryption.json", "/etc/muster/inventory.yaml", "/root/.ssh/authorized_keys"} {
		m.Files = append(m.Files, backup.File{Name: name, Mode: 0o600, Size: 3 << 20, SHA256: strings.Repeat("0", 60) + fmt.Sprintf("%04d", len(m.Files))})
	}
	return cluster.Restore{Manifest: m, Network: s.Inventory.Network, EncryptionKeys: []string{"20261222-000000"}, Run: "20261222T010203Z"}
}

// The golden file has the plans for people to read: on the old hosts, on new ones, with
// one machine lost, and with etcd on hosts of its own.
func TestRestorePlans(t *testing.T) {
	var text strings.Builder
	for _, test := range []struct {
		name  string
		roles []string
		state func(*sim)
	}{
		{"one control plane that runs, and a machine that has left", stacked(1, 1), func(s *sim) {
			s.Revocations = []pki.Revocation{pki.Revoke("w-9", nil, time.Date(2026, 12, 22, 0, 0, 0, 0, time.UTC))}
		}},
		{"three on new machines", stacked(3, 0), func(s *sim) { s.dies("cp-1", "cp-2", "cp-3"); s.erased("cp-1"); s.erased("cp-2"); s.erased("cp-3") }},
		{"three of which the first is lost", stacked(3, 1), func(s *sim) { s.dies("cp-1") }},
		{"etcd on hosts of its own", []string{"cp-1 control-plane", "db-1 etcd", "w-1 worker"}, func(*sim) {}},
		{"with an etcd for Events", stacked(1, 0), func(s *sim) { s.Inventory.API.Events = inventory.SeparateEvents }},
	} {
		s := newSim(t, test.roles...)
		test.state(s)
		p, err := s.Plan(s.State, s.restore())
		if err != nil {
			t.Errorf("%s: %v", test.name, err)
		}
		fmt.Fprintf(&text, "== %s\n", test.name)
		for _, task := range p.Tasks {
			fmt.Fprintf(&text, "%s after %v\n", task.ID(), task.Needs)
			for _, st := range task.Steps {
				if _, is := st.(certstep.Certificate); !is {
					fmt.Fprintf(&text, "  - %s\n", st)
				}
			}
		}
	}
	golden.Equal(t, "restore.golden", []byte(text.String()))
	if strings.Contains(text.String(), "authorized_keys") {
		t.Error("a backup can write any file")
	}
}

// Between the keys and the data of a backup, only the restore itself may continue.
func TestInterruptedRestore(t *testing.T) {
	s := newSim(t, stacked(3, 1)...)
	s.changeFacts("cp-1", func(f *facts.Facts) { f.Restoring = true })
	if _, err := s.Plan(s.State, cluster.Converge{}); err == nil || !strings.Contains(err.Error(), "run the same `muster restore` again") {
		t.Errorf("apply: %v", err)
	}
	if _, err := s.Plan(s.State, s.restore()); err != nil {
		t.Errorf("restore: %v", err)
	}
}

func TestWhenNothingIsRestored(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*sim, *cluster.Restore)
		want   string
	}{
		"another cluster": {func(_ *sim, g *cluster.Restore) { g.Manifest.Cluster = "prod" }, "the backup is of cluster prod, and the inventory of demo"},
		"other networks":  {func(_ *sim, g *cluster.Restore) { g.Network.Domain = "example.org" }, "network.domain is example.org in the backup"},
		"no database":     {func(_ *sim, g *cluster.Restore) { g.Manifest.Files = g.Manifest.Files[1:] }, "no database"},
		"a host of another cluster": {func(s *sim, _ *cluster.Restore) {
			s.changeFacts("w-1", func(f *facts.Facts) { f.Cluster = "prod" })
		}, "w-1 belongs to cluster prod"},
		"a control plane that joined after the backup": {func(s *sim, _ *cluster.Restore) {
			s.Members = append(s.Members, etcd.Member{Name: "cp-9", Healthy: true})
		}, "cp-9 is part of the running control plane, but the inventory does not list it in that role: add it"},
		"no control plane answers": {func(s *sim, _ *cluster.Restore) { s.dies("cp-1") }, "cp-1: "},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSim(t, stacked(1, 1)...)
			g := s.restore()
			test.change(s, &g)
			if p, err := s.Plan(s.State, g); err == nil || !strings.Contains(err.Error(), test.want) || len(p.Tasks) > 0 {
				t.Errorf("%v, %d tasks; want %q", err, len(p.Tasks), test.want)
			}
		})
	}
}

// A backup of another version than the cluster has, in which Kubernetes 1.37 was accepted.
func TestRestoreOfAnotherVersion(t *testing.T) {
	for name, c := range map[string]struct {
		has, emulated string // of the backup
		want          string // of the inventory
		emulate       string // the flag of the restored API server
		refused       string
	}{
		"the same version":                      {has: "1.37.3", want: "1.37.3"},
		"back after an upgrade was accepted":    {has: "1.36.8", want: "1.36.8"},
		"of an upgrade that can be undone":      {has: "1.37.3", emulated: "1.36", want: "1.37.3", emulate: "1.36"},
		"of an upgrade that is undone with it":  {has: "1.37.3", emulated: "1.36", want: "1.36.8"},
		"with the next version":                 {has: "1.36.8", want: "1.37.3", emulate: "1.36"},
		"with a version that is too new":        {has: "1.35.4", want: "1.37.3", refused: "1.35.4, which 1.37.3 cannot read: set `kubernetes: 1.36.8`"},
		"with an earlier version":               {has: "1.37.3", want: "1.36.8", refused: "1.37.3, which 1.36.8 cannot read: set `kubernetes: 1.37.3`"},
		"of a cluster that muster did not make": {want: "1.37.3"},
	} {
		s := newSim(t, stacked(1, 1)...)
		s.APIServers = map[string]cluster.APIVersion{"cp-1": {Version: "1.37.3", Emulated: "1.37"}}
		s.Inventory.Kubernetes = c.want
		g := s.restore()
		g.Manifest.Kubernetes, g.Manifest.Emulated = c.has, c.emulated
		p, err := s.Plan(s.State, g)
		if (err != nil) != (c.refused != "") || !strings.Contains(fmt.Sprint(err), c.refused) {
			t.Errorf("%s: %v", name, err)
		}
		if got := emulation(p); got != c.emulate {
			t.Errorf("%s: emulates %q, want %q", name, got, c.emulate)
		}
	}
}

func TestWhoCanOpenBackups(t *testing.T) {
	const configured, operator = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p", "age1lggyhqrw2nlhcxprm67z43rta597azn8gknawjehu9d9dl0jq3yqqvfafg"
	recipients := func(s *sim) string {
		p, err := s.Plan(s.State, cluster.Converge{Phase: "backup"})
		if err != nil {
			t.Fatal(err)
		}
		for _, task := range p.Tasks {
			for _, st := range task.Steps {
				if f, is := st.(step.File); is && f.Path == "/etc/muster/backup.yaml" {
					_, rest, _ := strings.Cut(f.Data, "recipients:\n")
					list, _, _ := strings.Cut(rest, "\nfiles:")
					return strings.Join(strings.Fields(strings.ReplaceAll(list, "- ", "")), " ")
				}
			}
		}
		return ""
	}
	s := newSim(t, stacked(1, 0)...)
	if got := recipients(s); got != "" {
		t.Errorf("without any key there are backups to %q", got)
	}
	s.BackupKey = operator
	if got := recipients(s); got != operator {
		t.Errorf("a new cluster: %q", got)
	}
	s.changeFacts("cp-1", func(f *facts.Facts) { f.BackupRecipients = []string{configured} })
	if got := recipients(s); got != configured {
		t.Errorf("another operator changes the key to %q", got)
	}
	s.Inventory.Backup = inventory.Backup{Every: time.Hour, Keep: 2, Recipients: []string{operator}}
	if got := recipients(s); got != operator {
		t.Errorf("the inventory does not count: %q", got)
	}
}

// A kubelet registers its node only when it starts.
func TestNodesThatAreMissingRegisterAgain(t *testing.T) {
	s := newSim(t, stacked(1, 2)...)
	delete(s.Nodes, "w-2")
	p, err := s.Plan(s.State, cluster.Converge{})
	if err != nil {
		t.Fatal(err)
	}
	stopped := map[string]int{}
	for _, task := range p.Tasks {
		for _, st := range task.Steps {
			if one, is := st.(hoststep.Stopped); is && (one.Unit == "kubelet.service" || one.Unit == "flanneld.service") {
				stopped[task.Host]++
			}
		}
	}
	if len(stopped) != 1 || stopped["w-2"] != 2 {
		t.Errorf("restarted are %v, want two services of w-2", stopped)
	}
}

// After a restore with one machine lost, the others are a cluster without it.
func TestHostsThatWereAbsentAreNoPartOfARestoredCluster(t *testing.T) {
	s := newSim(t, stacked(3, 1)...)
	s.dies("cp-1", "w-1")
	rest, absent := s.WithoutAbsent(s.State)
	if got := rest.Inventory.Names(); fmt.Sprint(absent, got) != "[cp-1] [cp-2 cp-3 w-1]" {
		t.Errorf("without %v: %v", absent, got)
	}
}

// Without its control planes, a cluster that runs is not replaced by an empty one.
func TestLostControlPlanesAreNotInstalledAgain(t *testing.T) {
	for name, test := range map[string]struct {
		hosts   []string
		kubelet bool // of w-1
		refused bool
	}{
		"a worker runs pods":          {stacked(1, 1), true, true},
		"etcd has data":               {[]string{"cp-1 control-plane", "db-1 etcd", "w-1 worker"}, false, true},
		"an install was interrupted":  {stacked(1, 1), false, false},
		"other control planes remain": {stacked(3, 1), true, false},
	} {
		s := newSim(t, test.hosts...)
		s.changeFacts("w-1", func(f *facts.Facts) { f.KubeletRuns = test.kubelet })
		s.erased("cp-1")
		_, err := s.Plan(s.State, cluster.Converge{})
		if refused := err != nil && strings.Contains(err.Error(), "`muster restore FILE`"); refused != test.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
