// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/text/prose"
)

// ArchivedImagesPath is the file with the names of the images that a host has from the inventory's archives.
const ArchivedImagesPath = step.ImagesDir + "/from-archives"

// ImageArchive imports the images of one of the inventory's archives into containerd, and pins them.
type ImageArchive struct {
	File   string            // without its directory
	Arch   string            // of the host
	Images map[string]string // the digest of each name
	// Content is the name under which the operator serves an OCI layout with the images, and Size that of their content in bytes.
	Content string
	Size    int64
}

var _ = step.Declare[ImageArchive]("image-archive", step.Stays)

func (a ImageArchive) String() string {
	return fmt.Sprintf("images of %s (%s, %.12s)", a.File, prose.Bytes(a.Size), a.Content)
}

// Touches returns nil: a reset deletes containerd's directory with all images.
func (ImageArchive) Touches() []step.Touch { return nil }

// Blobs returns the OCI layout. It has no checksum of its own, as Images has the digests of all of its content.
func (a ImageArchive) Blobs() []step.Blob {
	return []step.Blob{{Size: a.Size, Compressed: a.Content, Transfer: a.Size}}
}

// Done reports whether containerd has each name with its digest: pinned, complete and unpacked.
func (a ImageArchive) Done(ctx context.Context, h *host.Host) (bool, error) {
	recorded, err := archivedImages(h)
	names := slices.Sorted(maps.Keys(a.Images))
	if err != nil || len(except(names, recorded)) > 0 {
		return false, err
	}
	argv := []string{step.Ctr, "-n", "k8s.io", "images", "check", "-q"}
	for _, name := range names { // containerd lists what matches any filter
		argv = append(argv, fmt.Sprintf("name==%q,target.digest==%q,labels.%q==pinned", name, a.Images[name], step.Pinned))
	}
	out, err := h.Exec.Run(ctx, nil, argv...)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("check the images of %s: %w", a.File, err)
	}
	return len(except(names, strings.Fields(string(out)))) == 0, nil
}

// Do records the names for ImagesUnpinned, and streams the images into containerd.
func (a ImageArchive) Do(ctx context.Context, h *host.Host) error {
	recorded, err := archivedImages(h)
	if err != nil {
		return err
	}
	if err := recordArchivedImages(h, slices.AppendSeq(recorded, maps.Keys(a.Images))); err != nil {
		return err
	}
	if err := step.ImportImages(ctx, h, slices.Collect(maps.Keys(a.Images)), func() error { return a.load(ctx, h) }); err != nil {
		// containerd stores each layer twice: compressed and unpacked.
		return fmt.Errorf("import the images of %s: %w", a.File, atomicfile.ExplainOther(err, h.Path(step.ContainerdDir), step.ContainerdDir, 2*a.Size))
	}
	return nil
}

func (a ImageArchive) load(ctx context.Context, h *host.Host) error {
	compressed, err := h.Upstream.Blob(ctx, a.Content)
	if err != nil {
		return err
	}
	defer compressed.Close()
	layout, err := zstd.NewReader(compressed, zstd.WithDecoderConcurrency(1)) // not closed, as in withBlob
	if err != nil {
		return err
	}
	// Without --platform, containerd also needs the 32-bit images that an index lists (client/import.go).
	in := &transfer{r: layout}
	_, err = h.Exec.Run(ctx, in, step.Ctr, "-n", "k8s.io", "images", "import", "--local", "--digests=false", "--platform", "linux/"+a.Arch, "--label", step.Pinned+"=pinned", "-")
	if cause := in.failure.Load(); err != nil && cause != nil {
		return *cause
	}
	return err
}

// transfer keeps the error of a reader, as a program only sees that its input ends.
type transfer struct {
	r       io.Reader
	failure atomic.Pointer[error]
}

func (t *transfer) Read(p []byte) (int, error) {
	n, err := t.r.Read(p)
	if err != nil && err != io.EOF {
		t.failure.Store(new(err))
	}
	return n, err
}

// ImagesUnpinned lets the kubelet delete the images of archives that the inventory no longer has. It deletes none
// itself, as pods may still use them.
type ImagesUnpinned struct {
	Keep []string `json:",omitempty"` // names
}

var _ = step.Declare[ImagesUnpinned]("images-unpinned", step.Stays)

func (ImagesUnpinned) String() string { return "unpin images that are no longer in an archive" }

// Touches returns nil: a reset deletes the directories of muster and containerd.
func (ImagesUnpinned) Touches() []step.Touch { return nil }

// Done reports whether ImageArchive has recorded no other names than Keep.
func (u ImagesUnpinned) Done(_ context.Context, h *host.Host) (bool, error) {
	recorded, err := archivedImages(h)
	return err == nil && len(except(recorded, u.Keep)) == 0, err
}

// Do removes the label from the other images, unless they are the bundle's too.
func (u ImagesUnpinned) Do(ctx context.Context, h *host.Host) error {
	recorded, err := archivedImages(h)
	if err != nil {
		return err
	}
	former := except(recorded, u.Keep)
	for _, name := range former {
		if step.MayExist(h, step.Image{Ref: name}.Stamp()) {
			continue
		}
		// An empty value removes a label (core/metadata/boltutil). The image may have been deleted.
		_, err := h.Exec.Run(ctx, nil, step.Ctr, "-n", "k8s.io", "images", "label", name, step.Pinned+"=")
		if err != nil && !strings.HasSuffix(err.Error(), ": not found") {
			return fmt.Errorf("unpin %s: %w", name, err)
		}
	}
	return recordArchivedImages(h, except(recorded, former))
}

func archivedImages(h *host.Host) ([]string, error) {
	text, err := os.ReadFile(h.Path(ArchivedImagesPath))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return strings.Fields(string(text)), err
}

func recordArchivedImages(h *host.Host, names []string) error {
	if len(names) == 0 {
		return os.RemoveAll(h.Path(ArchivedImagesPath))
	}
	slices.Sort(names)
	return h.WriteFile(ArchivedImagesPath, 0o644, "", strings.NewReader(strings.Join(slices.Compact(names), "\n")+"\n"))
}

// except returns the names that are not among the others.
func except(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}
