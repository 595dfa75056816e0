// SPDX-License-Identifier: Apache-2.0

package bundles

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundletest"
)

// versionBundle writes a bundle with a version of Kubernetes, and another program of the same version.
func versionBundle(t *testing.T, dir, version string) string {
	t.Helper()
	var artifacts []bundle.Artifact
	for _, name := range []string{"kubernetes", "containerd"} {
		artifacts = append(artifacts, bundle.Artifact{
			Name: name, Version: version, Kind: bundle.Binary, Group: bundle.Core, License: "Apache-2.0", Module: "example.org/" + name,
			Files: []bundle.File{bundletest.Put(t, dir, name, name+version, 0o755)},
		})
	}
	if err := bundle.Write(dir, artifacts); err != nil {
		t.Fatal(err)
	}
	return dir
}

// The inventory has 1.37.3, and the cluster returns to 1.36.8.
func TestBundlesOfARollback(t *testing.T) {
	named := map[string]string{"": ""}
	for _, version := range []string{"1.35.4", "1.36.8", "1.37.3"} {
		named[version] = versionBundle(t, filepath.Join(t.TempDir(), "bundle"), version)
	}
	for _, c := range []struct {
		named      string
		stored     []string
		kubernetes string // in the bundle of the rollback
		others     string
		asks       string // the bundle with which the former version is found
		err        string
	}{
		{stored: []string{"1.36.8", "1.37.3"}, kubernetes: "1.36.8", others: "1.37.3", asks: "1.37.3"},
		{stored: []string{"1.36.8"}, kubernetes: "1.36.8", others: "1.36.8"},
		{stored: []string{"1.37.3"}, err: "no bundle for Kubernetes 1.36.8", asks: "1.37.3"},
		{named: "1.36.8", stored: []string{"1.37.3"}, kubernetes: "1.36.8", others: "1.37.3", asks: "1.37.3"},
		{named: "1.36.8", kubernetes: "1.36.8", others: "1.36.8", asks: "1.36.8"},
		{named: "1.37.3", stored: []string{"1.36.8"}, kubernetes: "1.36.8", others: "1.37.3", asks: "1.37.3"},
		{named: "1.37.3", err: "no bundle for Kubernetes 1.36.8", asks: "1.37.3"},
		{named: "1.35.4", stored: []string{"1.36.8", "1.37.3"}, err: "holds 1.35.4", asks: "1.37.3"},
	} {
		for _, variable := range []bool{false, true} {
			f := Finder{Kubernetes: "1.36.8", Path: named[c.named]}
			t.Setenv("MUSTER_BUNDLE", "")
			if variable {
				f.Path = ""
				t.Setenv("MUSTER_BUNDLE", named[c.named])
			}
			cache := t.TempDir()
			t.Setenv("XDG_CACHE_HOME", cache)
			for _, version := range c.stored {
				versionBundle(t, filepath.Join(cache, "muster", "bundles", version), version)
			}
			b, err := f.Exact("1.37.3")
			if c.err != "" && (err == nil || !strings.Contains(err.Error(), c.err)) {
				t.Errorf("%+v: %v", c, err)
			}
			if c.err == "" && (err != nil || b.Kubernetes() != c.kubernetes || versionOf(t, b, "containerd") != c.others) {
				t.Errorf("%+v: %v", c, err)
			}
			f.Kubernetes = "1.37.3"
			if b, err := f.Any(); (err == nil) != (c.asks != "") || err == nil && b.Kubernetes() != c.asks {
				t.Errorf("%+v: the previous version is found with %v", c, err)
			}
		}
	}
}

func versionOf(t *testing.T, b *bundle.Bundle, name string) string {
	t.Helper()
	a, err := b.Lookup(name)
	if err != nil {
		t.Fatal(err)
	}
	return a.Version
}

func TestBundleOfAnotherUserInASharedDirectory(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Chdir(t.TempDir())
	name := bundle.PackedName("1.37.3", "amd64")
	if err := errors.Join(os.WriteFile(name, nil, 0o600), os.Chmod(".", 0o777)); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(name, 54321, -1); err != nil {
		t.Skip("only root can create a file of another user")
	}
	if _, err := OpenStored("1.37.3"); !Missing(err) || !strings.Contains(err.Error(), "belongs to another user") {
		t.Error(err)
	}
}
