// SPDX-License-Identifier: Apache-2.0

package fakefleet_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// installed returns a fleet that runs a cluster.
func installed(t *testing.T, shape fakefleet.Shape) changing {
	fleet, err := fakefleet.Start(fakefleet.Options{Dir: fakefleet.TempDir(t), ControlPlanes: shape.ControlPlanes, Workers: shape.Workers})
	f := changing{fleet, t}
	f.must(err)
	t.Cleanup(func() { f.Close() })
	f.must(f.Describe(shape))
	f.reach(cluster.Converge{})
	return f
}

func (f changing) reach(g cluster.Goal) {
	f.t.Helper()
	_, err := f.Reach(f.t.Context(), g)
	f.must(err)
}

func (f changing) read(path string) string {
	f.t.Helper()
	text, err := os.ReadFile(path)
	f.must(err)
	return string(text)
}

// edit replaces texts in the inventory, and returns the function that undoes that.
func (f changing) edit(oldNew ...string) (undo func()) {
	write := func(text string) { f.must(os.WriteFile(f.InventoryPath(), []byte(text), 0o600)) }
	before := f.read(f.InventoryPath())
	write(strings.NewReplacer(oldNew...).Replace(before))
	return func() { write(before) }
}

func TestNoGoalActsOnAMachineWithAnotherName(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 1, Workers: 2})
	first, second := f.Machines[1].Name, f.Machines[2].Name
	for claimed, edit := range map[string][]string{"renamed": {second, "renamed"}, first: {first, second, second, first}} {
		undo := f.edit(edit...)
		for _, g := range []cluster.Goal{
			cluster.Remove{Hosts: []string{claimed}}, cluster.Remove{Hosts: []string{second}, Dead: true}, cluster.Replace{Host: claimed},
			cluster.Maintain{Host: claimed, On: true}, cluster.Rolling{Command: []string{"true"}}, cluster.Sample{}, cluster.RotateKeys{},
			cluster.Converge{Ignore: []string{"unchangeable"}}, cluster.Reset{},
		} {
			_, err := f.Reach(t.Context(), g)
			if !errors.As(err, new(*cluster.RenamedError)) || !strings.Contains(err.Error(), claimed+": the machine at this address is "+second) {
				t.Fatalf("%#v with %s as %s: %v", g, second, claimed, err)
			}
		}
		undo()
	}
	f.drifts("none")
}

var lostKeys = []string{".", "ca.crt", "ca.key", "sa.key", "etcd", "front-proxy-ca.crt", "kubelet-serving-ca.crt"}

func TestLostKeysAreNotCreatedAgain(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 1, Workers: 1})
	for _, file := range lostKeys {
		path := filepath.Join(f.Machines[0].Root, phases.PKI(file))
		f.must(os.Rename(path, path+".aside"))
		if _, err := f.Reach(t.Context(), cluster.Converge{}); !strings.Contains(fmt.Sprint(err), "has lost keys of the cluster") {
			t.Fatalf("without %s: %v", file, err)
		}
		f.must(os.Rename(path+".aside", path))
	}
	f.drifts("none")
}

func TestLostKeysAreCopiedFromAnotherControlPlane(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 3})
	keys := func() (all string) {
		for _, ca := range pki.Shared() {
			all += f.read(filepath.Join(f.Machines[0].Root, phases.PKI(ca.KeyFile()))) + f.read(filepath.Join(f.Machines[0].Root, phases.PKI(ca.CertFile())))
		}
		return all
	}
	want := keys()
	for _, file := range lostKeys {
		f.must(os.RemoveAll(filepath.Join(f.Machines[0].Root, phases.PKI(file))))
		f.reach(cluster.Converge{})
		if keys() != want {
			t.Fatalf("other keys after the loss of %s", file)
		}
	}
}

func (f changing) observe() (s cluster.State) {
	f.open(func(c *cluster.Cluster) {
		var err error
		s, err = c.Observe(f.t.Context())
		f.must(err)
	})
	return s
}

func TestOutdatedInventoryIsNoticed(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 1, Workers: 1})
	older := f.edit("backup: {", "api: {names: [api.example.org]}\nbackup: {keep: 20, copies: [{directory: /mnt/nas}], ")
	if a := f.observe().Applied; a == nil || a.Outdated || a.Problem != "" || len(a.TakesAway()) > 0 {
		t.Fatalf("a file that only adds: %+v", a)
	}
	f.reach(cluster.Converge{})
	f.edit("keep: 20", "keep: 12") // an edit needs no consent
	f.reach(cluster.Converge{})

	older()
	want := []string{"copies of backups in /mnt/nas", "the API's name api.example.org", "up to 4 backups on each control plane, as 8 are kept instead of 12"}
	if a := f.observe().Applied; !slices.Equal(a.TakesAway(), want) || !a.Outdated || a.Operator != hostconn.Name() {
		t.Errorf("%+v, want %q", a, want)
	}
	for _, g := range []cluster.Converge{{}, {Hosts: []string{f.Machines[1].Name}}, {Phase: "backup"}} {
		if _, err := f.Reach(t.Context(), g); !strings.Contains(fmt.Sprint(err), "--delete-backups") {
			t.Fatalf("%+v: %v", g, err)
		}
	}
	f.reach(cluster.Converge{DeleteBackups: true})
	if a := f.observe().Applied; a != nil {
		t.Errorf("after it was applied: %+v", a)
	}
}

