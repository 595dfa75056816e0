// SPDX-License-Identifier: Apache-2.0

// Package archivetest builds archives of images for tests, and imitates the commands of ctr that import them.
package archivetest

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/image/imagearchive"
)

// Layout returns a tar file with an OCI layout, in which each name is an image for one architecture. Its only
// layer has the text "layer of " and the content.
func Layout(t testing.TB, arch, content string, names ...string) string {
	t.Helper()
	var out strings.Builder
	w := imagearchive.NewWriter(&out)
	add := func(text string) imagearchive.Descriptor {
		d := imagearchive.Descriptor{Digest: fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text))), Size: int64(len(text))}
		if err := w.Add(d.Digest, d.Size, strings.NewReader(text)); err != nil {
			t.Fatal(err)
		}
		return d
	}
	manifest, err := json.Marshal(imagearchive.Document{
		SchemaVersion: 2, Config: add(`{"os": "linux", "architecture": "` + arch + `"}`), Layers: []imagearchive.Descriptor{add("layer of " + content)},
	})
	for _, name := range names {
		w.Name(name, add(string(manifest)))
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// Ctr imitates `ctr images`. Each image is a file in this directory, with its digest and its label.
type Ctr string

// Path returns the file of an image.
func (c Ctr) Path(name string) string { return filepath.Join(string(c), url.PathEscape(name)) }

const pinned = "io.cri-containerd.pinned="

// Pinned reports whether an image exists, and is pinned.
func (c Ctr) Pinned(name string) bool {
	text, _ := os.ReadFile(c.Path(name)) // a missing image is not pinned
	return strings.HasSuffix(string(text), pinned+"pinned")
}

var filter = regexp.MustCompile(`^name=="(.*)",target.digest=="(.*)",labels."io.cri-containerd.pinned"==pinned$`)

// Run executes the command check, label or import.
func (c Ctr) Run(stdin io.Reader, argv []string) (string, error) {
	switch argv[4] {
	case "check":
		var out strings.Builder
		for _, arg := range argv[6:] {
			m := filter.FindStringSubmatch(arg)
			if text, _ := os.ReadFile(c.Path(m[1])); string(text) == m[2]+" "+pinned+"pinned" {
				fmt.Fprintln(&out, m[1])
			}
		}
		return out.String(), nil
	case "label":
		text, err := os.ReadFile(c.Path(argv[5]))
		if err != nil {
			return "", fmt.Errorf("ctr: image %q: not found", argv[5])
		}
		digest, _, _ := strings.Cut(string(text), " ")
		return "", os.WriteFile(c.Path(argv[5]), []byte(digest+" "+argv[6]), 0o644)
	}
	return "", c.load(stdin, argv[slices.Index(argv, "--label")+1])
}

func (c Ctr) load(layout io.Reader, label string) error {
	in := tar.NewReader(layout)
	for {
		h, err := in.Next()
		if err != nil {
			return errors.New("ctr: unrecognized image format")
		}
		if h.Name == "index.json" {
			break
		}
	}
	var index imagearchive.Document
	err := errors.Join(json.NewDecoder(in).Decode(&index), os.MkdirAll(string(c), 0o755))
	for _, d := range index.Manifests {
		err = errors.Join(err, os.WriteFile(c.Path(d.Annotations["io.containerd.image.name"]), []byte(d.Digest+" "+label), 0o644))
	}
	return err
}
