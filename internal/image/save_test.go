// SPDX-License-Identifier: Apache-2.0

package image_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/muster-project/muster/internal/image"
	"github.com/muster-project/muster/internal/image/imagearchive"
)

const layerSize = 100_000

func imageFor(t *testing.T, arch string) v1.Image {
	t.Helper()
	base, errBase := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: arch})
	layer, errLayer := random.Layer(layerSize, "application/vnd.docker.image.rootfs.diff.tar.gzip")
	if err := errors.Join(errBase, errLayer); err != nil {
		t.Fatal(err)
	}
	image, err := mutate.AppendLayers(base, layer)
	if err != nil {
		t.Fatal(err)
	}
	return image
}

func TestSave(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	r, _ := cluster(t)
	var index v1.ImageIndex = empty.Index
	for _, arch := range []string{"386", "amd64", "arm64"} {
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: imageFor(t, arch), Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}}})
	}
	digest, err := index.Digest()
	must(err)
	web, err := name.NewTag(r.Host + "/web:1")
	must(err)
	db := web.Repo("db").Tag("1")
	must(errors.Join(remote.WriteIndex(web, index), remote.Write(db, imageFor(t, "amd64"))))
	byDigest := r.Host + "/web@" + digest.String()

	f, err := os.Create(filepath.Join(t.TempDir(), "images.tar"))
	must(err)
	var saved []string
	must(image.Save(t.Context(), f, []string{web.Name(), web.Name() + "@" + digest.String(), db.Name()}, []string{"amd64", "arm64"}, func(_ string, has []string) {
		saved = append(saved, strings.Join(has, "+"))
	}))
	info, err := f.Stat()
	must(errors.Join(err, f.Close()))
	if !slices.Equal(saved, []string{"amd64+arm64", "amd64+arm64", "amd64"}) || info.Size()/layerSize != 3 {
		t.Errorf("saved %v in %d bytes", saved, info.Size())
	}
	a, err := imagearchive.Read(t.Context(), f.Name())
	must(err)
	for arch, layers := range map[string]int64{"amd64": 2, "arm64": 1} {
		s, err := a.Select(arch)
		must(err)
		sent, err := io.Copy(io.Discard, s.Open())
		if err != nil || s.Images[web.Name()] != digest.String() || s.Images[byDigest] != digest.String() || sent/layerSize != layers {
			t.Errorf("%s gets %v in %d bytes: %v", arch, s.Images, sent, err)
		}
	}
	if got := a.Lacks("arm64"); !slices.Equal(got, []string{db.Name()}) {
		t.Errorf("arm64 lacks %v", got)
	}

	for name, want := range map[string]string{db.Name(): "does not have it for Linux on arm64", r.Host + "/web:2": "MANIFEST_UNKNOWN"} {
		if err := image.Save(t.Context(), io.Discard, []string{name}, []string{"arm64"}, nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}

	// Another program's archive, in the format of Docker.
	docker := filepath.Join(t.TempDir(), "docker.tar")
	must(tarball.WriteToFile(docker, db, imageFor(t, "amd64")))
	a, err = imagearchive.Read(t.Context(), docker)
	must(err)
	if s, err := a.Select("amd64"); err != nil || s.Images[db.Name()] == "" {
		t.Errorf("the archive of Docker has %v: %v", s.Images, err)
	}
}
