// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Getter opens files by name.
type Getter interface {
	Get(ctx context.Context, name string) (io.ReadCloser, error)
}

// Store keeps files by name: a directory, or a target of copies.
type Store interface {
	Getter
	// Put stores a file of size bytes: completely, or not at all.
	Put(ctx context.Context, name string, r io.Reader, size int64) error
	// List returns the names of all complete files.
	List(ctx context.Context) ([]string, error)
	// Delete returns no error for a file that does not exist.
	Delete(ctx context.Context, name string) error
}

// The two files of a backup.
const (
	archiveSuffix  = ".backup"
	manifestSuffix = ".json"
)

const timeFormat = "20060102T150405Z"

// name returns the name of a backup, without a suffix. It includes the host: the control
// planes of a cluster share targets.
func (m Manifest) name() string {
	return m.Cluster + "-" + m.Created.UTC().Format(timeFormat) + "-" + m.Host
}

var namePattern = regexp.MustCompile(`^(.+)-([0-9]{8}T[0-9]{6}Z)-(.+)\.(?:backup|json)$`)

// fileName is what the name of a backup's file has.
type fileName struct {
	cluster, host string
	created       time.Time
}

func parseName(name string) (fileName, bool) {
	parts := namePattern.FindStringSubmatch(name)
	if parts == nil {
		return fileName{}, false
	}
	created, err := time.Parse(timeFormat, parts[2])
	return fileName{cluster: parts[1], host: parts[3], created: created}, err == nil
}

// IsFile reports whether a file has the name of one of a backup's two files.
func IsFile(name string) bool {
	_, ok := parseName(name)
	return ok && name == path.Base(name)
}

// Listing is what a store has of a cluster.
type Listing struct {
	Entries []Entry // the newest first
	// Unreadable has one sentence for each backup whose description cannot be read, or is that of
	// another one, as after a renaming. These backups are neither copied nor deleted.
	Unreadable []string
	halves     []string // files whose other one is missing
}

// List returns the backups of a cluster; those of all clusters for "". The error is that of
// Store.List.
func List(ctx context.Context, s Store, cluster string) (Listing, error) {
	found := Listing{Entries: []Entry{}}
	files, err := s.List(ctx)
	if err != nil {
		return found, fmt.Errorf("list backups: %w", err)
	}
	for _, file := range files {
		name, ok := parseName(file)
		base := strings.TrimSuffix(file, path.Ext(file))
		switch {
		case !ok || cluster != "" && name.cluster != cluster:
		case !slices.Contains(files, base+archiveSuffix) || !slices.Contains(files, base+manifestSuffix):
			found.halves = append(found.halves, file)
		case file == base+manifestSuffix:
			if e, err := readEntry(ctx, s, file); err != nil {
				found.Unreadable = append(found.Unreadable, fmt.Sprintf("read %s: %v: move it and its %s file to another directory, or delete them", file, err, archiveSuffix))
			} else {
				found.Entries = append(found.Entries, e)
			}
		}
	}
	SortNewestFirst(found.Entries)
	return found, nil
}

// SortNewestFirst sorts backups by their time.
func SortNewestFirst(entries []Entry) {
	slices.SortFunc(entries, func(a, b Entry) int {
		return cmp.Or(b.Created.Compare(a.Created), cmp.Compare(a.name(), b.name()))
	})
}

func readEntry(ctx context.Context, s Store, file string) (Entry, error) {
	var e Entry
	r, err := s.Get(ctx, file)
	if err != nil {
		return e, err
	}
	defer r.Close()
	if err := json.NewDecoder(io.LimitReader(r, maxMemory)).Decode(&e); err != nil {
		return e, err
	}
	if e.name()+manifestSuffix != file || e.name()+archiveSuffix != e.Backup.Name {
		return e, fmt.Errorf("it describes %s", e.Backup.Name)
	}
	return e, nil
}

// unfinishedAfter is when a file without its other half is no upload that still runs.
const unfinishedAfter = 24 * time.Hour

// PruneBy deletes backups of a cluster, and files that an interrupted run has left. retained gets
// all backups, the newest first, and returns those that stay. It is for a store that no other
// host writes to; see Sync.
func PruneBy(ctx context.Context, s Store, cluster string, retained func([]Entry) []Entry) error {
	found, err := List(ctx, s, cluster)
	if err != nil {
		return err
	}
	return found.prune(ctx, s, retained(found.Entries))
}

