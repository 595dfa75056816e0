// SPDX-License-Identifier: Apache-2.0

package sbom_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/CycloneDX/cyclonedx-go"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundletest"
	"github.com/muster-project/muster/internal/bundle/sbom"
)

// program builds one of muster's programs, a small one.
func program(t *testing.T) (path string, content []byte) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "muster-linux-amd64")
	cmd := exec.CommandContext(t.Context(), "go", "build", "-o", path, "github.com/muster-project/muster/cmd/containerd-shim-muster-v2")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", cmd, err, out)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return path, content
}

// image returns an image with a program, as the bundle has them.
func image(t *testing.T, program []byte) string {
	t.Helper()
	var layer, out bytes.Buffer
	w := tar.NewWriter(&layer)
	err := w.WriteHeader(&tar.Header{Name: "program", Typeflag: tar.TypeReg, Mode: 0o755, Size: int64(len(program))})
	_, writeErr := w.Write(program)
	if err := errors.Join(err, writeErr, w.Close()); err != nil {
		t.Fatal(err)
	}
	img, err := mutate.AppendLayers(empty.Image, static.NewLayer(layer.Bytes(), types.DockerUncompressedLayer))
	if err != nil {
		t.Fatal(err)
	}
	if err := tarball.Write(name.MustParseReference("muster.local/image:1"), img, &out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestWrite(t *testing.T) {
	path, content := program(t)
	dir := t.TempDir()
	err := bundle.Write(dir, []bundle.Artifact{
		{Name: "shim", Version: "2", Kind: bundle.Binary, Group: bundle.Core, License: "Apache-2.0 AND MIT", Module: "example.org/shim",
			Files: []bundle.File{bundletest.Put(t, dir, "shim", string(content), 0o755)}},
		{Name: "image", Version: "1", Kind: bundle.Image, Group: bundle.Core, License: "MIT", Ref: "muster.local/image:1",
			Files: []bundle.File{bundletest.Put(t, dir, "image.tar", image(t, content), 0o644)}},
		{Name: "script", Version: "1", Kind: bundle.Binary, Group: bundle.Core, License: "MIT",
			Files: []bundle.File{bundletest.Put(t, dir, "script", "#!/bin/sh\n", 0o755)}},
	})
	if err != nil {
		t.Fatal(err)
	}
	b, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	var out, again bytes.Buffer
	if err := errors.Join(sbom.Write(&out, "0.1.0", b, []string{path}), sbom.Write(&again, "0.1.0", b, []string{path})); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(out.Bytes(), again.Bytes()) {
		t.Error("the same content gives different bytes")
	}
	var bom cyclonedx.BOM
	if err := cyclonedx.NewBOMDecoder(&out, cyclonedx.BOMFileFormatJSON).Decode(&bom); err != nil {
		t.Fatal(err)
	}
	parts := map[string][]string{}
	for _, d := range *bom.Dependencies {
		if d.Dependencies != nil {
			parts[d.Ref] = *d.Dependencies
		}
	}
	if want := []string{"artifact:image", "artifact:script", "artifact:shim", "program:muster-linux-amd64"}; !slices.Equal(parts["muster"], want) {
		t.Errorf("the release consists of %v, want %v", parts["muster"], want)
	}
	for _, ref := range []string{"artifact:image", "artifact:shim", "program:muster-linux-amd64"} {
		for _, module := range []string{"pkg:golang/stdlib@1.", "pkg:golang/golang.org/x/sys@v0."} {
			if !slices.ContainsFunc(parts[ref], func(url string) bool { return strings.HasPrefix(url, module) }) {
				t.Errorf("%s has no %s: %v", ref, module, parts[ref])
			}
		}
	}
	if len(parts["artifact:script"]) != 0 {
		t.Errorf("a script has modules: %v", parts["artifact:script"])
	}
	i := slices.IndexFunc(*bom.Components, func(c cyclonedx.Component) bool { return c.BOMRef == "artifact:shim" })
	if shim := (*bom.Components)[i]; (*shim.Licenses)[0].Expression != "Apache-2.0 AND MIT" || len(*shim.Components) != 1 || shim.Version != "2" {
		t.Errorf("shim: %+v", shim)
	}
}
