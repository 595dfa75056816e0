// SPDX-License-Identifier: Apache-2.0

package standby_test

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/standby"
)

var noon = time.Date(2026, 12, 22, 12, 0, 0, 0, time.UTC)

// sites are control planes of the first site, and one host of the second.
type sites struct {
	standby.Fetcher
	t     *testing.T
	key   string
	first map[string]string // directories of backups, by host
	off   map[string]bool
	here  string
	free  int64
	now   time.Time
}

func newSites(t *testing.T, hosts ...string) *sites {
	t.Helper()
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	s := &sites{t: t, key: key.Recipient().String(), first: map[string]string{}, off: map[string]bool{}, here: t.TempDir(), free: 100 << 30, now: noon}
	s.Config = standby.Config{Cluster: "demo", Directory: s.here, Keep: 2}
	for _, h := range hosts {
		s.first[h] = t.TempDir()
		s.Config.Sources = append(s.Config.Sources, standby.Source{Name: h})
	}
	s.Store, s.Free, s.Now = backup.Directory(s.here), func() (int64, error) { return s.free, nil }, func() time.Time { return s.now }
	s.Open = func(_ context.Context, at backup.Target, do func(backup.Store) error) error {
		if s.off[at.Name] {
			return errors.New("no route to host")
		}
		return do(backup.Directory(s.first[at.Name]))
	}
	return s
}

// makes has a control plane create a backup some time before noon.
func (s *sites) makes(host string, before time.Duration, restorable bool) backup.Entry {
	s.t.Helper()
	database := filepath.Join(s.t.TempDir(), "db")
	if err := os.WriteFile(database, []byte(rand.Text()), 0o600); err != nil {
		s.t.Fatal(err)
	}
	m := backup.Manifest{Cluster: "demo", Host: host, Created: noon.Add(-before), Restorable: restorable}
	e, err := backup.Write(s.first[host], []string{s.key}, m, []backup.Source{{Name: backup.Database, Path: database}})
	if err != nil {
		s.t.Fatal(err)
	}
	return e
}

// has returns the times of the copies, the newest first.
func (s *sites) has() string {
	s.t.Helper()
	all, err := backup.List(s.t.Context(), s.Store, "demo")
	if err != nil {
		s.t.Fatal(err)
	}
	var times []string
	for _, e := range all.Entries {
		times = append(times, e.Created.Format("02-15:04"))
	}
	return strings.Join(times, " ")
}

// fetches runs once, and compares what is there afterwards.
func (s *sites) fetches(want, problem string) standby.Run {
	s.t.Helper()
	run := s.Run(s.t.Context())
	if problem == "" && run.Problem != "" || !strings.Contains(run.Problem, problem) {
		s.t.Errorf("problem %q, want %q", run.Problem, problem)
	}
	if got := s.has(); got != want {
		s.t.Errorf("has %s, want %s", got, want)
	}
	return run
}

func TestTheNewestBackupIsFetched(t *testing.T) {
	s := newSites(t, "cp-1", "cp-2")
	s.fetches("", "")
	s.makes("cp-1", 5*time.Hour, true)
	s.makes("cp-2", 3*time.Hour, true)
	s.makes("cp-1", time.Hour, false)
	if run := s.fetches("22-09:00", ""); run.Fetched != "demo-20261222T090000Z-cp-2.backup" {
		t.Errorf("%+v", run)
	}
	if run := s.fetches("22-09:00", ""); run.Fetched != "" {
		t.Errorf("fetched again: %+v", run)
	}
	s.off["cp-2"] = true
	s.makes("cp-1", 30*time.Minute, true)
	if run := s.fetches("22-11:30 22-09:00", ""); run.Sources[0].Problem != "" || run.Sources[1].Problem != "no route to host" {
		t.Errorf("%+v", run)
	}
	s.off["cp-1"] = true
	s.fetches("22-11:30 22-09:00", "no control plane of the primary site answers")
}

