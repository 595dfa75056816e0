// SPDX-License-Identifier: Apache-2.0

package bundles

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/build"
	"github.com/muster-project/muster/internal/bundle/bundletest"
	"github.com/muster-project/muster/internal/testutil/needtest"
	"github.com/muster-project/muster/internal/version"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func shell(t *testing.T, dir, script string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// releaseBundle writes a bundle of a version of muster, for all architectures.
func releaseBundle(t *testing.T, dir, release string) *bundle.Bundle {
	t.Helper()
	var artifacts []bundle.Artifact
	for name, v := range map[string]string{"kubernetes": "1.37.3", "runc": "1.6.1", "muster-node": release} {
		for _, arch := range bundle.Architectures() {
			artifacts = append(artifacts, bundle.Artifact{
				Name: bundle.NameFor(name, arch), Version: v, Kind: bundle.Binary, Group: bundle.Core, License: "MIT", Module: "github.com/muster-project/muster@v" + v,
				Files: []bundle.File{bundletest.Put(t, dir, name, name+v+arch, 0o755)},
			})
		}
	}
	must(t, bundle.Write(dir, artifacts))
	b, err := bundle.Open(dir)
	must(t, err)
	return b
}

// publish sets up an empty cache, and a mirror whose directory for this version has the files of a release.
func publish(t *testing.T, release string) (dir string, _ *Getter, _ Finder) {
	t.Helper()
	t.Setenv("MUSTER_MIRROR", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("MUSTER_BUNDLE", "")
	dir = os.Getenv("MUSTER_MIRROR") + "/github.com/muster-project/muster/releases/download/v" + version.Version
	must(t, os.MkdirAll(dir, 0o755))
	for _, name := range packedNames("1.37.3") {
		must(t, releaseBundle(t, t.TempDir(), release).Pack(t.Context(), filepath.Join(dir, name)))
	}
	needtest.Program(t, "ssh-keygen")
	key := shell(t, dir, "sha256sum * >SHA256SUMS; ssh-keygen -qt ed25519 -N '' -f key; ssh-keygen -qY sign -n muster-release -f key SHA256SUMS; cat key.pub")
	g := &Getter{Keys: []string{key}, Note: func(string) {}}
	return dir, g, Finder{Kubernetes: "1.37.3", Get: func(v string) error { return g.Get(t.Context(), v) }}
}

func TestGet(t *testing.T) {
	for name, c := range map[string]struct{ release, change, stored, err string }{
		"release":          {stored: "muster-bundle-1.37.3-amd64-arm64.zip"},
		"partial mirror":   {change: "rm *arm64.zip", stored: "muster-bundle-1.37.3-amd64.zip"},
		"no release":       {change: "rm *", stored: "1.37.3"},
		"no bundle":        {change: "rm *.zip", err: "not found"},
		"no signature":     {change: "rm *.sig", err: "SHA256SUMS.sig: not found"},
		"changed list":     {change: "echo >>SHA256SUMS", err: "verify "},
		"changed bundle":   {change: "echo | tee -a *.zip", err: "refused"},
		"an older release": {release: "0.0.1", err: "is of muster 0.0.1"},
	} {
		t.Run(name, func(t *testing.T) {
			dir, g, f := publish(t, cmp.Or(c.release, version.Version))
			g.Build = func(_ context.Context, _, dir string) error { releaseBundle(t, dir, version.Version); return nil }
			shell(t, dir, c.change)
			if _, err := f.Exact("1.37.3"); (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
				t.Fatalf("got %v, want %q", err, c.err)
			}
			if b, err := Open("", "1.37.3"); Missing(err) != (c.stored == "") || err == nil && filepath.Base(b.Dir()) != c.stored {
				t.Errorf("stored %v, %v; want %q", b, err, c.stored)
			}
		})
	}
}

func TestMissingBundleOfDevelopmentVersion(t *testing.T) {
	defer func(v string) { version.Version = v }(version.Version)
	t.Setenv("MUSTER_MIRROR", "")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for v, want := range map[string]bool{"0.2.0-dev": true, "0.2.0": false} {
		version.Version = v
		_, err := OpenStored("1.37.3")
		if !Missing(err) || strings.Contains(err.Error(), "only from a mirror in $MUSTER_MIRROR") != want {
			t.Errorf("muster %s: %v", v, err)
		}
	}
}

// A command that has waited for the build of another one uses its bundle.
func TestGetBuildsOnce(t *testing.T) {
	dir, g, _ := publish(t, version.Version)
	shell(t, dir, "rm *")
	builds := 0
	g.Build = func(_ context.Context, _, dir string) error {
		builds++
		releaseBundle(t, dir, version.Version)
		return nil
	}
	for range 2 {
		must(t, g.Get(t.Context(), "1.37.3"))
	}
	if builds != 1 {
		t.Errorf("%d builds, want 1", builds)
	}
}

// After an update of muster, the bundle that the earlier one has stored still supplies its Kubernetes.
func TestGetAfterAnUpdate(t *testing.T) {
	_, _, f := publish(t, version.Version)
	old := releaseBundle(t, os.Getenv("XDG_CACHE_HOME")+"/muster/releases/0.0.1/1.37.3", "0.0.1")
	b, err := f.Exact("1.37.3")
	must(t, err)
	if b, note := f.OfThisRelease(b); b.Release() != version.Version || !strings.Contains(note, old.Dir()) || old.Verify(t.Context()) != nil {
		t.Errorf("got muster %s: %s", b.Release(), note)
	}
}

func TestPatchesAddUp(t *testing.T) {
	dir, _, f := publish(t, version.Version)
	t.Chdir(dir) // offline, the unpatched file is in the working directory
	shell(t, os.Getenv("MUSTER_MIRROR"), `runc=github.com/opencontainers/runc/releases/download/v1.6.2
		for arch in amd64 arm64; do
			dir=dl.k8s.io/release/v1.37.4/bin/linux/$arch; mkdir -p $dir $runc; echo $arch >$runc/runc.$arch
			for p in -apiserver -controller-manager -scheduler -proxy let ctl; do echo $p $arch | tee $dir/kube$p | sha256sum | cut -c1-64 >$dir/kube$p.sha256; done
		done
		cd $runc; sha256sum * >runc.sha256sum`)
	t.Setenv("PATH", "")
	released, err := f.Open()
	must(t, err)
	patch := func(project, v string) (*bundle.Bundle, error) {
		base, err := f.Open()
		must(t, err)
		return build.Patch{Versions: map[string]string{project: v}}.Apply(t.Context(), base)
	}
	for _, c := range [][3]string{
		{"runc", "1.7.0", "not a patch release"}, {"runc", "1.6.3", "not found"}, {"runc", "1.6.2/..", "invalid version"},
		{"kubernetes", "1.37", "invalid version"}, {"kubernetes", "1.99.0", "unsupported"}, {"etcd", "3.7.9", "unknown project"},
	} {
		if _, err := patch(c[0], c[1]); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%q: %v", c, err)
		}
	}
	for range 2 { // the second time in place
		_, err = patch("runc", "1.6.2")
		must(t, err)
	}
	b, err := patch("kubernetes", "1.37.4")
	must(t, err)
	if versionOf(t, b, "kubernetes-arm64") != "1.37.4" || versionOf(t, b, "runc") != "1.6.2" || b.Release() != version.Version || b.Verify(t.Context()) != nil {
		t.Errorf("got %+v", b.Artifacts())
	}
	if lost := LostPatches(released); len(lost) == 0 || !strings.Contains(lost[0], "--kubernetes 1.37.3 runc=1.6.2`") || LostPatches(b) != nil {
		t.Errorf("lost patches: %q, and %q", lost, LostPatches(b))
	}
}
