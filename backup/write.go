// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// Write creates a backup, encrypted to the public keys, and the file that describes it
// in a directory. A backup of the same second stays: the new one gets the next free second.
func Write(dir string, recipients []string, m Manifest, files []Source) (Entry, error) {
	keys, err := ParseRecipients(recipients)
	if err != nil {
		return Entry{}, err
	}
	f, err := atomicfile.Create(dir)
	if err != nil {
		return Entry{}, err
	}
	defer f.Discard()
	for exists(filepath.Join(dir, m.name()+archiveSuffix)) {
		m.Created = m.Created.Add(time.Second)
	}
	sum, size := sha256.New(), counter(0)
	m, err = Create(io.MultiWriter(f, sum, &size), keys, m, files)
	if err != nil {
		return Entry{}, atomicfile.Explain(err, dir, dir, 0)
	}
	e := Entry{
		Manifest: m, Recipients: recipients,
		Backup: File{Name: m.name() + archiveSuffix, Mode: 0o600, Size: int64(size), SHA256: hex.EncodeToString(sum.Sum(nil))},
	}
	e.Files = slices.Clone(m.Files)
	for i := range e.Files {
		e.Files[i].SHA256 = ""
	}
	manifest, err := e.encode()
	if err != nil {
		return Entry{}, fmt.Errorf("describe a backup: %w", err)
	}
	if err := f.Commit(filepath.Join(dir, e.Backup.Name), e.Backup.Mode); err != nil {
		return Entry{}, err
	}
	return e, atomicfile.Write(filepath.Join(dir, m.name()+manifestSuffix), 0o600, manifest)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// counter counts the bytes that are written to it.
type counter int64

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}

// Expand returns the files that match the patterns, sorted. A pattern without wildcards
// has to match: the error names those that do not, and the other files are returned.
func Expand(patterns []string) ([]Source, error) {
	var paths []string
	var errs []error
	for _, pattern := range patterns {
		found, err := filepath.Glob(pattern)
		if err == nil && len(found) == 0 && !strings.ContainsAny(pattern, `*?[\`) {
			err = errors.New("it does not exist, and a restore needs it")
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("find %s: %w", pattern, err))
		}
		paths = append(paths, found...)
	}
	slices.Sort(paths)
	var files []Source
	for _, path := range slices.Compact(paths) {
		files = append(files, Source{Name: path, Path: path})
	}
	return files, errors.Join(errs...)
}
