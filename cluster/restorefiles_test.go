// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/kube/kubeconfig"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// archiveOf returns an opened backup of a cluster with these files.
func archiveOf(t *testing.T, cluster string, files map[string][]byte) *backup.Archive {
	t.Helper()
	dir := t.TempDir()
	var sources []backup.Source
	add := func(name string, data []byte) {
		path := filepath.Join(dir, fmt.Sprint(len(sources)))
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		sources = append(sources, backup.Source{Name: name, Path: path})
	}
	add(backup.Database, []byte("the database"))
	for name, data := range files {
		add(name, data)
	}
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	recipients, err := backup.ParseRecipients([]string{key.Recipient().String()})
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	if _, err := backup.Create(&file, recipients, backup.Manifest{Cluster: cluster, Created: time.Now()}, sources); err != nil {
		t.Fatal(err)
	}
	a, err := backup.Open(&file, key)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close() })
	return a
}

func authority(t *testing.T) (cert, key []byte) {
	t.Helper()
	cert, key, err := pki.NewCA("kubernetes", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return cert, key
}

func TestAuthorsOfBackups(t *testing.T) {
	known, knownKey := authority(t)
	other, otherKey := authority(t)
	kube := Kubeconfig{Path: filepath.Join(t.TempDir(), "config")}
	if _, err := kubeconfig.Merge(kube.Path, kubeconfig.Entry{Name: "demo", Server: "https://192.0.2.1:6443", CA: known}, false); err != nil {
		t.Fatal(err)
	}
	both := slices.Concat(other, known)
	for name, test := range map[string]struct {
		of, inventory string
		certs, key    []byte
		rotated       pki.Generation // that has the known key
		want          string         // in the error or the warning
	}{
		"genuine":                     {"demo", "demo", known, knownKey, "", ""},
		"the new CA signs":            {"demo", "demo", both, otherKey, pki.Former, ""},
		"the previous CA still signs": {"demo", "demo", both, otherKey, pki.New, ""},
		"a copied certificate":        {"demo", "demo", both, otherKey, "", "error: the backup is forged"},
		"another name":                {"x", "demo", other, otherKey, "", "error: the backup is of cluster x, and the inventory of demo"},
		"an unknown cluster":          {"x", "x", other, otherKey, "", "error: the author of the backup cannot be verified"},
	} {
		files := map[string][]byte{phases.PKI(pki.Kubernetes.CertFile()): test.certs, phases.PKI(pki.Kubernetes.KeyFile()): test.key}
		if test.rotated != "" {
			files[phases.PKI(pki.Kubernetes.Of(test.rotated).KeyFile())] = knownKey
		}
		var got bytes.Buffer
		c := Cluster{Inventory: inventory.Inventory{Cluster: test.inventory}, Options: Options{Events: func(e Event) { fmt.Fprint(&got, "warning: ", e.Text) }}}
		if err := c.checkAuthor(archiveOf(t, test.of, files), kube, false); err != nil {
			fmt.Fprint(&got, "error: ", err)
		}
		if !strings.HasPrefix(got.String(), test.want) || test.want == "" && got.Len() > 0 {
			t.Errorf("%s: %q, want %q", name, &got, test.want)
		}
	}
}

func TestBackupsWriteOnlyBelowTheInventory(t *testing.T) {
	dir, outside := filepath.Join(t.TempDir(), "cluster"), t.TempDir()
	if err := errors.Join(os.Mkdir(dir, 0o700), os.Symlink(outside, filepath.Join(dir, "link")), os.WriteFile(filepath.Join(dir, "mine"), []byte("mine"), 0o600)); err != nil {
		t.Fatal(err)
	}
	refused := []string{outside + "/absolute", "../above", "link/linked", ".ssh/config", "mine", "muster.yaml"}
	cert, key := authority(t)
	a := archiveOf(t, "demo", map[string][]byte{
		phases.PKI(pki.Kubernetes.CertFile()): cert, phases.PKI(pki.Kubernetes.KeyFile()): key,
		templates.InventoryFilesPath: []byte(`{"manifests": ["local", "0", "1", "2", "3", "4", "5"]}`),
		templates.InventoryPath: fmt.Appendf(nil, `{apiVersion: muster/v1, cluster: demo, kubernetes: 1.36.3, network: {cni: custom, manifests: [net/a.yaml, %s]},
ssh: {knownHosts: ~/.profile}, hosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}]}`, strings.Join(refused, ", ")),
	})
	var out bytes.Buffer
	if err := ExtractInventory(a, filepath.Join(dir, "muster.yaml"), RestoreOptions{Kubeconfig: Kubeconfig{Path: filepath.Join(outside, "config")}, Unverified: true}, func(e Event) { fmt.Fprintln(&out, e.Text) }); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{outside + "/absolute", outside + "/linked", dir + "/../above", dir + "/.ssh"} {
		if _, err := os.Lstat(path); err == nil {
			t.Errorf("%s was written", path)
		}
	}
	want := map[string]string{dir + "/net/a.yaml": "local", dir + "/mine": "mine"}
	for i, name := range refused {
		before, _, found := strings.Cut(out.String(), " instead of "+name+" (")
		if !found {
			t.Fatalf("%s is not in\n%s", name, &out)
		}
		want[before[strings.LastIndex(before, "wrote ")+len("wrote "):]] = fmt.Sprint(i)
	}
	for path, text := range want {
		if got, err := os.ReadFile(path); err != nil || string(got) != text {
			t.Errorf("%s: %q, %v; want %q", path, got, err, text)
		}
	}
	if !strings.Contains(out.String(), "adds host keys to ~/.profile") {
		t.Error(&out)
	}
}

func TestExtractedSourcesGiveTheSameModes(t *testing.T) {
	cert, key := authority(t)
	a := archiveOf(t, "demo", map[string][]byte{
		phases.PKI(pki.Kubernetes.CertFile()): cert, phases.PKI(pki.Kubernetes.KeyFile()): key,
		templates.InventoryFilesPath: []byte(`{"attachments": [0, 0], "contents": ["YQ=="], "public": [1]}`),
		templates.InventoryPath: []byte(`{apiVersion: muster/v1, cluster: demo, kubernetes: 1.36.3, files: [{path: /a, from: token}, {path: /b, from: hosts}],
hosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}]}`),
	})
	dir := t.TempDir()
	if err := ExtractInventory(a, filepath.Join(dir, "muster.yaml"), RestoreOptions{Kubeconfig: Kubeconfig{Path: filepath.Join(dir, "config")}, Unverified: true}, func(Event) {}); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]os.FileMode{"token": 0o600, "hosts": 0o644} {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Mode() != want {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
}
