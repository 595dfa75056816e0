// SPDX-License-Identifier: Apache-2.0

package backup_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/backup/target"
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
	entries, err := backup.List(t.Context(), s, cluster)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, e := range entries {
		all = append(all, e.Cluster+" "+e.Created.Format("15")+" "+e.Host)
	}
	return strings.Join(all, ", ")
}

func TestBackupsOfOneSecond(t *testing.T) {
	dir := t.TempDir()
	key, _ := ageKey(t)
	first, second := made(t, dir, key, "prod", "cp-1", 2), made(t, dir, key, "prod", "cp-1", 2)
	entries, err := backup.List(t.Context(), target.Directory(dir), "prod")
	if err != nil || len(entries) != 2 || entries[0].Backup != second.Backup || entries[1].Backup != first.Backup {
		t.Errorf("%+v, %v", entries, err)
	}
}

func TestOldBackupsAreDeleted(t *testing.T) {
	dir := t.TempDir()
	store := target.Directory(dir)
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
	if err := backup.Prune(t.Context(), store, "prod", 2); err != nil {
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
	// A description that cannot be read is no reason to delete its backup, or others.
	writeFile(t, filepath.Join(dir, "prod-20261222T010203Z-cp-1.json"), "{", 0o600)
	if err := backup.Prune(t.Context(), store, "prod", 1); err == nil || !strings.Contains(err.Error(), "prod-20261222T010203Z-cp-1.json") {
		t.Errorf("%v", err)
	}
	if after, err := store.List(t.Context()); err != nil || len(after) != len(files) {
		t.Errorf("%q, %v", after, err)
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
	from, to := t.TempDir(), target.Directory(t.TempDir())
	key, _ := ageKey(t)
	for hour := range 5 {
		made(t, from, key, "prod", "cp-1", 2*hour)
	}
	made(t, string(to), key, "prod", "cp-2", 7)
	for _, suffix := range []string{".backup", ".json"} {
		err := backup.Sync(t.Context(), target.Directory(from), lossy{to, suffix}, "prod", 3)
		if err == nil || !strings.Contains(err.Error(), suffix+": read the copy back") {
			t.Errorf("a target that changes files: %v", err)
		}
	}
	if got, want := listed(t, to, "prod"), "prod 08 cp-2"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	for range 2 {
		if err := backup.Sync(t.Context(), target.Directory(from), to, "prod", 3); err != nil {
			t.Fatal(err)
		}
		if got, want := listed(t, to, "prod"), "prod 09 cp-1, prod 08 cp-2, prod 07 cp-1"; got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	// An original that its disk has damaged does not replace copies.
	e := made(t, from, key, "prod", "cp-1", 12)
	writeFile(t, filepath.Join(from, e.Backup.Name), "text", 0o600)
	if err := backup.Sync(t.Context(), target.Directory(from), to, "prod", 3); err == nil || !strings.Contains(err.Error(), "the original") {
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
