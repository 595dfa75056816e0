// SPDX-License-Identifier: Apache-2.0

package image_test

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/muster-project/muster/internal/image"
)

func TestRename(t *testing.T) {
	for name, want := range map[string]string{
		"nginx": "nginx:latest", "docker.io/library/nginx:1.29": "nginx:1.29", "shop/web:1": "shop/web:1",
		"registry.muster.local/shop/web:1": "shop/web:1", "quay.io/library/a:2": "quay.io/library/a:2", "localhost:5000/a:3": "localhost_5000/a:3",
		"registry.muster.local/quay.io/a/b:1": "quay.io/a/b:1", "quay.io/a/b:1@sha256:" + strings.Repeat("0", 64): "quay.io/a/b:1",
	} {
		if got, err := image.Rename(name); err != nil || got != want {
			t.Errorf("%s: %q, %v; want %q", name, got, err, want)
		}
	}
	for _, name := range []string{"Shop", "a b", "nginx@sha256:" + strings.Repeat("0", 64)} {
		if got, err := image.Rename(name); err == nil {
			t.Errorf("%s is accepted as %s", name, got)
		}
	}
}

// cluster is a registry that counts the layers that it receives.
func cluster(t *testing.T) (r image.Registry, uploads *atomic.Int64) {
	uploads = new(atomic.Int64)
	handler := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPatch {
			uploads.Add(1)
		}
		handler.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return image.Registry{Host: strings.TrimPrefix(server.URL, "http://"), Transport: http.DefaultTransport}, uploads
}

func testImage(t *testing.T) v1.Image {
	t.Helper()
	i, err := random.Image(1000, 2)
	if err != nil {
		t.Fatal(err)
	}
	return i
}

// dockerArchive writes an archive as old versions of Docker do.
func dockerArchive(t *testing.T, i v1.Image, image string) string {
	t.Helper()
	tag, err := name.NewTag(image)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "image.tar")
	if err := tarball.WriteToFile(file, tag, i); err != nil {
		t.Fatal(err)
	}
	return file
}

// ociLayout writes a directory with an index for two platforms, whose name is in the given annotation.
func ociLayout(t *testing.T, annotation, name string) (dir string, want v1.Hash) {
	t.Helper()
	var index v1.ImageIndex = empty.Index
	for _, arch := range []string{"amd64", "arm64"} {
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: testImage(t), Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}}})
	}
	dir = t.TempDir()
	if _, err := layout.Write(dir, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: index, Descriptor: v1.Descriptor{Annotations: map[string]string{annotation: name}}})); err != nil {
		t.Fatal(err)
	}
	want, err := index.Digest()
	if err != nil {
		t.Fatal(err)
	}
	return dir, want
}

// packed writes a directory to a compressed archive.
func packed(t *testing.T, dir string) string {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "image.tar.gz"))
	if err != nil {
		t.Fatal(err)
	}
	zip := gzip.NewWriter(f)
	out := tar.NewWriter(zip)
	if err := errors.Join(out.AddFS(os.DirFS(dir)), out.Close(), zip.Close(), f.Close()); err != nil {
		t.Fatal(err)
	}
	return f.Name()
}

func push(t *testing.T, to image.Registry, file, name string, replace bool) (pushed int, err error) {
	t.Helper()
	all, remove, err := image.Open(t.Context(), file, name)
	if err != nil {
		return 0, err
	}
	defer remove()
	for _, i := range all {
		var done, total int64
		is, err := to.Push(t.Context(), i, replace, func(d, a int64) { done, total = d, a })
		if err != nil {
			return pushed, err
		}
		if is {
			pushed++
			if total == 0 || done != total {
				t.Errorf("%s: %d of %d bytes are done at the end", i.Name, done, total)
			}
		}
	}
	return pushed, nil
}

// All forms of files have their images in the registry afterwards, with the same digests.
func TestPush(t *testing.T) {
	to, uploads := cluster(t)
	dir, want := ociLayout(t, "org.opencontainers.image.ref.name", "docker.io/shop/layout:1")
	packedDir, wantPacked := ociLayout(t, "io.containerd.image.name", "docker.io/library/packed:1")
	files := []string{dockerArchive(t, testImage(t), "shop/web:1"), dir, packed(t, packedDir)}
	for _, file := range files {
		if n, err := push(t, to, file, "", false); err != nil || n != 1 {
			t.Errorf("%s: %d images, %v", file, n, err)
		}
	}
	all, err := to.List(t.Context())
	if err != nil || len(all) != 3 {
		t.Fatalf("%+v, %v", all, err)
	}
	if i := all[0]; i.Name != to.Host+"/packed:1" || i.Digest != wantPacked.String() || strings.Join(i.Platforms, " ") != "linux/amd64 linux/arm64" || i.Size < 4000 {
		t.Errorf("%+v", i)
	}
	if i := all[1]; i.Name != to.Host+"/shop/layout:1" || i.Digest != want.String() {
		t.Errorf("%+v", i)
	}
	before := uploads.Load()
	for _, file := range files {
		if n, err := push(t, to, file, "", false); err != nil || n != 0 || uploads.Load() != before {
			t.Errorf("%s again: %d images, %d uploads, %v", file, n, uploads.Load()-before, err)
		}
	}
	if n, err := push(t, to, dir, "other:2", false); err != nil || n != 1 {
		t.Errorf("with another name: %d images, %v", n, err)
	}
}

