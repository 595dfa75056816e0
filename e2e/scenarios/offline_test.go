// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"io"
	"log"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/muster-project/muster/internal/image"
	"github.com/muster-project/muster/internal/lab"
)

// TestImageArchives installs one machine with an archive in the format of Docker, and one with a part of an index.
func TestImageArchives(t *testing.T) {
	const byTag = "docker.io/shop/hello:1"
	docker := helloImage(t, "hello from Docker")
	saved, byDigest := savedIndex(t, helloImage(t, "hello from an index"))
	u := newUser(t, lab.Spec{Name: "e2e-images", Machines: lab.Standard(1, 0, 0, 2048)})
	key := "\nimages: [" + docker + ", " + saved + "]"
	u.edit(t, "\nhosts:", key+"\nhosts:")
	wantPinned := func(image, want string) {
		t.Helper()
		got := u.on(t, "cp-1", `/opt/muster/bin/ctr -n k8s.io images ls -q 'name=="`+image+`",labels."io.cri-containerd.pinned"==pinned'`)
		if got != want {
			t.Errorf("the pinned images with the name %s are %q, want %q", image, got, want)
		}
	}
	runs := func(pod, image, want string) {
		t.Helper()
		u.kubectl(t, "run", pod, "--image="+image, "--image-pull-policy=Never", "--restart=Never", `--overrides={"spec": {"nodeName": "cp-1"}}`)
		u.kubectl(t, "wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/"+pod, "--timeout=3m")
		if got := u.kubectl(t, "logs", pod); got != want {
			t.Errorf("%s prints %q, want %q", image, got, want)
		}
	}

	whole, err := os.ReadFile(docker)
	must(t, err)
	must(t, os.WriteFile(docker, whole[:len(whole)/2], 0o600))
	if r := u.run(t, "muster", "", "init"); r.code == 0 || !strings.Contains(strings.Join(strings.Fields(r.stderr), " "), "is not a usable archive") {
		t.Fatalf("init with half an archive: %s", r)
	}
	u.on(t, "cp-1", "test ! -e /opt/muster")
	must(t, os.WriteFile(docker, whole, 0o600))

	u.muster(t, "init")
	runs("by-tag", "shop/hello:1", "hello from Docker")
	runs("by-digest", byDigest, "hello from an index")
	wantPinned(byTag, byTag)
	wantPinned(byDigest, byDigest)
	u.applyNothing(t, "cp-1")

	u.on(t, "cp-1", "/opt/muster/bin/ctr -n k8s.io images rm --sync "+byTag)
	u.muster(t, "apply")
	wantPinned(byTag, byTag)
	runs("restored", "shop/hello:1", "hello from Docker")

	u.on(t, "cp-1", "/opt/muster/bin/ctr -n k8s.io images rm --sync "+byTag)
	u.edit(t, key, "")
	u.muster(t, "apply")
	wantPinned(byDigest, "")
}

// savedIndex saves one architecture of an index that also lists a 32-bit image, and returns the archive and the index's name.
func savedIndex(t *testing.T, docker string) (archive, byDigest string) {
	t.Helper()
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	img, err := tarball.ImageFromPath(docker, nil)
	must(t, err)
	on := func(arch string) v1.Descriptor {
		return v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}}
	}
	index := mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: empty.Image, Descriptor: on("386")}, mutate.IndexAddendum{Add: img, Descriptor: on(runtime.GOARCH)})
	tag, err := name.NewTag(server.Listener.Addr().String() + "/shop/index:1")
	must(t, err)
	must(t, remote.WriteIndex(tag, index))
	digest, err := index.Digest()
	must(t, err)
	f, err := os.Create(filepath.Join(t.TempDir(), "saved.tar"))
	must(t, err)
	must(t, image.Save(t.Context(), f, []string{tag.Name()}, []string{runtime.GOARCH}, func(string, []string) {}))
	must(t, f.Close())
	return f.Name(), tag.Digest(digest.String()).Name()
}
