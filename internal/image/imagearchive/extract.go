// SPDX-License-Identifier: Apache-2.0

package imagearchive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// Extract writes the images of an archive, or of a directory with an OCI layout, to an empty directory as an OCI layout.
// They need no names. An index loses the platforms that were not saved: with containerd's store, `docker save` writes
// the whole index of the registry.
func Extract(ctx context.Context, file, dir string) error {
	if info, err := os.Stat(file); err != nil {
		return err
	} else if _, err := os.Stat(filepath.Join(file, layoutFile)); err != nil && info.IsDir() {
		return fmt.Errorf("%s has no OCI layout: %w", file, err)
	}
	a := newArchive(file)
	a.extractTo = dir
	if err := os.MkdirAll(filepath.Join(dir, blobsDir), 0o700); err != nil {
		return err
	}
	all, err := a.read(ctx)
	if failed, is := errors.AsType[*fs.PathError](err); is && strings.HasPrefix(failed.Path, dir) {
		return atomicfile.Explain(err, failed.Path, dir, 0)
	} else if err != nil {
		return a.unusable(ctx, err)
	}
	index := Document{SchemaVersion: 2}
	for _, i := range all {
		d, err := a.withoutUnsaved(i.target)
		if err != nil {
			return a.unusable(ctx, err)
		}
		d.Annotations = map[string]string{containerdName: i.name}
		index.Manifests = append(index.Manifests, d)
		if err := os.WriteFile(a.extracted(digestOf(a.documents[d.Digest])), a.documents[d.Digest], 0o600); err != nil { // it may be generated
			return err
		}
	}
	text, err := json.Marshal(index)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, indexFile), text, 0o600)
}

// extracted returns the path of content. The digest has to be a computed one.
func (a *Archive) extracted(digest string) string {
	return filepath.Join(a.extractTo, blobsDir, strings.TrimPrefix(digest, "sha256:"))
}

// keep calls scan with the content of a file, which it also stores for Extract.
func (a *Archive) keep(content io.Reader, scan func(io.Reader) (digest string, err error)) error {
	if a.extractTo == "" {
		_, err := scan(content)
		return err
	}
	f, err := os.CreateTemp(a.extractTo, "")
	if err != nil {
		return err
	}
	digest, err := scan(io.TeeReader(content, f))
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return atomicfile.Rename(f.Name(), a.extracted(digest))
}

// withoutUnsaved returns an image or an index that is complete as it is, with its digest.
func (a *Archive) withoutUnsaved(d Descriptor) (Descriptor, error) {
	doc, err := decode[Document](a, d.Digest, "the manifest "+d.Digest)
	if err != nil || !slices.ContainsFunc(doc.Manifests, a.isUnsaved) {
		return d, err
	}
	if doc.Manifests = slices.DeleteFunc(doc.Manifests, a.isUnsaved); len(doc.Manifests) == 0 {
		return d, fmt.Errorf("no platform of %s was saved", d.Digest)
	}
	return a.generate(d.MediaType, doc)
}

// isUnsaved does not report an image that lacks only some of its layers, which is damaged.
func (a *Archive) isUnsaved(d Descriptor) bool {
	has := func(part Descriptor) bool {
		_, found := a.sizes[part.Digest]
		return found
	}
	doc, err := decode[Document](a, d.Digest, "")
	return err != nil || doc.Config.Digest != "" && !has(doc.Config) || len(doc.Layers) > 0 && !slices.ContainsFunc(doc.Layers, has)
}
