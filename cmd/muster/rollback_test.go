// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/bundle"
	"github.com/muster-project/muster/bundle/bundletest"
	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/inventory"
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
			flags := clusterFlags{file: "muster.yaml", bundle: named[c.named]}
			t.Setenv("MUSTER_BUNDLE", "")
			if variable {
				flags.bundle = ""
				t.Setenv("MUSTER_BUNDLE", named[c.named])
			}
			cache := t.TempDir()
			t.Setenv("XDG_CACHE_HOME", cache)
			for _, version := range c.stored {
				versionBundle(t, filepath.Join(cache, "muster", "bundles", version), version)
			}
			b, err := flags.openBundle(inventory.Inventory{Kubernetes: "1.36.8"}, "1.37.3")
			if c.err != "" && (err == nil || !strings.Contains(err.Error(), c.err)) {
				t.Errorf("%+v: %v", c, err)
			}
			if c.err == "" && (err != nil || b.Kubernetes() != c.kubernetes || versionOf(t, b, "containerd") != c.others) {
				t.Errorf("%+v: %v", c, err)
			}
			if b, err := flags.openAnyBundle(inventory.Inventory{Kubernetes: "1.37.3"}, ""); (err == nil) != (c.asks != "") || err == nil && b.Kubernetes() != c.asks {
				t.Errorf("%+v: the former version is found with %v", c, err)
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

func TestWayBackNamesTheBackup(t *testing.T) {
	t.Setenv("MUSTER_INVENTORY", "")
	now := time.Date(2026, 12, 25, 12, 0, 0, 0, time.Local)
	var all []cluster.Backup
	for i, m := range []backup.Manifest{
		{Kubernetes: "1.37.3", Restorable: true}, {Kubernetes: "1.37.3", Emulated: "1.36"},
		{Kubernetes: "1.37.3", Emulated: "1.36", Restorable: true}, {Kubernetes: "1.36.8", Restorable: true},
	} {
		m.Created = now.Add(-time.Duration(i) * 6 * time.Hour)
		all = append(all, cluster.Backup{On: "cp-2", Entry: backup.Entry{Manifest: m, Backup: backup.File{Name: fmt.Sprintf("b%d.backup", i)}}})
	}
	inv := inventory.Inventory{Kubernetes: "1.36.8"}
	got := wayBack(inv, "muster.yaml", all, now)
	const commands = "\n  muster backup download b2.backup\n  set `kubernetes: 1.36.8` in muster.yaml\n  muster restore b2.backup"
	if !strings.HasSuffix(got, commands) || !strings.Contains(strings.ReplaceAll(got, "\n", " "), "on cp-2, of 2026-12-25 00:00, 12 h ago") {
		t.Errorf("got %s", got)
	}
	if got := wayBack(inv, "prod.yaml", all[:2], now); !strings.HasPrefix(got, "No control plane") || !strings.HasSuffix(got, "muster restore -f prod.yaml FILE") {
		t.Errorf("without a backup: %s", got)
	}
}
