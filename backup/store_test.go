// SPDX-License-Identifier: Apache-2.0

package backup_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/muster-project/muster/backup"
)

// made writes a backup of the hour, which can be restored if the hour is even.
func made(t *testing.T, dir, key, cluster, host string, hour int) backup.Entry {
	t.Helper()
	e, err := backup.Write(dir, []string{key}, backup.Manifest{
		Cluster: cluster, Host: host, Created: created.Add(time.Duration(hour) * time.Hour), Restorable: hour%2 == 0,
	}, sources(t))
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func listed(t *testing.T, s backup.Store, cluster string) string {
	t.Helper()
	found, err := backup.List(t.Context(), s, cluster)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, e := range found.Entries {
		all = append(all, e.Cluster+" "+e.Created.Format("15")+" "+e.Host)
	}
	return strings.Join(all, ", ")
}

// prune keeps no history.
func prune(t *testing.T, s backup.Store, cluster string, keep int) error {
	t.Helper()
	return backup.PruneBy(t.Context(), s, cluster, func(all []backup.Entry) []backup.Entry { return backup.Retained(all, keep) })
}

func TestBackupsOfOneSecond(t *testing.T) {
	dir := t.TempDir()
	key, _ := ageKey(t)
	first, second := made(t, dir, key, "prod", "cp-1", 2), made(t, dir, key, "prod", "cp-1", 2)
	found, err := backup.List(t.Context(), backup.Directory(dir), "prod")
	entries := found.Entries
	if err != nil || len(entries) != 2 || entries[0].Backup != second.Backup || entries[1].Backup != first.Backup {
		t.Errorf("%+v, %v", entries, err)
	}
}

func TestOldBackupsAreDeleted(t *testing.T) {
	dir := t.TempDir()
	store := backup.Directory(dir)
	key, _ := ageKey(t)
	for hour := range 2 {
		made(t, dir, key, "prod", "cp-1", hour)
	}
	made(t, dir, key, "prod-2", "cp-1", 0)
	made(t, dir, key, "prod", "cp-2", 3)
	made(t, dir, key, "prod", "cp-1", 5)
	if got, want := listed(t, store, "prod"), "prod 06 cp-1, prod 04 cp-2, prod 02 cp-1, prod 01 cp-1"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	// Halves of backups: one of an interrupted run, one of a run that may go on.
	now := time.Now().UTC().Format("20060102T150405Z")
	for _, name := range []string{"prod-20200101T000000Z-cp-1.backup", "prod-" + now + "-cp-1.backup", "notes.json"} {
		writeFile(t, filepath.Join(dir, name), "text", 0o600)
	}
	if err := prune(t, store, "prod", 2); err != nil {
		t.Fatal(err)
	}
	// Of the two newest none can be restored.
	if got, want := listed(t, store, ""), "prod 06 cp-1, prod 04 cp-2, prod-2 01 cp-1, prod 01 cp-1"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	files, err := store.List(t.Context())
	if err != nil || len(files) != 2*4+2 || slices.Contains(files, "prod-20200101T000000Z-cp-1.backup") {
		t.Errorf("%q, %v", files, err)
	}
}

// renamed gives both files of a backup another name, and returns that of its description.
func renamed(t *testing.T, dir string, e backup.Entry) string {
	t.Helper()
	base := filepath.Join(dir, strings.TrimSuffix(e.Backup.Name, ".backup"))
	if err := errors.Join(os.Rename(base+".backup", base+"-keep.backup"), os.Rename(base+".json", base+"-keep.json")); err != nil {
		t.Fatal(err)
	}
	return filepath.Base(base) + "-keep.json"
}

var cp1 = backup.Writer{Cluster: "prod", Host: "cp-1", ID: "a"}

func TestUnreadableBackupsStayAndStopNothing(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	key, _ := ageKey(t)
	const old = -24 * 3650 // which makes no file one of a run that may continue
	here, there := renamed(t, from, made(t, from, key, "prod", "cp-1", old)), renamed(t, to, made(t, to, key, "prod", "cp-1", old+2))
	cut := made(t, from, key, "prod", "cp-1", old+4)
	writeFile(t, filepath.Join(from, strings.TrimSuffix(cut.Backup.Name, ".backup")+".json"), "{", 0o600)
	for hour := range 3 {
		made(t, from, key, "prod", "cp-1", 2*hour)
		if err := prune(t, backup.Directory(from), "prod", 2); err != nil {
			t.Fatal(err)
		}
		unreadable, err := cp1.Sync(t.Context(), backup.Directory(from), backup.Directory(to), 2)
		if err != nil || len(unreadable) != 1 || !strings.Contains(unreadable[0], there) {
			t.Fatalf("%q, %v", unreadable, err)
		}
	}
	for dir, want := range map[string]string{from: "prod 05 cp-1, prod 03 cp-1", to: "prod 05 cp-1, prod 03 cp-1, prod 01 cp-1"} { // the first of the day
		if got := listed(t, backup.Directory(dir), "prod"); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	found, err := backup.List(t.Context(), backup.Directory(from), "prod")
	if err != nil || len(found.Unreadable) != 2 || !strings.Contains(found.Unreadable[0], here) {
		t.Errorf("%q, %v", found.Unreadable, err)
	}
}

// A cluster that was restored for a drill has the names of the one that serves.
func TestHostsDeleteOnlyTheirOwnCopies(t *testing.T) {
	to := backup.Directory(t.TempDir())
	key, _ := ageKey(t)
	half := filepath.Join(string(to), "prod-20200101T000000Z-cp-2.backup")
	writeFile(t, half, "text", 0o600)
	for machine := range 2 {
		conf := backup.Config{Cluster: "prod", Host: "cp-1", Directory: t.TempDir()}
		for run := range 3 {
			made(t, conf.Directory, key, "prod", "cp-1", 6*machine+2*run)
			w, err := conf.Writer()
			if err := errors.Join(err, prune(t, backup.Directory(conf.Directory), "prod", 1)); err != nil {
				t.Fatal(err)
			}
			if _, err := w.Sync(t.Context(), backup.Directory(conf.Directory), to, 2); err != nil {
				t.Fatal(err)
			}
		}
	}
	if got, want := listed(t, to, "prod"), "prod 11 cp-1, prod 09 cp-1, prod 07 cp-1, prod 05 cp-1, prod 03 cp-1, prod 01 cp-1"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if _, err := os.Stat(half); err != nil {
		t.Error(err)
	}
}

// small is a target with room for some files.
type small struct {
	backup.Store
	files int
}

func (s small) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if has, err := s.List(ctx); err != nil || len(has) >= s.files {
		return errors.Join(err, syscall.ENOSPC)
	}
	return s.Store.Put(ctx, name, r, size)
}

func TestALowerKeepFreesAFullTarget(t *testing.T) {
	from, to := t.TempDir(), small{backup.Directory(t.TempDir()), 8}
	key, _ := ageKey(t)
	for _, run := range []struct {
		hours []int
		keep  int
		want  string
		err   error
	}{
		{[]int{0, 1, 3, 5}, 4, "prod 06 cp-1, prod 04 cp-1, prod 02 cp-1, prod 01 cp-1", nil},
		{[]int{7}, 4, "prod 06 cp-1, prod 04 cp-1, prod 02 cp-1, prod 01 cp-1", syscall.ENOSPC},
		{nil, 2, "prod 08 cp-1, prod 06 cp-1, prod 01 cp-1", nil}, // the last one can be restored
	} {
		for _, hour := range run.hours {
			made(t, from, key, "prod", "cp-1", hour)
		}
		_, err := cp1.Sync(t.Context(), backup.Directory(from), to, run.keep)
		if got := listed(t, to, "prod"); got != run.want || !errors.Is(err, run.err) {
			t.Errorf("%s, %v; want %s, %v", got, err, run.want, run.err)
		}
	}
}

func TestDescriptionsHaveNoSecrets(t *testing.T) {
	dir := t.TempDir()
	key, file := ageKey(t)
	e := made(t, dir, key, "prod", "cp-1", 0)
	text, err := os.ReadFile(filepath.Join(dir, "prod-20261222T010203Z-cp-1.json"))
	if err != nil {
		t.Fatal(err)
	}
	data, err := os.Open(filepath.Join(dir, e.Backup.Name))
	if err != nil {
		t.Fatal(err)
	}
	defer data.Close()
	a, err := backup.Open(data, identities(t, file)...)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	for _, f := range a.Manifest.Files {
		if f.SHA256 == "" || strings.Contains(string(text), f.SHA256) {
			t.Errorf("%s: checksum %q is in\n%s", f.Name, f.SHA256, text)
		}
	}
	if !strings.Contains(string(text), e.Backup.SHA256) || !strings.Contains(string(text), key) {
		t.Errorf("not complete: %s", text)
	}
}

// lossy is a target that changes the files whose names end with suffix.
type lossy struct {
	backup.Store
	suffix string
}

func (l lossy) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if strings.HasSuffix(name, l.suffix) {
		r = strings.NewReader(strings.Repeat("x", int(size)))
	}
	return l.Store.Put(ctx, name, r, size)
}

