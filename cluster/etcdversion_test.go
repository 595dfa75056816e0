// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/remote"
)

// withEtcd returns a cluster of three members that run these versions, and have data of the oldest.
func withEtcd(t *testing.T, bundle string, versions ...string) *sim {
	t.Helper()
	s := newSim(t, stacked(3, 1)...)
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	s.State.Etcd = cluster.EtcdVersions{Bundle: bundle, Installed: map[string]string{}}
	for i, m := range s.Members {
		v := versions[min(i, len(versions)-1)]
		s.Members[i].Version, s.Members[i].StorageVersion, s.State.Etcd.Installed[m.Name] = v, slices.Min(versions)[:3]+".0", v
		s.changeFacts(m.Name, func(f *facts.Facts) { f.BackupRecipients = []string{key.Recipient().String()} })
	}
	return s
}

// stops ends the member of a host that still answers.
func (s *sim) stops(host string) {
	m := &s.Members[s.at(host)]
	m.Healthy, m.Version, m.StorageVersion = false, "", ""
	s.changeFacts(host, func(f *facts.Facts) { f.Member = false })
}

// etcdSteps returns what a plan does to etcd's program. "; " is between tasks that wait for the one before.
func etcdSteps(p plan.Plan) string {
	text, before := "", plan.ID("")
	for _, t := range p.Tasks {
		var words []string
		if t.Phase == "backup" && strings.Contains(text, t.Host) {
			continue // it links the same program
		}
		for _, s := range t.Steps {
			switch s := s.(type) {
			case etcdstep.Backup:
				words = append(words, "backup")
			case step.Program:
				if strings.HasSuffix(s.Path, "/muster-etcd") {
					words = append(words, t.Host)
				}
			case apistep.Healthy:
				if len(s.Argv) > 1 && strings.HasSuffix(s.Argv[1], "grade") {
					words = append(words, strings.Join(append([]string{s.Argv[1]}, s.Argv[4:]...), " "))
				}
			}
		}
		if len(words) == 0 {
			continue
		}
		if slices.Contains(t.Needs, before) {
			text += "; "
		} else if text != "" {
			text += " & "
		}
		text, before = text+strings.Join(words, " "), t.ID()
	}
	return text
}

