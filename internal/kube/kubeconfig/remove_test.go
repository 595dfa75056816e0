// SPDX-License-Identifier: Apache-2.0

package kubeconfig_test

import (
	"bytes"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/kube/kubeconfig"
)

// What Merge adds Remove takes away, and nothing else.
func TestRemoveUndoesMerge(t *testing.T) {
	const others = `apiVersion: v1
kind: Config
clusters:
- name: other # mine
  cluster:
    server: https://other.example
    certificate-authority-data: b3RoZXI=
users:
- name: other
  user: {token: abc}
contexts:
- name: other
  context: {cluster: other, user: other}
current-context: other
`
	path := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(path, []byte(others), 0o600); err != nil {
		t.Fatal(err)
	}
	ca := []byte("a CA")
	for _, name := range []string{"demo", "demo-again"} {
		if _, err := kubeconfig.Merge(path, kubeconfig.Entry{Name: name, Server: "https://demo", CA: ca, Cert: []byte("c"), Key: []byte("k")}, name == "demo"); err != nil {
			t.Fatal(err)
		}
	}
	names, err := kubeconfig.Remove(path, ca)
	if err != nil || !slices.Equal(names, []string{"demo", "demo-again"}) {
		t.Fatalf("removed %v, %v", names, err)
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	want := bytes.Replace([]byte(others), []byte("current-context: other"), []byte(`current-context: ""`), 1)
	if !bytes.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if names, err := kubeconfig.Remove(path, ca); err != nil || names != nil {
		t.Errorf("a second time: %v, %v", names, err)
	}
	if again, _ := os.ReadFile(path); !bytes.Equal(again, got) {
		t.Error("a second time wrote the file")
	}
}

// A cluster that has dropped its former CA stays the same one for those who trust both. Everything
// else in the file stays, too.
func TestTrustDropsTheFormerCA(t *testing.T) {
	ca := func(name string) []byte {
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte(name)})
	}
	former, next, other := ca("former"), ca("new"), ca("other")
	both := slices.Concat(former, next)
	path := filepath.Join(t.TempDir(), "config")
	want := filepath.Join(t.TempDir(), "config")
	for _, e := range []struct {
		name          string
		trusted, then []byte
	}{{"demo", both, next}, {"elsewhere", other, other}, {"alice@demo", both, next}, {"old", former, former}} {
		for file, trusted := range map[string][]byte{path: e.trusted, want: e.then} {
			entry := kubeconfig.Entry{Name: e.name, Server: "https://" + e.name, CA: trusted, Cert: []byte("c"), Key: []byte("k")}
			if _, err := kubeconfig.Merge(file, entry, false); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, changed := range [][]string{{"demo", "alice@demo"}, nil} {
		if names, err := kubeconfig.Trust(path, next); err != nil || !slices.Equal(names, changed) {
			t.Fatalf("changed %v, %v; want %v", names, err, changed)
		}
		if got := read(t, path); got != read(t, want) {
			t.Errorf("got\n%s\nwant\n%s", got, read(t, want))
		}
	}
}
