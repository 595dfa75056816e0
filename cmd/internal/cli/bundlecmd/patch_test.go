// SPDX-License-Identifier: Apache-2.0

package bundlecmd

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundletest"
)

// writeBundle writes a bundle that has only Kubernetes and runc.
func writeBundle(t *testing.T, dir, kubernetes, runc string) {
	t.Helper()
	var artifacts []bundle.Artifact
	for name, v := range map[string]string{"kubernetes": kubernetes, "runc": runc} {
		artifacts = append(artifacts, bundle.Artifact{
			Name: name, Version: v, Kind: bundle.Binary, Group: bundle.Core, License: "MIT", Module: "example.com/" + name + "@v" + v,
			Files: []bundle.File{bundletest.Put(t, dir, name, v, 0o755)},
		})
	}
	if err := bundle.Write(dir, artifacts); err != nil {
		t.Fatal(err)
	}
}

// publish adds a release file to the mirror, and its checksum in the file sums beside it.
func publish(t *testing.T, path, sums string) {
	t.Helper()
	dir, name := filepath.Split(filepath.Join(os.Getenv("MUSTER_MIRROR"), path))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for file, text := range map[string]string{name: path, sums: fmt.Sprintf("%x  %s\n", sha256.Sum256([]byte(path)), name)} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// The new version of Kubernetes has a bundle already, whose runc is older than that of the present one.
func TestPatchKeepsThePresentPatches(t *testing.T) {
	for want, args := range map[string][]string{
		"1.6.3": {"kubernetes=1.37.4"},
		"1.6.2": {"kubernetes=1.37.4", "runc=1.6.2"},
	} {
		t.Run(want, func(t *testing.T) {
			for _, variable := range []string{"MUSTER_MIRROR", "XDG_CACHE_HOME"} {
				t.Setenv(variable, t.TempDir())
			}
			t.Setenv("MUSTER_BUNDLE", "")
			t.Setenv("MUSTER_INVENTORY", "")
			stored, err := bundle.CacheDir()
			if err != nil {
				t.Fatal(err)
			}
			writeBundle(t, filepath.Join(stored, "1.37.3"), "1.37.3", "1.6.3")
			writeBundle(t, filepath.Join(stored, "1.37.4"), "1.37.4", "1.6.1")
			publish(t, "github.com/opencontainers/runc/releases/download/v"+want+"/runc.amd64", "runc.sha256sum")
			for _, program := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet", "kubectl"} {
				publish(t, "dl.k8s.io/release/v1.37.4/bin/linux/amd64/"+program, program+".sha256")
			}
			o := bundlePatchOptions{choice: &bundleChoice{kubernetes: "1.37.3"}}
			var progress strings.Builder
			streams := console.Streams{Out: io.Discard, Err: &progress}
			if err := o.run(t.Context(), streams, args); err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(progress.String(), "kubernetes 1.37.4: downloading") {
				t.Errorf("the progress does not name the download:\n%s", &progress)
			}
			const missing = "release files of kubernetes=1.37.9 not found"
			if err := o.run(t.Context(), streams, []string{"kubernetes=1.37.9"}); err == nil || !strings.HasPrefix(err.Error(), missing) {
				t.Errorf("got %v, want %q", err, missing)
			}
			b, err := bundle.Open(filepath.Join(stored, "1.37.4"))
			if err != nil {
				t.Fatal(err)
			}
			if runc, err := b.Lookup("runc"); err != nil || runc.Version != want {
				t.Errorf("runc is %s, %v; want %s", runc.Version, err, want)
			}
		})
	}
}