func TestPushOfAnIndexWithOneSavedPlatform(t *testing.T) {
	to, _ := cluster(t)
	dir, digest := ociLayout(t, "io.containerd.image.name", "docker.io/library/nginx:1")
	blob := func(h v1.Hash) string { return filepath.Join(dir, "blobs", h.Algorithm, h.Hex) }
	text, err := os.ReadFile(blob(digest))
	var index v1.IndexManifest
	if err := errors.Join(err, json.Unmarshal(text, &index)); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(blob(index.Manifests[1].Digest)); err != nil {
		t.Fatal(err)
	}
	_, err = push(t, to, packed(t, dir), "", false)
	if all, _ := to.List(t.Context()); err != nil || len(all) != 1 || len(all[0].Platforms) != 1 {
		t.Errorf("%+v, %v", all, err)
	}
}

func TestOtherContent(t *testing.T) {
	to, _ := cluster(t)
	first, second := dockerArchive(t, testImage(t), "web:1"), dockerArchive(t, testImage(t), "web:1")
	if _, err := push(t, to, first, "", false); err != nil {
		t.Fatal(err)
	}
	var exists *image.ExistsError
	if _, err := push(t, to, second, "", false); !errors.As(err, &exists) {
		t.Errorf("another image with the same name: %v", err)
	}
	if n, err := push(t, to, second, "", true); err != nil || n != 1 {
		t.Errorf("replaced: %d, %v", n, err)
	}
	if err := to.Delete(t.Context(), "web:1"); err != nil {
		t.Error(err)
	}
	if err := to.Delete(t.Context(), "web:1"); err == nil || !strings.Contains(err.Error(), "has no image "+to.Host+"/web:1") {
		t.Errorf("deleted twice: %v", err)
	}
}

func TestFetch(t *testing.T) {
	from, _ := cluster(t)
	to, _ := cluster(t)
	dir, want := ociLayout(t, "io.containerd.image.name", "docker.io/shop/web:1")
	if _, err := push(t, from, dir, "", false); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		platforms []string
		listed    string
	}{{nil, "linux/amd64 linux/arm64"}, {[]string{"linux/arm64"}, "linux/arm64"}} {
		i, err := image.Fetch(t.Context(), from.Host+"/shop/web:1", "", test.platforms)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := to.Push(t.Context(), i, true, nil); err != nil {
			t.Fatal(err)
		}
		all, err := to.List(t.Context())
		if err != nil || len(all) != 1 || strings.Join(all[0].Platforms, " ") != test.listed || (all[0].Digest == want.String()) != (test.platforms == nil) {
			t.Errorf("%q: %+v, %v", test.platforms, all, err)
		}
	}
	if _, err := image.Fetch(t.Context(), from.Host+"/shop/web:1", "", []string{"linux/riscv64"}); err == nil {
		t.Error("no image for the platform, and no error")
	}
	pinned := from.Host + "/shop/web@" + want.String()
	if i, err := image.Fetch(t.Context(), pinned, "web:2", nil); err != nil || i.Name != "web:2" {
		t.Errorf("by its digest: %q, %v", i.Name, err)
	}
	if _, err := image.Fetch(t.Context(), pinned, "web:2", []string{"linux/arm64"}); err == nil {
		t.Error("an image gets another digest than the one in its name")
	}
}

func TestOpenFaults(t *testing.T) {
	text := filepath.Join(t.TempDir(), "text.tar")
	if err := os.WriteFile(text, []byte("no archive"), 0o600); err != nil {
		t.Fatal(err)
	}
	nameless, _ := ociLayout(t, "org.opencontainers.image.ref.name", "latest")
	for file, want := range map[string]string{
		text: "is not a usable archive of images", t.TempDir(): "has no OCI layout", nameless: "--name shop/web:1", packed(t, t.TempDir()): "is not a usable archive of images",
	} {
		if _, _, err := image.Open(t.Context(), file, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", file, err, want)
		}
	}
	if _, _, err := image.Open(t.Context(), "missing.tar", ""); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
}
