// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/replica"
	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/internal/testutil/sshtest"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// savebackup HOST INVENTORY FILE [tokenless] writes a backup of the host's cluster, encrypted for the
// recipients of the host. From now on the host creates such backups itself.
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
	for i, token := range n.saved.tokens {
		if len(args) == 3 {
			sources = append(sources, backup.Source{Name: token.Path, Path: filepath.Join(dir, fmt.Sprint("token-", i))})
			ts.Check(os.WriteFile(sources[len(sources)-1].Path, []byte(token.Data), 0o600))
		}
	}
	config, err := backup.Parse([]byte(n.saved.config))
	ts.Check(err)
	recipients, err := backup.ParseRecipients(config.Recipients)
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
	n.saved.next, n.saved.recipients = data, config.Recipients
}

// replicas prints the host's files, and fetches the newest backup of cp-1.
func (n *fakeNode) replicas(c sshtest.Call) int {
	if name, reads := strings.CutPrefix(c.Line, "cat "); reads {
		n.mu.Lock()
		defer n.mu.Unlock()
		text, exists := n.files[name]
		if !exists {
			return 1
		}
		fmt.Fprint(c.Stdout, text)
		return 0
	}
	source := n.peers["cp-1"]
	if source == nil {
		return 1
	}
	source.mu.Lock()
	all, data := source.saved.all, source.saved.next
	source.mu.Unlock()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.writeJSON(templates.ReplicaDir+"/"+replica.IndexFile, replica.Index{Backups: all[:1]})
	n.files[templates.ReplicaDir+"/"+all[0].Backup.Name] = string(data)
	return 0
}

// reaches writes the status of a balancer for which these API servers are ready.
func (n *fakeNode) reaches(servers []string) {
	status := balancer.Status{Written: time.Now()}
	for _, address := range servers {
		status.Servers = append(status.Servers, balancer.ServerStatus{Address: netip.MustParseAddrPort(address), State: balancer.Ready})
	}
	n.writeJSON(templates.BalancerStatusPath, status)
}

func (n *fakeNode) writeJSON(path string, value any) {
	if n.files == nil {
		n.files = map[string]string{}
	}
	text, _ := json.Marshal(value)
	n.files[path] = string(text)
}
