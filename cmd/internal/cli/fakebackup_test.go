// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"path/filepath"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/encryption"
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