func TestAHostThatTheFileLacksIsNamedAndNoFormerNode(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 1, Workers: 2})
	f.must(f.Describe(fakefleet.Shape{ControlPlanes: 1, Workers: 1}))
	s := f.observe()
	if got := s.Applied.TakesAway(); len(got) != 1 || !strings.HasPrefix(got[0], "host "+f.Machines[2].Name) {
		t.Errorf("takes away %q", got)
	}
	f.open(func(c *cluster.Cluster) {
		if nodes := s.FormerNodes(c.Inventory); len(nodes) > 0 {
			t.Errorf("a repeated failover would remove %q", nodes)
		}
	})
}

func TestObserveReadsTheImpactOfAnUpgrade(t *testing.T) {
	shape := fakefleet.Shape{ControlPlanes: 1, Workers: 1}
	f := installed(t, shape)
	shape.Kubernetes = kubernetes.Releases()[0].Version
	f.must(f.Describe(shape))
	if impact := f.observe().Impact; len(impact.APIs) != 1 {
		t.Errorf("a program that does not call Assess plans with %+v", impact)
	}
	f.reach(cluster.Converge{})
	if impact := f.observe().Impact; len(impact.APIs) != 1 {
		t.Errorf("it accepts the upgrade with %+v", impact)
	}
}

func TestStateOfANewerMusterIsRefused(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 1, Workers: 1})
	mark := filepath.Join(f.Machines[1].Root, facts.ClusterFile)
	f.must(os.WriteFile(mark, []byte(f.read(mark)+"format: 1\n"), 0o644))
	for _, g := range []cluster.Goal{cluster.Converge{}, cluster.Undo{}, cluster.Remove{Hosts: []string{f.Machines[1].Name}}, cluster.Reset{}} {
		if _, err := f.Reach(t.Context(), g); !strings.Contains(fmt.Sprint(err), `unknown format "1"`) {
			t.Errorf("%T: %v", g, err)
		}
	}
	f.open(func(c *cluster.Cluster) {
		if _, err := (&inspect.Cluster{Inventory: c.Inventory, Pool: c.Pool}).History(t.Context()); !strings.Contains(fmt.Sprint(err), "a newer muster") {
			t.Errorf("history: %v", err)
		}
	})
}

func TestAProgramGetsBackupsUnasked(t *testing.T) {
	home := fakefleet.TempDir(t)
	t.Setenv("XDG_CONFIG_HOME", home)
	t.Setenv("XDG_DATA_HOME", home)
	fleet, err := fakefleet.Start(fakefleet.Options{Dir: home, ControlPlanes: 1})
	f := changing{fleet, t}
	f.must(err)
	defer f.Close()
	f.edit("backup: {", "# {")
	program := func(g cluster.Goal) {
		opened, err := f.Cluster(true)
		f.must(err)
		defer opened.Pool.Close()
		c := cluster.Cluster{Inventory: opened.Inventory, Artifacts: opened.Artifacts, Pool: opened.Pool}
		have, err := c.Observe(t.Context())
		f.must(err)
		p, err := c.Plan(have, g)
		f.must(err)
		_, err = c.Run(t.Context(), p, nil)
		f.must(err)
	}
	program(cluster.Converge{})
	if to := f.observe().BackupRecipients(); len(to) != 2 || !strings.Contains(f.read(home+"/muster/backup.key"), to[0]) || !strings.HasPrefix(to[1], "ssh-ed25519 ") {
		t.Errorf("backups are encrypted for %q", to)
	}
	_, err = inventory.ParseStored([]byte(f.read(f.Machines[0].Root + templates.InventoryPath)))
	f.must(err)
	program(cluster.Reset{})
	if saved, err := os.ReadDir(home + "/muster/backups/fake"); len(saved) == 0 {
		t.Errorf("the reset has saved no backup: %v", err)
	}
}

func TestTheLastCopyOfAKeyDoesNotLeave(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 3})
	removal := cluster.Remove{Hosts: []string{"cp-3"}}
	for _, file := range []string{phases.PKI("ca.key"), phases.PKI("sa.key"), encryption.Path} {
		f.must(errors.Join(os.Remove(f.Machines[0].Root+file), os.Remove(f.Machines[1].Root+file)))
		if _, err := f.Reach(t.Context(), removal); !strings.Contains(fmt.Sprint(err), "cp-3 has the last copy of "+filepath.Base(file)) {
			t.Fatalf("%s: %v", file, err)
		}
		f.reach(cluster.Converge{})
	}
	f.reach(removal)
}