func TestDamagedBackupsAreNotKept(t *testing.T) {
	s := newSites(t, "cp-1", "cp-2")
	old, cut := s.makes("cp-1", 5*time.Hour, true), s.makes("cp-2", time.Hour, true)
	if err := os.Truncate(filepath.Join(s.first["cp-2"], cut.Backup.Name), cut.Backup.Size/2); err != nil {
		t.Fatal(err)
	}
	s.fetches("22-07:00", "the original: it has") // and the next one instead
	// A copy that its disk has damaged is replaced, or else reported.
	if err := os.Remove(filepath.Join(s.first["cp-2"], cut.Backup.Name)); err != nil {
		t.Fatal(err)
	}
	damage := func() {
		if err := os.WriteFile(filepath.Join(s.here, old.Backup.Name), []byte("text"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	damage()
	if run := s.fetches("22-07:00", ""); run.Fetched != old.Backup.Name || run.Damaged != "" {
		t.Errorf("%+v", run)
	}
	damage()
	s.off["cp-1"] = true
	run := s.fetches("22-07:00", "the copy "+old.Backup.Name+" is damaged")
	report := standby.Report{Backups: []backup.Entry{old}, LastRun: &run}
	if report.Newest() != nil {
		t.Error("a damaged copy counts")
	}
}

func TestBackupsOfTheFuture(t *testing.T) {
	s := newSites(t, "cp-1")
	s.makes("cp-1", -time.Hour, true)
	s.makes("cp-1", time.Hour, true)
	if run := s.fetches("22-11:00", "no control plane"); !strings.Contains(run.Sources[0].Problem, "is dated in the future: correct the clock of cp-1") {
		t.Errorf("%+v", run)
	}
}

func TestAFullDisk(t *testing.T) {
	s := newSites(t, "cp-1")
	s.makes("cp-1", 2*time.Hour, true)
	s.fetches("22-10:00", "")
	s.makes("cp-1", time.Hour, true)
	s.free = standby.Reserve
	s.fetches("22-10:00", "was not fetched: no space left in "+s.here)
	s.free *= 2
	s.fetches("22-11:00 22-10:00", "")
}

// A run that ends early leaves whole copies only.
func TestAnInterruptedRun(t *testing.T) {
	s := newSites(t, "cp-1")
	s.makes("cp-1", time.Hour, true)
	ctx, cancel := context.WithCancel(t.Context())
	open := s.Open
	s.Open = func(ctx context.Context, at backup.Target, do func(backup.Store) error) error {
		return open(ctx, at, func(store backup.Store) error { return do(ending{store, cancel}) })
	}
	if run := s.Run(ctx); run.Problem == "" || s.has() != "" {
		t.Errorf("%+v, has %s", run, s.has())
	}
	s.Open = open
	s.fetches("22-11:00", "")
}

// ending ends a context when a backup is read.
type ending struct {
	backup.Store
	end func()
}

func (e ending) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if strings.HasSuffix(name, ".backup") {
		e.end()
	}
	return e.Store.Get(ctx, name)
}

// Whoever takes over the first site creates many backups, and the last one of each day
// stays nevertheless.
func TestNewBackupsDisplaceNoDay(t *testing.T) {
	s := newSites(t, "cp-1")
	const day = 24 * time.Hour
	s.now = noon.Add(-3 * day)
	for _, before := range []time.Duration{3*day + 2*time.Hour, 3*day + time.Hour, 2 * day, day, 5 * time.Hour, 4 * time.Hour, 3 * time.Hour, 2 * time.Hour} {
		s.makes("cp-1", before, true)
		s.now = noon.Add(-before)
		s.Run(t.Context())
	}
	if got, want := s.has(), "22-10:00 22-09:00 21-12:00 20-12:00 19-11:00"; got != want {
		t.Errorf("has %s, want %s", got, want)
	}
	s.now = noon.Add(15 * day)
	s.fetches("22-10:00 22-09:00", "")
}

func TestReport(t *testing.T) {
	e := backup.Entry{Manifest: backup.Manifest{Created: noon, Restorable: true}, Backup: backup.File{Name: "a"}}
	good := standby.Report{Backups: []backup.Entry{e}, LastRun: &standby.Run{Time: noon}, FreeBytes: 2 * standby.Reserve, MaxAgeSeconds: 3600}
	now := noon.Add(30 * time.Minute)
	if got := good.Problems(now); len(got) > 0 {
		t.Errorf("%q", got)
	}
	for want, change := range map[string]func(*standby.Report){
		"there is no copy that can be restored": func(r *standby.Report) { r.Backups = nil },
		"no backup was fetched yet":             func(r *standby.Report) { r.LastRun = nil },
		"the latest run: disk":                  func(r *standby.Report) { r.LastRun = &standby.Run{Problem: "disk"} },
		"cp-1: no route": func(r *standby.Report) {
			r.LastRun = &standby.Run{Sources: []standby.Answer{{Name: "cp-1", Problem: "no route"}}}
		},
		"1000 MB are free": func(r *standby.Report) { r.FreeBytes = 1e9 },
		"the cluster with its next backup needs 4395 MB": func(r *standby.Report) {
			r.FreeBytes, r.Backups = standby.Reserve, []backup.Entry{{Manifest: e.Manifest, Backup: backup.File{Name: "a", Size: 1e8}}}
		},
		"a could not be restored for a test: x":             func(r *standby.Report) { r.LastTest = &standby.Test{Backup: "a", Problem: "x"} },
		"is from 2026-12-22 12:00 UTC, and maxAge is 10m0s": func(r *standby.Report) { r.MaxAgeSeconds = 600 },
	} {
		r := good
		change(&r)
		if got := r.Problems(now); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
	text := good.Metrics()
	for _, want := range []string{
		"muster_standby_backup_timestamp_seconds 1797940800\n", "muster_standby_last_run_succeeded 1\n", "muster_standby_test_timestamp_seconds 0\n",
		"muster_standby_max_age_seconds 3600\n", "# TYPE muster_standby_free_bytes gauge\n",
	} {
		if strings.Count(text, want) != 1 {
			t.Errorf("%q is not there once:\n%s", want, text)
		}
	}
}

func TestConfig(t *testing.T) {
	_, err := standby.Config{}.Render()
	for _, want := range []string{"cluster: is empty", "directory: ", "metrics: ", "keep: ", "maxAge: ", "sources: is empty"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	key, err := os.ReadFile("testdata/host.pub")
	if err != nil {
		t.Fatal(err)
	}
	c := standby.Config{Cluster: "demo", Directory: "/copies", Metrics: "/metrics", Keep: 8, MaxAge: 13 * time.Hour, Sources: []standby.Source{
		{Name: "cp-1", SFTP: backup.SFTP{Address: "10.0.0.11:22", User: "root", Directory: "/", HostKeys: []string{strings.TrimSpace(string(key))}, Key: "/copies/ssh.key"}},
	}}
	data, err := c.Render()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := standby.Load(path)
	if err != nil || got.MaxAge != c.MaxAge || len(got.Sources) != 1 || got.Sources[0].Name != "cp-1" || got.Sources[0].Address != "10.0.0.11:22" ||
		!slices.Equal(got.Sources[0].HostKeys, c.Sources[0].HostKeys) {
		t.Errorf("%+v, %v, from\n%s", got, err, data)
	}
}

// A control plane with such a file still answers: a failover must not take it for lost.
func TestUnreadableBackupsAreReportedAndStopNothing(t *testing.T) {
	s := newSites(t, "cp-1")
	for _, dir := range []string{s.here, s.first["cp-1"]} {
		for _, suffix := range []string{".json", ".backup"} {
			if err := os.WriteFile(filepath.Join(dir, "demo-20200101T000000Z-cp-1"+suffix), []byte("{"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	var run standby.Run
	for i, want := range []string{"22-09:00", "22-10:00 22-09:00", "22-11:00 22-10:00"} {
		s.makes("cp-1", time.Duration(3-i)*time.Hour, true)
		run = s.fetches(want, "")
	}
	report := standby.Report{LastRun: &run, FreeBytes: 2 * standby.Reserve, Unreadable: []string{"read a copy"}}
	problems := strings.Join(report.Problems(noon), "; ")
	if len(report.FetchProblems()) > 0 || !strings.Contains(problems, "read a copy; cp-1: read demo-20200101T000000Z-cp-1.json") {
		t.Errorf("%q, %s", report.FetchProblems(), problems)
	}
}
