// SPDX-License-Identifier: Apache-2.0

package replica_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/replica"
)

// world is a control plane, cp-1, and a host that keeps two of its backups and their history.
type world struct {
	*testing.T
	dir     string
	server  *httptest.Server
	fetcher replica.Fetcher
	space   backup.Space
}

func start(t *testing.T) *world {
	w := &world{T: t, dir: t.TempDir(), space: backup.Space{Free: 1 << 40, Total: 1 << 40}}
	w.server = httptest.NewServer(replica.Handler(w.dir))
	t.Cleanup(w.server.Close)
	w.fetcher = replica.Fetcher{
		Config: replica.Config{Cluster: "prod", Host: "w-1", Keep: 2}, Directory: t.TempDir(),
		Sources: []replica.Source{{Client: w.server.Client(), URL: w.server.URL}},
		SpaceOf: func(string) (backup.Space, error) { return w.space, nil },
	}
	return w
}

// create writes a backup some hours after the beginning of 2026.
func (w *world) create(host string, hours int) backup.Entry {
	w.Helper()
	key, err := age.GenerateX25519Identity()
	if err != nil {
		w.Fatal(err)
	}
	m := backup.Manifest{Cluster: "prod", Host: host, Created: time.Date(2026, 1, 1, hours, 0, 0, 0, time.UTC), Restorable: true}
	e, err := backup.Write(w.dir, []string{key.Recipient().String()}, m, []backup.Source{{Name: backup.Database, Path: "serve.go"}})
	if err != nil {
		w.Fatal(err)
	}
	return e
}

// expect runs the fetcher, and compares the days and hours of the replicas.
func (w *world) expect(want, problem string) {
	w.Helper()
	index, err := w.fetcher.Run(w.Context())
	var got []string
	for _, e := range index.Backups {
		got = append(got, e.Created.Format("Jan 2 15h"))
		if err := backup.Check(w.Context(), backup.Directory(w.fetcher.Directory), e); err != nil {
			w.Error(err)
		}
	}
	if err != nil || strings.Join(got, ", ") != want || !strings.Contains(index.Problem, problem) || problem == "" && index.Problem != "" {
		w.Fatalf("%q, problem %q, %v; want %s, problem %q", got, index.Problem, err, want, problem)
	}
}

func TestReplicasOutliveTheControlPlane(t *testing.T) {
	w := start(t)
	w.expect("", "")
	for hour := range 4 {
		w.create("cp-1", hour)
	}
	w.create("w-1", 5) // its own are not replicated
	const all = "Jan 1 03h, Jan 1 02h, Jan 1 00h"
	w.expect(all, "")
	if err := os.RemoveAll(w.dir); err != nil {
		t.Fatal(err)
	}
	w.expect(all, "")
	w.server.Close()
	w.expect(all, "connect")
}

func TestDamagedBackupsDisplaceNoReplica(t *testing.T) {
	w := start(t)
	for hour := range 3 {
		w.create("cp-1", hour)
	}
	const all = "Jan 1 02h, Jan 1 01h, Jan 1 00h"
	w.expect(all, "")
	for hour := range 2 {
		if err := os.Truncate(filepath.Join(w.dir, w.create("cp-1", 3+hour).Backup.Name), 10); err != nil {
			t.Fatal(err)
		}
	}
	w.expect(all, "it has 10 bytes")
}

func TestReplicasOfAFormerControlPlaneEndAfterAMonth(t *testing.T) {
	w := start(t)
	w.create("cp-0", 0)
	w.create("cp-1", 24*30)
	w.expect("Jan 31 00h, Jan 1 00h", "")
	w.create("cp-1", 24*36)
	w.expect("Feb 6 00h, Jan 31 00h", "")
}

func TestReplicasLeaveRoomForPods(t *testing.T) {
	w := start(t)
	size := w.create("cp-1", 0).Backup.Size
	w.space = backup.Space{Free: size, Total: 10 * size}
	w.expect("", "has no room")
	w.create("cp-1", 1)
	w.space = backup.Space{Free: 7 * size / 2, Total: 10 * size}
	w.expect("Jan 1 01h", "")
	w.space = backup.Space{Free: 0, Total: 10 * size}
	w.expect("Jan 1 01h", "has no room")
}

func TestOnlyBackupsAreServed(t *testing.T) {
	w := start(t)
	if err := os.WriteFile(filepath.Join(w.dir, "ssh.key"), []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := w.fetcher.Sources[0].Get(t.Context(), "ssh.key"); err == nil || !strings.Contains(err.Error(), http.StatusText(http.StatusNotFound)) {
		t.Errorf("got %v", err)
	}
}
