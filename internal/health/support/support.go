// SPDX-License-Identifier: Apache-2.0

// Package support writes one file with what others need to help with a cluster. It masks secrets
// before it keeps anything.
package support

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/text/mask"
)

// Archive is the content of the file. Its methods may be called at the same time.
type Archive struct {
	mu      sync.Mutex
	files   []File
	missing []string
}

// File is a file of the archive.
type File struct {
	Name    string // with its directories
	About   string // the same for all hosts
	Content string // without secrets
}

// Add adds a file without its secrets. If err is not nil, the archive names it as missing, and as
// incomplete if there is some content.
func (a *Archive) Add(name, about string, content []byte, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case err != nil && len(content) > 0:
		a.missing = append(a.missing, fmt.Sprintf("%s is incomplete: %s", name, mask.Text(err.Error())))
	case err != nil:
		a.missing = append(a.missing, fmt.Sprintf("%s: %s", name, mask.Text(err.Error())))
		return
	}
	text := ""
	switch path.Ext(name) {
	case ".json":
		if masked, err := mask.JSON(content); err == nil {
			text = string(masked)
		}
	case ".txt": // some are logs, with a time before each line
		text = strings.Join(mask.Log(strings.Split(string(content), "\n")), "\n")
	}
	a.files = append(a.files, File{name, about, cmp.Or(text, mask.Text(string(content)))})
}

// Lacks names something that the archive does not have, with the reason.
func (a *Archive) Lacks(what string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.missing = append(a.missing, mask.Text(what))
}

// Files returns the files by name.
func (a *Archive) Files() []File {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.SortedFunc(slices.Values(a.files), func(x, y File) int { return strings.Compare(x.Name, y.Name) })
}

// Missing returns what could not be read, with the reasons.
func (a *Archive) Missing() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Sorted(slices.Values(a.missing))
}

// Write writes the archive as a compressed tar file in which everything is in one directory.
func (a *Archive) Write(w io.Writer, dir string, at time.Time) error {
	compressed := gzip.NewWriter(w)
	out := tar.NewWriter(compressed)
	for _, f := range append([]File{{Name: "README.md", Content: a.readme(dir, at)}}, a.Files()...) {
		header := &tar.Header{Name: dir + "/" + f.Name, Mode: 0o600, Size: int64(len(f.Content)), ModTime: at, Typeflag: tar.TypeReg}
		if err := out.WriteHeader(header); err != nil {
			return fmt.Errorf("write %s to the archive: %w", f.Name, err)
		}
		if _, err := io.WriteString(out, f.Content); err != nil {
			return fmt.Errorf("write %s to the archive: %w", f.Name, err)
		}
	}
	if err := out.Close(); err != nil {
		return fmt.Errorf("end the archive: %w", err)
	}
	return compressed.Close()
}

func (a *Archive) readme(dir string, at time.Time) string {
	var text strings.Builder
	fmt.Fprintf(&text, "# %s\n\nWritten by `muster support` on %s UTC. Secrets are replaced by `%s`.\n", dir, at.UTC().Format(time.DateTime), mask.Masked)
	if missing := a.Missing(); len(missing) > 0 {
		text.WriteString("\n## Missing\n\n")
		for _, line := range missing {
			fmt.Fprintf(&text, "- %s\n", strings.ReplaceAll(line, "\n", " "))
		}
	}
	text.WriteString("\n## Files\n\n")
	for _, f := range a.Files() {
		fmt.Fprintf(&text, "- `%s`: %s\n", f.Name, f.About)
	}
	return text.String()
}
