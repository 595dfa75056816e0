// SPDX-License-Identifier: Apache-2.0

package imagearchive_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/image/imagearchive"
	"github.com/muster-project/muster/internal/image/imagearchive/archivetest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fileWith(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "images.tar")
	must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func selected(t *testing.T, path string) imagearchive.Selection {
	t.Helper()
	a, err := imagearchive.Read(t.Context(), path)
	must(t, err)
	s, err := a.Select("amd64")
	must(t, err)
	return s
}

func sum(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

func gzipped(t *testing.T, text string) string {
	var out strings.Builder
	w := gzip.NewWriter(&out)
	_, err := io.WriteString(w, text)
	must(t, errors.Join(err, w.Close()))
	return out.String()
}

// tarOf takes pairs of a name and a content. A content that begins with -> is the target of a link.
func tarOf(t *testing.T, files ...string) string {
	var out strings.Builder
	w := tar.NewWriter(&out)
	for file := range slices.Chunk(files, 2) {
		if target, is := strings.CutPrefix(file[1], "->"); is {
			must(t, w.WriteHeader(&tar.Header{Name: file[0], Typeflag: tar.TypeSymlink, Linkname: target}))
			continue
		}
		must(t, w.WriteHeader(&tar.Header{Name: file[0], Size: int64(len(file[1]))}))
		_, err := io.WriteString(w, file[1])
		must(t, err)
	}
	must(t, w.Close())
	return out.String()
}

// dockerSave has a plain layer, a link to it, and a compressed layer.
func dockerSave(t *testing.T) string {
	config := fmt.Sprintf(`{"os":"linux","architecture":"amd64","rootfs":{"diff_ids":["sha256:%s","sha256:%[1]s","sha256:%s"]}}`, sum("first"), sum("second"))
	return tarOf(t, "a/layer.tar", "first", "b/layer.tar", "->../a/layer.tar", "c.tar.gz", gzipped(t, "second"), sum(config)+".json", config,
		"manifest.json", `[{"Config":"`+sum(config)+`.json","RepoTags":["nginx:1"],"Layers":["a/layer.tar","b/layer.tar","c.tar.gz"]}]`)
}

func TestNormalize(t *testing.T) {
	for name, want := range map[string]string{
		"nginx": "docker.io/library/nginx:latest", "shop/web:1": "docker.io/shop/web:1", "index.docker.io/nginx:1": "docker.io/library/nginx:1",
		"localhost/web": "localhost/web:latest", "example.org:5000/web": "example.org:5000/web:latest",
		"example.org:5000/a/b:1@sha256:0": "example.org:5000/a/b@sha256:0", "nginx@sha256:0": "docker.io/library/nginx@sha256:0",
	} {
		if got := imagearchive.Normalize(name); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestFormats(t *testing.T) {
	layout := archivetest.Layout(t, "amd64", "web", "nginx:1")
	for name, test := range map[string]struct {
		archive string
		names   int
	}{
		"layout": {layout, 2}, "layout with gzip": {gzipped(t, layout), 2},
		"docker": {dockerSave(t), 1}, "docker with gzip": {gzipped(t, dockerSave(t)), 1},
	} {
		s := selected(t, fileWith(t, test.archive))
		digest := s.Images["docker.io/library/nginx:1"]
		if digest == "" || len(s.Images) != test.names || test.names == 2 && s.Images["docker.io/library/nginx@"+digest] != digest {
			t.Errorf("%s has %v", name, s.Images)
		}
		sent, err := io.ReadAll(s.Open())
		must(t, err)
		if again := selected(t, fileWith(t, string(sent))); again.Images["docker.io/library/nginx:1"] != digest || again.Size != s.Size {
			t.Errorf("%s: a node receives %v with %d bytes, want %d", name, again.Images, again.Size, s.Size)
		}
	}
}

func TestDamageIsRefused(t *testing.T) {
	layout := archivetest.Layout(t, "amd64", "web", "nginx:1")
	docker := dockerSave(t)
	compressed := gzipped(t, layout)
	for name, test := range map[string]struct{ archive, want string }{
		"empty":             {"", "neither an OCI layout"},
		"text":              {strings.Repeat("text ", 200), "read it as tar"},
		"changed layer":     {strings.Replace(layout, "layer of", "LAYER OF", 1), "does not match its checksum"},
		"missing layer":     {layout[:1024] + layout[2048:], "is missing"},
		"cut in a file":     {layout[:1540], "it is truncated (unexpected EOF)"},
		"cut after a file":  {layout[:2048], "neither an OCI layout"},
		"checksum of gzip":  {compressed[:len(compressed)-8] + "12345678", "invalid checksum"},
		"no name":           {archivetest.Layout(t, "amd64", "web", "latest"), "has no name"},
		"invalid name":      {archivetest.Layout(t, "amd64", "web", "shop/a b:1"), "is not the name of an image"},
		"no image":          {archivetest.Layout(t, "amd64", "web"), "has no image"},
		"layer of Docker":   {strings.Replace(docker, "first", "FIRST", 1), "a/layer.tar is missing, or does not match"},
		"config of Docker":  {strings.Replace(docker, "amd64", "arm64", 1), ".json does not match"},
		"no tag of Docker":  {strings.Replace(docker, `["nginx:1"]`, `[         ]`, 1), "has no name"},
		"layers of Docker":  {strings.Replace(docker, `,"c.tar.gz"`, `           `, 1), "lists 2 layers"},
		"index is not JSON": {tarOf(t, "oci-layout", "{}", "index.json", "text"), "index.json is missing, or is not JSON"},
	} {
		if _, err := imagearchive.Read(t.Context(), fileWith(t, test.archive)); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v, want %q", name, err, test.want)
		}
	}
}

func TestFileIsCheckedOnceAndChangesAreNoticed(t *testing.T) {
	layout := archivetest.Layout(t, "amd64", "web", "nginx:1")
	path := fileWith(t, layout)
	before := selected(t, path)
	info, err := os.Stat(path)
	must(t, err)
	must(t, os.WriteFile(path, []byte(strings.Replace(layout, "layer of", "LAYER OF", 1)), 0o600))
	must(t, os.Chtimes(path, info.ModTime(), info.ModTime()))
	after := selected(t, path) // which would fail if it read the file
	sent, err := io.ReadAll(after.Open())
	if !maps.Equal(before.Images, after.Images) || !strings.Contains(fmt.Sprint(err), "may have changed") || bytes.Contains(sent, []byte("index.json")) {
		t.Errorf("the changed file is sent as %v: %v", after.Images, err)
	}
	must(t, os.Chtimes(path, info.ModTime(), info.ModTime().Add(time.Second)))
	if _, err := imagearchive.Read(t.Context(), path); err == nil {
		t.Error("a newer file is not read again")
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// holes leaves zeros out of a file.
type holes struct{ file *os.File }

func (h holes) Write(p []byte) (int, error) {
	if bytes.Count(p, []byte{0}) < len(p) || len(p) <= 1024 {
		return h.file.Write(p)
	}
	_, err := h.file.Seek(int64(len(p)), io.SeekCurrent)
	return len(p), err
}

func TestLayersAreStreamed(t *testing.T) {
	const size = 128 << 20
	digest := sha256.New()
	_, err := io.CopyN(digest, zeros{}, size)
	must(t, err)
	f, err := os.Create(filepath.Join(t.TempDir(), "large.tar"))
	must(t, err)
	w := imagearchive.NewWriter(holes{f})
	add := func(text string) imagearchive.Descriptor {
		d := imagearchive.Descriptor{Digest: "sha256:" + sum(text), Size: int64(len(text))}
		must(t, w.Add(d.Digest, d.Size, strings.NewReader(text)))
		return d
	}
	layer := imagearchive.Descriptor{Digest: fmt.Sprintf("sha256:%x", digest.Sum(nil)), Size: size}
	must(t, w.Add(layer.Digest, size, io.LimitReader(zeros{}, size)))
	manifest, err := json.Marshal(imagearchive.Document{Config: add(`{"os":"linux","architecture":"amd64"}`), Layers: []imagearchive.Descriptor{layer}})
	must(t, err)
	w.Name("large:1", add(string(manifest)))
	must(t, errors.Join(w.Close(), f.Close()))

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	sent, err := io.Copy(io.Discard, selected(t, f.Name()).Open())
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || sent < size || allocated > 4<<20 {
		t.Errorf("%d bytes were allocated to send %d: %v", allocated, sent, err)
	}
}
