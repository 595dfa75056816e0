// SPDX-License-Identifier: Apache-2.0

package member_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
)

// TestDamageIsFound harms copies of one member's data.
func TestDamageIsFound(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1")
	client := all[0].client()
	for n := range 200 {
		if _, err := client.Put(t.Context(), fmt.Sprint("key-", n), strings.Repeat("x", 500)); err != nil {
			t.Fatal(err)
		}
	}
	all[0].stopNow()
	const log, db, page = "member/wal", "member/snap/db", 4096
	for name, test := range map[string]struct {
		harm  func(dir string)
		whole bool
		want  string // in the error
	}{
		"none":            {func(string) {}, true, ""},
		"disk lost":       {func(dir string) { remove(t, dir) }, false, ""},
		"no database yet": {func(dir string) { remove(t, filepath.Join(dir, db)) }, false, ""}, // the log has it all
		"log lost":        {func(dir string) { remove(t, filepath.Join(dir, log)) }, false, "no log"},
		"log overwritten": {func(dir string) { damageLog(t, dir) }, false, "read the log"},
		"log ends early": {func(dir string) {
			truncate(t, one(t, filepath.Join(dir, log, "*.wal")), 2*page)
		}, false, "the log ends at entry"},
		"database cut off":        {func(dir string) { truncate(t, filepath.Join(dir, db), 3*page) }, false, "should have"},
		"database without a head": {func(dir string) { overwrite(t, filepath.Join(dir, db), 0, 3*page) }, false, "invalid database"},
		"pages damaged":           {func(dir string) { overwrite(t, filepath.Join(dir, db), 2*page, 10*page) }, true, "read "},
	} {
		dir := filepath.Join(t.TempDir(), "data")
		if err := os.CopyFS(dir, os.DirFS(all[0].c.DataDir)); err != nil {
			t.Fatal(err)
		}
		test.harm(dir)
		found, damaged, err := member.Inspect(dir, test.whole)
		if damaged != (test.want != "") || damaged != (err != nil) || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: damaged: %t, %v", name, damaged, err)
		}
		if want := test.want == "" && name != "disk lost"; found != want {
			t.Errorf("%s: data found: %t", name, found)
		}
	}
	// Data that another process has open, or that cannot be read, are not damaged.
	start(t, all[0].c).waitReady()
	if _, damaged, err := member.Inspect(all[0].c.DataDir, false); damaged || err == nil {
		t.Errorf("data in use: damaged: %t, %v", damaged, err)
	}
}

// etcd starts after the last snapshot that its log records, whichever files *.snap there are,
// and panics if the database is older.
func TestSnapshotsAreThoseOfTheLog(t *testing.T) {
	t.Parallel()
	c := etcdtest.Configs(t, etcdtest.NewCA(t), "m1")[0]
	c.SnapshotCount = 1
	start(t, c).waitReady().stopNow()
	remove(t, filepath.Join(c.DataDir, "member/snap/*.snap"))
	if found, _, err := member.Inspect(c.DataDir, true); !found || err != nil {
		t.Errorf("without files of snapshots: data found: %t, %v", found, err)
	}
	remove(t, filepath.Join(c.DataDir, "member/snap/db"))
	if _, damaged, err := member.Inspect(c.DataDir, true); !damaged || !strings.Contains(err.Error(), "the log begins after") {
		t.Errorf("without a database: damaged: %t, %v", damaged, err)
	}
}

func truncate(t *testing.T, file string, size int64) {
	t.Helper()
	if err := os.Truncate(file, size); err != nil {
		t.Fatal(err)
	}
}

func TestLostAndDamagedDataAreReplaced(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1", "m2", "m3")
	w := write(t, all)
	if _, err := member.MoveLeader(t.Context(), all[0].c, "m3"); err != nil {
		t.Fatal(err)
	}
	c := all[2].c
	all[2].stopNow()
	remove(t, c.DataDir) // and its file still says that the cluster is to be formed
	all[2] = start(t, c).waitReady()
	voters(t, c, "m1", "m2", "m3")

	all[2].stopNow()
	overwrite(t, filepath.Join(c.DataDir, "member/snap/db"), 2*4096, 10*4096)
	if err := os.WriteFile(member.StartMark(c.DataDir), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	all[2] = start(t, c).waitReady()
	voters(t, c, "m1", "m2", "m3")
	one(t, filepath.Join(c.DataDir, "member.damaged-*/snap/db"))
	w.check(t, all)
}

func remove(t *testing.T, pattern string) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if err := os.RemoveAll(f); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDamagedDataThatNobodyElseHasStay(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1")
	all[0].stopNow()
	c := all[0].c
	damageLog(t, c.DataDir)
	err := start(t, c).end()
	if err == nil || !strings.Contains(err.Error(), "restore a backup") {
		t.Errorf("got %v", err)
	}
	one(t, filepath.Join(c.DataDir, "member/wal/*.wal"))

	// Its log gone for good, it may still not form an empty cluster.
	remove(t, filepath.Join(c.DataDir, "member/wal"))
	if err := start(t, c).end(); err == nil || !strings.Contains(err.Error(), "there is a database, but no log") {
		t.Errorf("got %v", err)
	}
}

func TestTheOnlyMemberWithoutItsDisk(t *testing.T) {
	t.Parallel()
	c := existing(etcdtest.Configs(t, etcdtest.NewCA(t), "m1")[0])
	if err := start(t, c).end(); err == nil || !strings.Contains(err.Error(), "restore a backup") {
		t.Errorf("got %v", err)
	}
}

// A member that was killed in its first moments has a log without entries, with
// which etcd would wait for a leader for ever.
func TestAFirstStartThatWasCut(t *testing.T) {
	t.Parallel()
	c := etcdtest.Configs(t, etcdtest.NewCA(t), "m1")[0]
	member.EmptyLog(t, c.DataDir)
	start(t, c).waitReady()
	voters(t, c, "m1")
}

func TestAnOlderCopyOfTheDataIsReplaced(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1", "m2", "m3")
	c, older := all[2].c, filepath.Join(t.TempDir(), "member")
	all[2].stopNow()
	if err := os.CopyFS(older, os.DirFS(c.DataDir+"/member")); err != nil {
		t.Fatal(err)
	}
	all[2] = start(t, c).waitReady()
	if _, err := member.MoveLeader(t.Context(), c, "m1"); err != nil {
		t.Fatal(err)
	}
	for range 10 {
		if _, err := all[2].client().Put(t.Context(), "confirmed", "later"); err != nil {
			t.Fatal(err)
		}
	}
	all[2].stopNow()
	remove(t, c.DataDir+"/member")
	if err := os.Rename(older, c.DataDir+"/member"); err != nil {
		t.Fatal(err)
	}
	if first := startProcess(t, c, ""); first.Wait() == nil || first.ProcessState.ExitCode() != 2 {
		t.Fatalf("want raft's panic, got %s", first.ProcessState)
	}
	all[2] = start(t, c).waitReady()
	voters(t, c, "m1", "m2", "m3")
	one(t, filepath.Join(c.DataDir, "member.damaged-*/snap/db"))
	if got, err := all[2].client().Get(t.Context(), "confirmed"); err != nil || got.Count != 1 {
		t.Errorf("%v, %v", got, err)
	}
}