func TestVersionsOfEtcd(t *testing.T) {
	const old, current, prepare = "3.6.16", "3.7.5", "prepare-downgrade 3.6 "
	apply, up, down := cluster.Converge{}, cluster.UpgradeEtcd{}, cluster.DowngradeEtcd{}
	stops := func(s *sim) { s.stops("cp-2") }
	dies := func(s *sim) { s.dies("cp-3"); delete(s.State.Etcd.Installed, "cp-3") }
	silent := func(s *sim) { s.Members = nil }
	noBackups := func(s *sim) {
		for _, m := range s.Members {
			s.changeFacts(m.Name, func(f *facts.Facts) { f.BackupRecipients = nil })
		}
	}
	for name, c := range map[string]struct {
		bundle  string
		has     []string
		change  func(*sim)
		goal    cluster.Goal
		steps   string
		first   bool // UpgradeEtcd comes before the goal
		refused string
	}{
		"a patch":                    {bundle: current, has: []string{"3.7.1"}, goal: apply, steps: "cp-1 & cp-2 & cp-3"},
		"apply leaves it to its run": {bundle: current, has: []string{old}, goal: apply, first: true},
		"one phase":                  {bundle: current, has: []string{old}, goal: cluster.Converge{Phase: "etcd"}},
		"no member runs":             {bundle: current, has: []string{old}, change: silent, goal: apply},
		"no member runs, one phase":  {bundle: current, has: []string{old}, change: silent, goal: cluster.Converge{Phase: "etcd"}, steps: "cp-1 & cp-2 & cp-3"},
		"one host":                   {bundle: current, has: []string{old}, goal: cluster.Converge{Hosts: []string{"cp-1"}}},
		"a repair comes first":       {bundle: current, has: []string{old}, change: stops, goal: apply},
		"a new machine":              {bundle: current, has: []string{old}, change: func(s *sim) { s.erased("cp-3") }, goal: cluster.Replace{Host: "cp-3"}, steps: "cp-3"},
		"a removed member returns": {bundle: current, has: []string{current, current, old}, change: func(s *sim) {
			s.leaves("cp-3")
			s.Members[0].StorageVersion, s.Members[1].StorageVersion = "3.7.0", "3.7.0"
		}, goal: apply, steps: "cp-1 & cp-2 & cp-3"},
		"upgrade":                    {bundle: current, has: []string{old}, goal: up, steps: "backup; cp-1; cp-2; cp-3; complete-upgrade"},
		"upgrade with a member down": {bundle: current, has: []string{old}, change: stops, goal: up, refused: "cp-2 does not serve"},
		"upgrade without backups":    {bundle: current, has: []string{old}, change: noBackups, goal: up, refused: "no control plane creates backups"},
		"backups are set up first":   {bundle: current, has: []string{old}, change: noBackups, goal: apply},
		"upgrade continues":          {bundle: current, has: []string{current, current, old}, change: stops, goal: up, steps: "cp-2; cp-1; cp-3; complete-upgrade"},
		"upgrade without a host":     {bundle: current, has: []string{current, old}, change: dies, goal: up, refused: "cp-3 cannot be reached"},
		"only the data are old":      {bundle: current, has: []string{current}, change: func(s *sim) { s.Members[1].StorageVersion = "3.6.0" }, goal: up, steps: "cp-1; cp-2; cp-3; complete-upgrade"},
		"a downgrade is cancelled":   {bundle: current, has: []string{current}, change: func(s *sim) { s.Members[0].Downgrading = true }, goal: apply, steps: "cp-1 & cp-2 & cp-3", first: true},
		"an old patch":               {bundle: current, has: []string{"3.6.10"}, goal: apply, refused: "requires 3.6.11 or a later patch release"},
		"two minors":                 {bundle: "3.8.0", has: []string{old}, goal: apply, refused: "requires 3.7.0 or a later"},

		"an old bundle":                 {bundle: old, has: []string{current}, goal: apply, refused: "`muster rollback --etcd BUNDLE`"},
		"an old bundle, no member runs": {bundle: old, has: []string{current}, change: silent, goal: apply, refused: "cannot read"},
		"an old bundle, a new machine":  {bundle: old, has: []string{current}, change: func(s *sim) { s.erased("cp-3") }, goal: cluster.Replace{Host: "cp-3"}, refused: "cannot read"},
		"an old bundle, a worker":       {bundle: old, has: []string{current}, goal: cluster.Converge{Hosts: []string{"w-1"}}},
		"an old bundle, recover":        {bundle: old, has: []string{current}, change: func(s *sim) { s.dies("cp-2", "cp-3") }, goal: cluster.Recover{Host: "cp-1"}},
		"Kubernetes returns":            {bundle: old, has: []string{current}, goal: cluster.Converge{Older: true}},
		"Kubernetes returns after etcd": {bundle: current, has: []string{old}, goal: cluster.Converge{Older: true}},
		"the bundle cannot be read":     {has: []string{current}, change: func(s *sim) { s.State.Etcd.NoBundle = errors.New("disk full") }, goal: apply, refused: "disk full"},

		"downgrade":                    {bundle: old, has: []string{current}, goal: down, steps: "backup; " + prepare + "cp-1; " + prepare + "cp-2; " + prepare + "cp-3"},
		"downgrade without backups":    {bundle: old, has: []string{current}, change: noBackups, goal: down, refused: "no control plane creates backups"},
		"downgrade continues":          {bundle: old, has: []string{old, current}, goal: down, steps: "cp-1; " + prepare + "cp-2; " + prepare + "cp-3"},
		"a failed upgrade is undone":   {bundle: old, has: []string{current, current, old}, change: stops, goal: down, steps: prepare + "cp-2; " + prepare + "cp-1; cp-3"},
		"downgrade with a member down": {bundle: old, has: []string{current}, change: stops, goal: down, refused: "cp-2 does not serve"},
		"downgrade without a host":     {bundle: old, has: []string{current}, change: dies, goal: down, refused: "needs all members"},
		"downgrade by two minors":      {bundle: old, has: []string{"3.8.0"}, goal: down, refused: "name a bundle with etcd 3.7 first"},
		"downgrade to a later version": {bundle: current, has: []string{old}, goal: down, refused: "is not an earlier version"},
	} {
		t.Run(name, func(t *testing.T) {
			s := withEtcd(t, c.bundle, c.has...)
			if c.change != nil {
				c.change(s)
			}
			p, err := s.Plan(s.State, c.goal)
			if c.refused != "" {
				if err == nil || !strings.Contains(err.Error(), c.refused) {
					t.Errorf("want %q, got %v", c.refused, err)
				}
				return
			}
			if err := errors.Join(err, p.Check()); err != nil {
				t.Fatal(err)
			}
			if got, first := etcdSteps(p), s.UpgradesEtcd(s.State, c.goal); got != c.steps || first != c.first {
				t.Errorf("got %q, after an upgrade: %t; want %q", got, first, c.steps)
			}
		})
	}
}

func TestEtcdIsUpgradedBeforeKubernetes(t *testing.T) {
	s := withEtcd(t, "3.7.5", "3.6.16")
	s.Inventory.Kubernetes = "1.37.3"
	s.APIServers = map[string]cluster.APIVersion{"cp-1": {Version: "1.36.8", Emulated: "1.36"}}
	goal := cluster.Converge{Drain: leave.Drain{Timeout: time.Minute}}
	const want = "etcd is upgraded from 3.6.16 to 3.7.5 on cp-1, cp-2, cp-3, one member at a time. muster first creates a backup, unless there is one from the last hour."
	if got := s.AnnounceEtcd(s.State, goal); !strings.HasPrefix(got, want) {
		t.Errorf("got %q", got)
	}
	s.stops("cp-2")
	if got := s.AnnounceEtcd(s.State, goal); !strings.Contains(got, "to 3.7.5 yet, because member cp-2 does not serve") {
		t.Errorf("with a member down: %q", got)
	}
	s.Members[0].Version, s.State.Etcd.Installed["cp-1"] = "3.7.5", "3.7.5"
	s.erased("cp-2")
	if _, err := s.Plan(s.State, goal); err == nil || !strings.Contains(err.Error(), "has to wait for the upgrade of etcd") {
		t.Errorf("in an upgrade of etcd that cannot continue: %v", err)
	}
}