func TestCopiesAreReadBack(t *testing.T) {
	from, to := t.TempDir(), backup.Directory(t.TempDir())
	key, _ := ageKey(t)
	for hour := range 5 {
		made(t, from, key, "prod", "cp-1", 2*hour)
	}
	made(t, string(to), key, "prod", "cp-2", 7)
	for _, suffix := range []string{".backup", ".json"} {
		_, err := cp1.Sync(t.Context(), backup.Directory(from), lossy{to, suffix}, 2)
		if err == nil || !strings.Contains(err.Error(), suffix+": read the copy back") {
			t.Errorf("a target that changes files: %v", err)
		}
	}
	if got, want := listed(t, to, "prod"), "prod 08 cp-2"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	for range 2 {
		if _, err := cp1.Sync(t.Context(), backup.Directory(from), to, 2); err != nil {
			t.Fatal(err)
		}
		if got, want := listed(t, to, "prod"), "prod 09 cp-1, prod 08 cp-2, prod 07 cp-1"; got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	// An original that its disk has damaged does not replace copies.
	e := made(t, from, key, "prod", "cp-1", 12)
	writeFile(t, filepath.Join(from, e.Backup.Name), "text", 0o600)
	if _, err := cp1.Sync(t.Context(), backup.Directory(from), to, 2); err == nil || !strings.Contains(err.Error(), "the original") {
		t.Errorf("a damaged original: %v", err)
	}
	if got, want := listed(t, to, "prod"), "prod 09 cp-1, prod 08 cp-2, prod 07 cp-1"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestFilesByPattern(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"b.key", "a.key", "c.crt"} {
		writeFile(t, filepath.Join(dir, name), "", 0o600)
	}
	files, err := backup.Expand([]string{dir + "/*.key", dir + "/*.none", dir + "/a.key"})
	if err != nil || len(files) != 2 || files[0].Name != dir+"/a.key" || files[1].Path != dir+"/b.key" {
		t.Errorf("%+v, %v", files, err)
	}
	if files, err := backup.Expand([]string{dir + "/sa.key", dir + "/a.key"}); err == nil || !strings.Contains(err.Error(), "sa.key") || len(files) != 1 {
		t.Errorf("a file that is missing: %+v, %v", files, err)
	}
}

func TestMetrics(t *testing.T) {
	bad := backup.Entry{Manifest: backup.Manifest{Created: created.Add(time.Hour)}}
	good := backup.Entry{Manifest: backup.Manifest{Created: created, Restorable: true, Revision: 7, Size: 8}, Backup: backup.File{Size: 9}}
	run := backup.Run{Time: created, Backup: &bad, Copies: []backup.Copied{{Target: "nfs"}, {Target: "s3", Problem: "no answer"}}}
	text := run.Metrics([]backup.Entry{bad, good})
	for _, want := range []string{
		"muster_backup_last_run_timestamp_seconds 1797901323\n", "muster_backup_last_run_restorable 0\n", "muster_backups 2\n",
		"muster_backup_timestamp_seconds 1797901323\n", "muster_backup_revision 7\n", "muster_backup_database_bytes 8\n", "muster_backup_size_bytes 9\n",
		"muster_backup_copied{target=\"nfs\"} 1\nmuster_backup_copied{target=\"s3\"} 0\n", "# TYPE muster_backup_copied gauge\n",
	} {
		if strings.Count(text, want) != 1 {
			t.Errorf("%q is not there once:\n%s", want, text)
		}
	}
}

func TestBackupBeforeAnUpgradeIsRetained(t *testing.T) {
	var entries []backup.Entry
	for hour, m := range []backup.Manifest{
		{Kubernetes: "1.35.4", Restorable: true}, {Kubernetes: "1.36.8", Restorable: true},
		{Kubernetes: "1.37.3", Emulated: "1.36", Restorable: true}, {Kubernetes: "1.37.3", Emulated: "1.36"},
		{Kubernetes: "1.37.3", Restorable: true}, {Kubernetes: "1.37.4", Restorable: true},
	} {
		m.Created, m.Revision = created.Add(time.Duration(hour)*time.Hour), int64(hour)
		entries = append(entries, backup.Entry{Manifest: m})
	}
	for keep, want := range map[int][]int64{1: {5, 2}, 4: {5, 4, 3, 2}} {
		var got []int64
		for _, e := range backup.Retained(entries, keep) {
			got = append(got, e.Revision)
		}
		if !slices.Equal(got, want) {
			t.Errorf("keep %d: those of the hours %v, want %v", keep, got, want)
		}
	}
}
