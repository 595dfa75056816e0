// SPDX-License-Identifier: Apache-2.0

package bundle_test

import (
	"io"
	"path/filepath"
	"testing"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundletest"
)

// versions returns a bundle whose two artifacts have a version.
func versions(t *testing.T, version string) *bundle.Bundle {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "bundle")
	var all []bundle.Artifact
	for _, name := range []string{"kubernetes", "muster-node", "muster-etcd"} {
		all = append(all, bundle.Artifact{
			Name: name, Version: version, Kind: bundle.Binary, Group: bundle.Core, License: "Apache-2.0", Module: "example.org/" + name, Toolchain: "go1.26.8",
			Files: []bundle.File{bundletest.Put(t, dir, name, name+" "+version, 0o755)},
		})
	}
	if err := bundle.Write(dir, all); err != nil {
		t.Fatal(err)
	}
	b, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestWithEtcd(t *testing.T) {
	b := versions(t, "1.37.3").WithEtcd(versions(t, "1.36.8"))
	for name, want := range map[string]string{"kubernetes": "1.37.3", "muster-node": "1.37.3", "muster-etcd": "1.36.8"} {
		if a, err := b.Lookup(name); err != nil || a.Version != want {
			t.Errorf("%s: %s, %v", name, a.Version, err)
		}
	}
}

func TestWithKubernetes(t *testing.T) {
	b := versions(t, "1.37.3").WithKubernetes(versions(t, "1.36.8"))
	if got := b.Kubernetes(); got != "1.36.8" {
		t.Errorf("it has Kubernetes %s", got)
	}
	for name, want := range map[string]string{"kubernetes": "kubernetes 1.36.8", "muster-node": "muster-node 1.37.3"} {
		a, err := b.Lookup(name)
		if err != nil {
			t.Fatal(err)
		}
		content, err := b.OpenFile(a.Files[0])
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(content); string(got) != want || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}