// prune deletes what is listed and not kept.
func (l Listing) prune(ctx context.Context, s Store, kept []Entry) error {
	var files []string
	for _, e := range l.Entries {
		if !has(kept, e) {
			files = append(files, e.name()+manifestSuffix, e.Backup.Name) // in this order: a backup that is listed is complete
		}
	}
	for _, file := range l.halves {
		if name, _ := parseName(file); time.Since(name.created) >= unfinishedAfter {
			files = append(files, file)
		}
	}
	var errs []error
	for _, file := range files {
		if err := s.Delete(ctx, file); err != nil {
			errs = append(errs, fmt.Errorf("delete %s: %w", file, err))
		}
	}
	return errors.Join(errs...)
}

// has reports whether a backup with the same name and checksum is among entries.
func has(entries []Entry, e Entry) bool {
	return slices.ContainsFunc(entries, func(other Entry) bool { return other.Backup == e.Backup })
}

// window is how many bytes of a copy are requested at once from a distant store, whose
// answers take long.
const window = 4 << 20

// Copy copies a backup to a store that lacks it, and reads the copy back. Nothing is stored
// if the original is damaged or was cut off.
func Copy(ctx context.Context, from Getter, to Store, e Entry) error {
	if err := copyFiles(ctx, from, to, e); err != nil {
		return fmt.Errorf("copy backup %s: %w", e.name(), err)
	}
	return nil
}

func copyFiles(ctx context.Context, from Getter, to Store, e Entry) error {
	r, err := from.Get(ctx, e.Backup.Name)
	if err != nil {
		return fmt.Errorf("the original: %w", err)
	}
	defer r.Close()
	original := &original{from: bufio.NewReaderSize(r, window), want: e.Backup, sum: sha256.New()}
	if err := putChecked(ctx, to, original, e.Backup); err != nil {
		return err
	}
	manifest, err := e.encode()
	if err != nil {
		return err
	}
	sum := sha256.Sum256(manifest)
	return putChecked(ctx, to, bytes.NewReader(manifest),
		File{Name: e.name() + manifestSuffix, Size: int64(len(manifest)), SHA256: hex.EncodeToString(sum[:])})
}

// original reads a file, and returns an error with its last byte if it is damaged.
type original struct {
	from io.Reader
	want File
	sum  hash.Hash
	size int64
}

func (o *original) Read(p []byte) (int, error) {
	n, err := o.from.Read(p)
	o.sum.Write(p[:n])
	o.size += int64(n)
	if err != nil && !errors.Is(err, io.EOF) {
		return n, fmt.Errorf("the original: %w", err)
	}
	if ended := err != nil || o.size >= o.want.Size; ended {
		if wrong := o.want.compare(o.size, o.sum); wrong != nil {
			return n, fmt.Errorf("the original: %w", wrong)
		}
	}
	return n, err
}

// putChecked stores a file and reads it back. It deletes one that differs.
func putChecked(ctx context.Context, to Store, r io.Reader, file File) error {
	if err := to.Put(ctx, file.Name, r, file.Size); err != nil {
		return err
	}
	if err := checkStored(ctx, to, file); err != nil {
		return errors.Join(fmt.Errorf("%s: read the copy back: %w", file.Name, err), to.Delete(ctx, file.Name))
	}
	return nil
}

func (e Entry) encode() ([]byte, error) { return json.MarshalIndent(e, "", "  ") }

// Check reads a backup to its end and compares its checksum with that in its description.
func Check(ctx context.Context, s Store, e Entry) error { return checkStored(ctx, s, e.Backup) }

// checkStored compares the checksum of a file.
func checkStored(ctx context.Context, s Store, want File) error {
	r, err := s.Get(ctx, want.Name)
	if err != nil {
		return err
	}
	defer r.Close()
	sum := sha256.New()
	size, err := io.Copy(sum, r)
	if err != nil {
		return err
	}
	return want.compare(size, sum)
}

func (f File) compare(size int64, sum hash.Hash) error {
	if got := hex.EncodeToString(sum.Sum(nil)); got != f.SHA256 {
		return fmt.Errorf("it has %d bytes with checksum %s, want %d bytes with %s", size, got, f.Size, f.SHA256)
	}
	return nil
}
