// SPDX-License-Identifier: Apache-2.0

package build

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/bundle/download"
	"github.com/muster-project/muster/internal/text/textfile"
)

// fetch downloads release files instead of building. A file is only used when it
// has the checksum that its project publishes.
type fetch struct {
	origin    download.Origin
	files     []releaseFile
	checksums []byte // of all files, by their paths; nil: each has a file of its own beside it
	// immutable is set if the paths identify the files, as published addresses do. The cache then works offline.
	immutable bool
}

// releasedPrefix begins the origin of an artifact that was downloaded.
const releasedPrefix = "release of "

// newFetch returns a fetch without files. checksums is a file with the SHA256 of each release
// file, in case their server is not trusted.
func newFetch(o download.Origin, checksums string) (fetch, error) {
	if checksums == "" && o.Insecure() {
		return fetch{}, fmt.Errorf("release files: over http, anyone between this computer and %s can alter them: use https, or name a file with their SHA256 with --checksums", o.Name(""))
	}
	if checksums == "" {
		return fetch{origin: o}, nil
	}
	text, err := textfile.ReadFile(checksums)
	if err != nil {
		return fetch{}, fmt.Errorf("checksums of the release files: %w", err)
	}
	return fetch{origin: o, checksums: []byte(text)}, nil
}

func (f fetch) of(files []releaseFile) fetch {
	f.files = files
	return f
}

// replace returns the recipe with f in place of its makers.
func (f fetch) replace(r recipe) recipe {
	r.makers, r.downloaded = []maker{f}, true
	r.module = releasedPrefix + r.module
	r.license = cmp.Or(r.release.license, r.license)
	r.diskMiB = min(r.diskMiB, 250*int64(len(f.files)))
	return r
}

func (f fetch) tools() []tool              { return nil }
func (f fetch) toolchain(*workshop) string { return "" }

// checksum returns the SHA256 of a file: the user's, the recorded one, or that which its
// project gives it.
func (f fetch) checksum(ctx context.Context, file releaseFile) (string, error) {
	if f.checksums != nil {
		sum, err := download.Checksum(f.checksums, file.path)
		if err != nil {
			return "", fmt.Errorf("--checksums: %w; it needs the line that sha256sum prints for this file", err)
		}
		return sum, nil
	}
	if sum := recordedSum(file.path); sum != "" {
		return sum, nil
	}
	raw, err := f.origin.Read(ctx, file.checksum)
	if err != nil {
		return "", fmt.Errorf("%w: without a checksum %s is not used", err, file.path)
	}
	sum, err := download.Checksum(raw, file.path)
	if err != nil {
		return "", fmt.Errorf("%s: %w", f.origin.Name(file.checksum), err)
	}
	return sum, nil
}

// inputs returns the checksums, which identify the files.
func (f fetch) inputs(ctx context.Context, _ *workshop) (string, error) {
	if f.immutable {
		return fmt.Sprintf("%q", f.files), nil
	}
	var all []string
	for _, file := range f.files {
		sum, err := f.checksum(ctx, file)
		if err != nil {
			return "", err
		}
		all = append(all, fmt.Sprintf("%s %s %q %s", file.path, sum, file.members, file.program))
	}
	return strings.Join(all, "\n"), nil
}

func (f fetch) make(ctx context.Context, w *workshop, dir string) error {
	for _, file := range f.files {
		if err := f.makeFile(ctx, w, dir, file); err != nil {
			return err
		}
	}
	return nil
}

func (f fetch) makeFile(ctx context.Context, w *workshop, dir string, file releaseFile) error {
	sum, err := f.checksum(ctx, file)
	if err != nil {
		return err
	}
	unlock, err := cache{w.cache}.lock(ctx, "download-"+sum, func() {})
	if err != nil {
		return err
	}
	defer unlock()
	got, err := f.download(ctx, w, file, sum)
	if err != nil {
		return err
	}
	if file.members == nil {
		err = copyFile(got, filepath.Join(dir, file.program))
	} else {
		err = extract(got, dir, file.members)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", f.origin.Name(file.path), err)
	}
	return nil
}

// downloads is the directory of downloaded files, named by their SHA256. Complete
// files stay until the build is finished, and partial ones (.part) until a later
// build completes them.
func downloads(cacheDir string) string { return filepath.Join(cacheDir, "downloads") }

// download returns the path of a complete file. It continues an earlier,
// interrupted download.
func (f fetch) download(ctx context.Context, w *workshop, file releaseFile, sum string) (string, error) {
	whole := filepath.Join(downloads(w.cache), sum)
	if got, err := hashOf(ctx, whole); err == nil && got == sum {
		return whole, nil
	}
	return whole, f.origin.Save(ctx, file.path, sum, whole)
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	return writeFrom(in, to)
}

func writeFrom(r io.Reader, to string) error {
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, r)
	return errors.Join(err, out.Close())
}

// extract unpacks members of a .tar.gz. Their paths come from members, not from
// the archive.
func extract(archive, dir string, members map[string]string) error {
	in, err := os.Open(archive)
	if err != nil {
		return err
	}
	defer in.Close()
	z, err := gzip.NewReader(in)
	if err != nil {
		return fmt.Errorf("decompress: %w", err)
	}
	wanted := maps.Clone(members)
	for t := tar.NewReader(z); ; {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return fmt.Errorf("read the archive: %w", err)
		}
		member := path.Clean(h.Name)
		program, ok := wanted[member]
		if !ok || !h.FileInfo().Mode().IsRegular() {
			continue
		}
		if err := writeFrom(t, filepath.Join(dir, program)); err != nil {
			return fmt.Errorf("extract %s: %w", member, err)
		}
		delete(wanted, member)
	}
	if len(wanted) > 0 {
		return fmt.Errorf("the archive lacks %s", strings.Join(slices.Sorted(maps.Keys(wanted)), ", "))
	}
	return nil
}

// keepPart is how long a partial download is kept.
const keepPart = 7 * 24 * time.Hour

func old(e fs.DirEntry) bool {
	info, err := e.Info()
	return err == nil && time.Since(info.ModTime()) > keepPart
}

// removeDownloads removes complete files, whose artifacts are in the cache now.
// Partial ones stay, to be continued.
func removeDownloads(ctx context.Context, w *workshop) error {
	entries, err := os.ReadDir(downloads(w.cache))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("remove downloads: %w", err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), download.PartSuffix) && !old(e) {
			continue
		}
		unlock, err := cache{w.cache}.lock(ctx, "download-"+e.Name(), func() {})
		if err != nil {
			return err
		}
		err = os.Remove(filepath.Join(downloads(w.cache), e.Name()))
		unlock()
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove downloads: %w", err)
		}
	}
	return nil
}
