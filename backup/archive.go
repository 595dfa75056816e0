// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"time"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
)

// The names in the tar archive: the manifest first, then the database, then other files
// below filesPrefix with their paths on the host.
const (
	manifestName = "manifest.json"
	filesPrefix  = "files"
)

func tarName(file string) string {
	if file == Database {
		return Database
	}
	return filesPrefix + file
}

// Source is a file that Create reads.
type Source struct {
	Name string // as File.Name
	Path string // where it is now; it is read twice
}

// Create writes a backup. The first of the files has to be the Database. It returns the
// manifest, completed with the files.
func Create(w io.Writer, recipients []age.Recipient, m Manifest, files []Source) (Manifest, error) {
	m.Schema, m.Created, m.Files = Schema, m.Created.UTC().Truncate(time.Second), nil
	for _, source := range files {
		file, err := describe(source)
		if err != nil {
			return m, fmt.Errorf("read %s for a backup: %w", source.Path, err)
		}
		m.Files = append(m.Files, file)
	}
	if err := m.validate(); err != nil {
		return m, fmt.Errorf("create a backup: %w", err)
	}
	m.Size = m.Files[0].Size
	encrypted, err := age.Encrypt(w, recipients...)
	if err != nil {
		return m, fmt.Errorf("encrypt a backup: %w", err)
	}
	compressed, err := zstd.NewWriter(encrypted, zstd.WithEncoderConcurrency(1)) // the API server needs the other processors
	if err != nil {
		return m, fmt.Errorf("compress a backup: %w", err)
	}
	if err := writeTar(compressed, m, files); err != nil {
		return m, err
	}
	if err := errors.Join(compressed.Close(), encrypted.Close()); err != nil {
		return m, fmt.Errorf("write a backup: %w", err)
	}
	return m, nil
}

func describe(source Source) (File, error) {
	f, err := os.Open(source.Path)
	if err != nil {
		return File{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return File{}, err
	}
	if !info.Mode().IsRegular() {
		return File{}, errors.New("it is not a regular file")
	}
	sum := sha256.New()
	size, err := io.Copy(sum, f)
	return File{Name: source.Name, Mode: info.Mode().Perm(), Size: size, SHA256: hex.EncodeToString(sum.Sum(nil))}, err
}

func writeTar(w io.Writer, m Manifest, files []Source) error {
	manifest, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return fmt.Errorf("write the manifest of a backup: %w", err)
	}
	out := tar.NewWriter(w)
	err = out.WriteHeader(&tar.Header{Name: manifestName, Mode: 0o600, Size: int64(len(manifest)), ModTime: m.Created})
	if err == nil {
		_, err = out.Write(manifest)
	}
	for i, file := range m.Files {
		if err != nil {
			break
		}
		err = writeFile(out, m, file, files[i].Path)
	}
	if err := errors.Join(err, out.Close()); err != nil {
		return fmt.Errorf("write a backup: %w", err)
	}
	return nil
}

func writeFile(out *tar.Writer, m Manifest, file File, from string) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	header := tar.Header{Name: tarName(file.Name), Mode: int64(file.Mode), Size: file.Size, ModTime: m.Created}
	if err := out.WriteHeader(&header); err != nil {
		return err
	}
	sum := sha256.New()
	_, err = io.CopyN(io.MultiWriter(out, sum), f, file.Size)
	if errors.Is(err, io.EOF) || err == nil && hex.EncodeToString(sum.Sum(nil)) != file.SHA256 {
		return fmt.Errorf("%s was changed while it was read: try again", from)
	}
	return err
}

// maxDatabase is twice the largest quota of etcd that an inventory can have.
const maxDatabase = 64 << 30

// validate reports why a manifest cannot be that of a backup.
func (m Manifest) validate() error {
	if m.Schema != Schema {
		return fmt.Errorf("its format is %q, and this version of muster reads %s", m.Schema, Schema)
	}
	if len(m.Files) == 0 || m.Files[0].Name != Database {
		return fmt.Errorf("the first file is not %s", Database)
	}
	if size := m.Files[0].Size; size > maxDatabase {
		return fmt.Errorf("its database has %d GiB, and the limit is %d GiB", size>>30, maxDatabase>>30)
	}
	names := map[string]bool{}
	for _, file := range m.Files {
		if names[file.Name] {
			return fmt.Errorf("file %q is there twice", file.Name)
		}
		names[file.Name] = true
		if file.Name != Database && (!path.IsAbs(file.Name) || path.Clean(file.Name) != file.Name) {
			return fmt.Errorf("file %q: want an absolute path", file.Name)
		}
		if file.Size < 0 || file.Mode != file.Mode.Perm() {
			return fmt.Errorf("file %q has size %d and mode %s", file.Name, file.Size, file.Mode)
		}
	}
	return nil
}
