// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/muster-project/muster/internal/image/imagearchive"
	"github.com/muster-project/muster/internal/image/imagearchive/archivetest"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/steptest"
)

const shopWeb, shopDB = "example.org/shop/web:1", "example.org/shop/db:1"

func containerdOf(w *steptest.World) archivetest.Ctr {
	return archivetest.Ctr(w.Host.Path("/run/images"))
}

// imageArchive returns the step for an archive with shopWeb and shopDB.
func imageArchive(w *steptest.World) hoststep.ImageArchive {
	w.Write("/opt/muster/bin/ctr", 0o755, "ELF")
	w.Exec.Programs["/opt/muster/bin/ctr"] = func(_ context.Context, stdin io.Reader, argv []string) (string, error) {
		return containerdOf(w).Run(stdin, argv)
	}
	layout := archivetest.Layout(w.T, "amd64", "shop", shopWeb, shopDB)
	file := filepath.Join(w.T.TempDir(), "shop.tar")
	if err := os.WriteFile(file, []byte(layout), 0o600); err != nil {
		w.T.Fatal(err)
	}
	a, err := imagearchive.Read(context.Background(), file)
	if err != nil {
		w.T.Fatal(err)
	}
	s, err := a.Select("amd64")
	if err != nil {
		w.T.Fatal(err)
	}
	images := map[string]string{shopWeb: s.Images[shopWeb], shopDB: s.Images[shopDB]}
	return hoststep.ImageArchive{File: "shop.tar", Arch: "amd64", Images: images, Content: w.Upstream.AddBlob(layout).Compressed, Size: s.Size}
}

func imageArchiveSamples() []sample {
	type world = *steptest.World
	const web = "/run/images/example.org%2Fshop%2Fweb:1"
	return []sample{
		{
			kind: "image-archive",
			make: func(w world) step.Step { return imageArchive(w) },
			corrupt: map[string]func(world){
				"deleted":      func(w world) { w.Remove(web) },
				"not pinned":   func(w world) { w.Write(web, 0o644, w.Read(web)[:len("sha256:")+64]) },
				"other digest": func(w world) { w.Write(web, 0o644, "sha256:0 io.cri-containerd.pinned=pinned") },
				"not recorded": func(w world) { w.Remove(hoststep.ArchivedImagesPath) },
			},
			silence: func(w world) { w.Exec.Fail = errSilent },
		},
		{
			kind: "images-unpinned",
			make: func(w world) step.Step {
				if err := imageArchive(w).Do(context.Background(), w.Host); err != nil {
					w.T.Fatal(err)
				}
				return hoststep.ImagesUnpinned{Keep: []string{shopWeb}}
			},
			corrupt: map[string]func(world){
				"a deleted image is recorded": func(w world) { w.Write(hoststep.ArchivedImagesPath, 0o644, "example.org/old:1\n") },
			},
			silence: func(w world) {
				w.Remove(hoststep.ArchivedImagesPath)
				w.Write(hoststep.ArchivedImagesPath+"/file", 0o644, "")
			},
		},
	}
}

func TestImagesOfTheBundleStayPinned(t *testing.T) {
	w := steptest.New(t)
	execute(w, imageArchive(w))
	w.Write("/var/lib/muster/images/example.org_shop_db_1", 0o644, "0123")
	execute(w, hoststep.ImagesUnpinned{})
	if c := containerdOf(w); c.Pinned(shopWeb) || !c.Pinned(shopDB) || w.Exists(hoststep.ArchivedImagesPath) {
		t.Errorf("the host has\n%s", w.Tree())
	}
}

func TestImagesOfAnInterruptedTransferAreNotImported(t *testing.T) {
	w := steptest.New(t)
	s := imageArchive(w)
	w.Upstream.CutBlob = 100
	if err := s.Do(t.Context(), w.Host); !errors.Is(err, steptest.ErrCut) {
		t.Errorf("got %v, want the error of the transfer", err)
	}
	done(t, w, s, false)
}
