// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/encryption"
	"github.com/muster-project/muster/internal/golden"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/pki"
	"github.com/muster-project/muster/templates"
)

// savebackup HOST INVENTORY FILE writes a backup of the host's cluster, encrypted for the
// operator. From now on the host creates such backups itself.
func saveBackup(ts *testscript.TestScript, _ bool, args []string) {
	n := ts.Value(fleetKey{}).(map[string]*fakeNode)[args[0]]
	dir := ts.MkAbs("content")
	ts.Check(os.MkdirAll(dir, 0o700))
	sources := []backup.Source{{Name: backup.Database, Path: filepath.Join(dir, "db")}, {Name: templates.InventoryPath, Path: ts.MkAbs(args[1])}}
	ts.Check(os.WriteFile(sources[0].Path, []byte("the database"), 0o600))
	for name, data := range map[string][]byte{pki.Kubernetes.CertFile(): n.caCert, pki.Kubernetes.KeyFile(): n.caKey} {
		path := filepath.Join(dir, name)
		ts.Check(os.WriteFile(path, data, 0o600))
		sources = append(sources, backup.Source{Name: phases.PKI(name), Path: path})
	}
	sources = append(sources, backup.Source{Name: templates.InventoryFilesPath, Path: filepath.Join(dir, "files.json")})
	ts.Check(os.WriteFile(sources[len(sources)-1].Path, []byte(`{"audit": "rules of the audit log", "manifests": ["{apiVersion: v1, kind: Namespace, metadata: {name: net}}"]}`), 0o600))
	keys, err := encryption.Render([]encryption.Key{encryption.NewKey("20261222-000000")})
	ts.Check(err)
	sources = append(sources, backup.Source{Name: encryption.Path, Path: filepath.Join(dir, "encryption.json")})
	ts.Check(os.WriteFile(sources[len(sources)-1].Path, keys, 0o600))
	recipient, _, err := backup.OperatorKey(filepath.Join(ts.Getenv("HOME"), ".config/muster/backup.key"), false)
	ts.Check(err)
	recipients, err := backup.ParseRecipients([]string{recipient})
	ts.Check(err)
	file, err := os.Create(ts.MkAbs(args[2]))
	ts.Check(err)
	defer file.Close()
	_, err = backup.Create(file, recipients, backup.Manifest{Cluster: "demo", Created: time.Now().Add(-3 * time.Hour), Restorable: true}, sources)
	ts.Check(err)
	data, err := os.ReadFile(ts.MkAbs(args[2]))
	ts.Check(err)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.saved.next, n.saved.recipients = data, []string{recipient}
}

func TestBackupsAreListed(t *testing.T) {
	now := time.Date(2026, 12, 22, 12, 0, 0, 0, time.UTC)
	entry := func(on string, age time.Duration, problem string) cluster.Backup {
		b := cluster.Backup{On: on}
		b.Created, b.Revision, b.Restorable, b.Problem = now.Add(-age), 123456, problem == "", problem
		b.Backup = backup.File{Name: "elevenchars-" + b.Created.Format("20060102T150405Z") + "-" + on + ".backup", Size: 12_300_000}
		return b
	}
	var out bytes.Buffer
	if err := printBackups(&out, []cluster.Backup{
		entry("cp-1", 90*time.Second, ""), entry("cp-2", 100*time.Minute, "revision 5, want 6"), entry("cp-1", 7*time.Hour, ""), entry("cp-1", 72*time.Hour, ""),
	}, now); err != nil {
		t.Fatal(err)
	}
	if err := printBackups(&out, nil, now); err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "backups.golden", out.Bytes())
	fits(t, out.String())
}