// The former program may have no command for backups, and muster may no longer build the cluster's version.
func TestUpgradeOfEtcdSetsUpBackups(t *testing.T) {
	s := withEtcd(t, "3.7.5", "3.6.16")
	s.BackupKey = s.State.BackupRecipients()[0]
	for _, m := range s.Members {
		s.changeFacts(m.Name, func(f *facts.Facts) { f.BackupRecipients = nil })
	}
	s.Inventory.Kubernetes = "1.36.8"
	s.APIServers = map[string]cluster.APIVersion{"cp-1": {Version: "1.36.3", Emulated: "1.36"}}
	if _, err := s.Plan(s.State, cluster.Converge{}); err != nil || !s.UpgradesEtcd(s.State, cluster.Converge{}) {
		t.Fatalf("apply does not begin with the upgrade of etcd: %v", err)
	}
	p, err := s.Plan(s.State, cluster.UpgradeEtcd{})
	if err := errors.Join(err, p.Check()); err != nil {
		t.Fatal(err)
	}
	if got := etcdSteps(p); !strings.HasPrefix(got, "cp-1 & cp-2 & cp-3") || !strings.HasSuffix(got, "cp-1; cp-2; cp-3; complete-upgrade") {
		t.Errorf("got %q", got)
	}
	task := func(id plan.ID) plan.Task {
		return p.Tasks[slices.IndexFunc(p.Tasks, func(t plan.Task) bool { return t.ID() == id })]
	}
	first := plan.Task{Host: "cp-1", Phase: "backup", Part: "first"}.ID()
	if needs := task(plan.Task{Host: "cp-1", Phase: "etcd-version", Part: "install"}.ID()).Needs; !slices.Contains(needs, first) {
		t.Errorf("the upgrade waits for %v, want the first backup", needs)
	}
	if !slices.ContainsFunc(task(plan.Task{Host: "cp-1", Phase: "backup"}.ID()).Steps, func(s step.Step) bool {
		f, is := s.(step.File)
		return is && strings.Contains(f.Data, "kubernetes: 1.36.3")
	}) {
		t.Error("the backup is not labelled with the version that the cluster runs")
	}
}

// A control plane without a member tests backups with muster-etcd.
func TestEtcdOnHostsOfItsOwnIsUpgraded(t *testing.T) {
	s := newSim(t, "cp-1 control-plane", "db-1 etcd", "w-1 worker")
	s.State.Etcd = cluster.EtcdVersions{Bundle: "3.7.5", Installed: map[string]string{"db-1": "3.6.16"}}
	s.changeFacts("cp-1", func(f *facts.Facts) { f.BackupRecipients = []string{"age1key"} })
	p, err := s.Plan(s.State, cluster.UpgradeEtcd{})
	if got := etcdSteps(p); err != nil || got != "backup; db-1; cp-1; complete-upgrade" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestBackupsOfALaterEtcdAreRefused(t *testing.T) {
	for _, c := range []struct {
		backup, bundle string
		refused        bool
	}{{"3.7.0", "3.6.16", true}, {"3.6.0", "3.6.16", false}, {"3.6.0", "3.7.5", false}} {
		s := withEtcd(t, c.bundle, "3.7.5")
		goal := s.restore()
		goal.Manifest.EtcdVersion = c.backup
		p, err := s.Plan(s.State, goal)
		if c.refused != (err != nil) || c.refused && !strings.Contains(err.Error(), "use a bundle with etcd 3.7") || !c.refused && etcdSteps(p) != "cp-1" {
			t.Errorf("%+v: %q, %v", c, etcdSteps(p), err)
		}
	}
}

// programs are machines whose muster-etcd answers `version` with these exit codes.
type programs struct {
	machines
	codes map[string]int
}

func (p *programs) Run(_ context.Context, host string, argv ...string) ([]byte, error) {
	if !slices.Contains(argv, "version") {
		return nil, errors.New("no answer")
	}
	if code := p.codes[host]; code != 0 {
		return nil, fmt.Errorf("run: %w", &remote.ExitError{Code: code})
	}
	return []byte(`{"etcd": "3.7.5"}`), nil
}

func TestInstalledVersionsOfEtcd(t *testing.T) {
	s := newSim(t, stacked(3, 1)...)
	have, err := cluster.ObserveWith(t.Context(), &programs{codes: map[string]int{"cp-2": 2, "cp-3": 127}}, s.Inventory, nil, s.Inventory.Names())
	if want := map[string]string{"cp-1": "3.7.5", "cp-2": "3.6.16"}; err != nil || !maps.Equal(have.Etcd.Installed, want) {
		t.Errorf("got %v, %v", have.Etcd.Installed, err)
	}
}
