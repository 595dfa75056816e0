// SPDX-License-Identifier: Apache-2.0

package target_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/target"
)

// conform tests what every target promises. The target is empty.
func conform(t *testing.T, c backup.Target) {
	t.Helper()
	use := func(do func(s backup.Store)) {
		t.Helper()
		if err := target.Use(t.Context(), c, func(s backup.Store) error {
			do(s)
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	large := make([]byte, 17<<20) // more than one part of an upload to S3
	_, _ = rand.Read(large)
	files := map[string][]byte{"empty": {}, "small.json": []byte("{}"), "large.backup": large}
	use(func(s backup.Store) {
		names(t, s)
		for name, data := range files {
			put(t, s, name, []byte("an earlier version"))
			put(t, s, name, data)
		}
	})
	use(func(s backup.Store) { // with another connection
		names(t, s, "empty", "large.backup", "small.json")
		for name, data := range files {
			if got, err := get(t.Context(), s, name); err != nil || !bytes.Equal(got, data) {
				t.Errorf("%s: %d bytes, %v, want %d", name, len(got), err, len(data))
			}
		}
		broken := errors.New("the disk does not answer")
		for what, test := range map[string]struct {
			r    io.Reader
			size int64
		}{
			"a source that fails":  {io.MultiReader(bytes.NewReader(large), failing{broken}), int64(len(large)) + 1},
			"a source that is cut": {strings.NewReader("{"), 2},
		} {
			if err := s.Put(t.Context(), "small.json", test.r, test.size); err == nil {
				t.Errorf("%s: no error", what)
			}
			if got, err := get(t.Context(), s, "small.json"); err != nil || string(got) != "{}" {
				t.Errorf("%s: %d bytes, %v, want what there was", what, len(got), err)
			}
		}
		if _, err := get(t.Context(), s, "missing"); err == nil {
			t.Error("a missing file was read")
		}
		for _, name := range []string{"", "..", "a/b", `a\b`} {
			if err := s.Put(t.Context(), name, strings.NewReader(""), 0); err == nil {
				t.Errorf("%q was accepted as a name", name)
			}
		}
		for _, name := range []string{"small.json", "small.json", "missing"} {
			if err := s.Delete(t.Context(), name); err != nil {
				t.Errorf("delete %s: %v", name, err)
			}
		}
		names(t, s, "empty", "large.backup")
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if err := s.Put(ended, "late", bytes.NewReader(large), int64(len(large))); err == nil {
			t.Error("a file was stored after the context had ended")
		}
		for _, name := range []string{"empty", "large.backup"} {
			if err := s.Delete(t.Context(), name); err != nil {
				t.Errorf("delete %s: %v", name, err)
			}
		}
		names(t, s)
		mirrors(t, s)
		copies(t, s)
	})
}

// copies tests the use that muster-etcd makes of a target.
func copies(t *testing.T, s backup.Store) {
	t.Helper()
	dir := t.TempDir()
	database := filepath.Join(dir, "db")
	if err := os.WriteFile(database, []byte(rand.Text()), 0o600); err != nil {
		t.Fatal(err)
	}
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	for hour := range 4 {
		m := backup.Manifest{Cluster: "prod", Host: "cp-1", Created: time.Date(2026, 12, 22, hour, 0, 0, 0, time.UTC), Restorable: true}
		if _, err := backup.Write(dir, []string{key.Recipient().String()}, m, []backup.Source{{Name: backup.Database, Path: database}}); err != nil {
			t.Fatal(err)
		}
		if _, err := (backup.Writer{Cluster: "prod", Host: "cp-1", ID: "a"}).Sync(t.Context(), backup.Directory(dir), s, 2); err != nil {
			t.Fatal(err)
		}
	}
	names(t, s, "prod-20261222T000000Z-cp-1.backup", "prod-20261222T000000Z-cp-1.json", // the first of the day
		"prod-20261222T020000Z-cp-1.backup", "prod-20261222T020000Z-cp-1.json",
		"prod-20261222T030000Z-cp-1.backup", "prod-20261222T030000Z-cp-1.json")
}

type failing struct{ err error }

func (f failing) Read([]byte) (int, error) { return 0, f.err }

func put(t *testing.T, s backup.Store, name string, data []byte) {
	t.Helper()
	if err := s.Put(t.Context(), name, bytes.NewReader(data), int64(len(data))); err != nil {
		t.Fatalf("put %s: %v", name, err)
	}
}

func get(ctx context.Context, s backup.Store, name string) ([]byte, error) {
	r, err := s.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func names(t *testing.T, s backup.Store, want ...string) {
	t.Helper()
	got, err := s.List(t.Context())
	slices.Sort(got)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("files %q, %v, want %q", got, err, want)
	}
}

func TestDirectory(t *testing.T) {
	dir := t.TempDir()
	conform(t, backup.Target{Name: "nfs", Directory: dir})
	sweeps(t, dir, backup.Target{Name: "nfs", Directory: dir})
	err := target.Use(t.Context(), backup.Target{Name: "nfs", Directory: filepath.Join(dir, "missing")}, func(s backup.Store) error {
		return s.Put(t.Context(), "a", strings.NewReader(""), 0)
	})
	if err == nil || !strings.Contains(err.Error(), "target nfs: ") {
		t.Errorf("a directory that is not mounted: %v", err)
	}
}

func TestAShareThatIsNotMounted(t *testing.T) {
	dir := t.TempDir()
	for want, c := range map[string]backup.Target{
		"":                    {Name: "nfs", Directory: dir, SameDisk: true},
		"on the same disk as": {Name: "nfs", Directory: dir},
		"read /nonexisten":    {Name: "nfs", Directory: "/nonexistent"},
	} {
		err := target.OtherDisk(t.TempDir(), c)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%+v: %v, want %q", c, err, want)
		}
	}
	if err := target.OtherDisk(dir, backup.Target{Name: "proc", Directory: "/proc"}); err != nil {
		t.Errorf("another file system: %v", err)
	}
}

// sweeps tests that only old uploads that were interrupted are removed from a directory.
func sweeps(t *testing.T, dir string, c backup.Target) {
	t.Helper()
	old, recent := filepath.Join(dir, ".part-old"), filepath.Join(dir, ".part-recent")
	for _, file := range []string{old, recent} {
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	yesterday := time.Now().Add(-25 * time.Hour)
	if err := os.Chtimes(old, yesterday, yesterday); err != nil {
		t.Fatal(err)
	}
	if err := target.Use(t.Context(), c, func(s backup.Store) error {
		return s.Put(t.Context(), "a", strings.NewReader(""), 0)
	}); err != nil {
		t.Fatal(err)
	}
	left, err := filepath.Glob(filepath.Join(dir, ".part-*"))
	if err != nil || !slices.Equal(left, []string{recent}) {
		t.Errorf("left: %q, %v", left, err)
	}
}

func TestTargetsShareOneKey(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ssh.key")
	lines, errs := make([]string, 16), make([]error, 16)
	var all sync.WaitGroup
	for i := range lines {
		all.Go(func() { lines[i], errs[i] = target.PublicKey(path) })
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil || len(slices.Compact(lines)) != 1 {
		t.Errorf("%q, %v", lines, err)
	}
}
