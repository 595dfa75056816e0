// SPDX-License-Identifier: Apache-2.0

package build

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundletest"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// A build of a patched bundle adds an artifact. It pins runc 1.6.2.
func TestBuildKeepsPatches(t *testing.T) {
	newest := kubernetes.Newest()
	patch := newest.Minor() + ".99"
	refusal := "the nearest that muster builds is " + newest.Version + "; others of " + newest.Minor() + " need official release files (--from"
	for _, c := range []struct {
		name, kubernetes, runc string
		damaged                string
		wantRunc, wantErr      string
	}{
		{name: "later patches", kubernetes: patch, runc: "1.6.10", wantRunc: "1.6.10"},
		{name: "an earlier patch", kubernetes: patch, runc: "1.6.1", wantRunc: "1.6.2"},
		{name: "another minor version", kubernetes: patch, runc: "1.7.0", wantRunc: "1.6.2"},
		{name: "damaged runc", kubernetes: patch, runc: "1.6.10", damaged: "runc", wantRunc: "1.6.2"},
		{name: "damaged Kubernetes", kubernetes: patch, runc: "1.6.10", damaged: "kubernetes", wantErr: refusal},
		{name: "another patch of Kubernetes", kubernetes: newest.Minor() + ".98", runc: "1.6.10", wantErr: refusal},
		{name: "the pinned Kubernetes", kubernetes: newest.Version, runc: "1.6.10", wantRunc: "1.6.10"},
	} {
		t.Run(c.name, func(t *testing.T) {
			y := newYard(t)
			writeDownloaded(t, y.options.Out, map[string]string{"kubernetes": patch, "runc": c.runc}, c.damaged)
			y.options.Kubernetes = c.kubernetes
			all := []recipe{fileRecipe("kubernetes", "k"), fileRecipe("runc", "r"), fileRecipe("added", "a")}
			all[0].version, all[1].version = c.kubernetes, "1.6.2"
			if c.wantErr != "" {
				if _, err := y.build(t, all); err == nil || !strings.Contains(err.Error(), c.wantErr) {
					t.Errorf("got %v, want %q", err, c.wantErr)
				}
				return
			}
			b := y.mustBuild(t, all)
			for name, want := range map[string]string{"kubernetes": c.kubernetes, "runc": c.wantRunc, "added": "1"} {
				if a, err := b.Lookup(name); err != nil || a.Version != want {
					t.Errorf("%s has version %q, %v; want %s", name, a.Version, err, want)
				}
			}
		})
	}
}

// writeDownloaded writes a bundle of release files with some versions, and deletes the file of the damaged one.
func writeDownloaded(t *testing.T, dir string, versions map[string]string, damaged string) {
	t.Helper()
	var artifacts []bundle.Artifact
	blobs := map[string]string{}
	for name, v := range versions {
		f := bundletest.Put(t, dir, name, v, 0o755)
		blobs[name] = f.Blob
		artifacts = append(artifacts, bundle.Artifact{
			Name: name, Version: v, Kind: bundle.Binary, Group: bundle.Core, License: "MIT", Module: releasedPrefix + name, Files: []bundle.File{f},
		})
	}
	if err := bundle.Write(dir, artifacts); err != nil {
		t.Fatal(err)
	}
	if damaged == "" {
		return
	}
	if err := os.Remove(filepath.Join(dir, "blobs", "sha256", blobs[damaged])); err != nil {
		t.Fatal(err)
	}
}
