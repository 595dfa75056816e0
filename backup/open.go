// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"archive/tar"
	"bufio"
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// maxMemory bounds what Open keeps in memory: the manifest, and together all files but
// the database.
const maxMemory = 64 << 20

// Archive is a backup whose content was verified.
type Archive struct {
	Manifest Manifest
	// Recipients are the public keys to which it is encrypted.
	Recipients []string
	// Authentic reports whether it has the Token of one of the private keys, which only control planes of its cluster know.
	Authentic bool
	database  *os.File // without a name
	others    map[string][]byte
}

// Open reads a backup to its end, and verifies everything, before it returns. The
// database is then in a temporary file without a name, and other files, among them
// private keys, are in memory.
//
// The encryption proves that the backup is as it was written, not by whom: everyone who
// knows the public keys can write one. See Archive.Authentic and CheckAuthor.
func Open(r io.Reader, identities ...age.Identity) (*Archive, error) {
	a, err := open(r, identities)
	if err != nil {
		return nil, fmt.Errorf("open the backup: %w", err)
	}
	return a, nil
}

func open(r io.Reader, identities []age.Identity) (*Archive, error) {
	input := &source{Reader: r}
	in := bufio.NewReader(input)
	const magic = "age-encryption.org/"
	begin, err := in.Peek(len(magic))
	switch {
	case input.err != nil:
		return nil, input.err
	case len(begin) == 0:
		return nil, errors.New("it is empty")
	case !strings.HasPrefix(magic, string(begin)):
		return nil, errors.New("it is not a backup: it is not encrypted with age")
	case err != nil:
		return nil, errors.New("it was cut off")
	}
	var decrypted io.Reader
	recipients, err := unlock(identities, func(all []age.Identity) (err error) {
		decrypted, err = age.Decrypt(in, all...)
		return err
	})
	if errors.As(err, new(keyError)) {
		return nil, err
	} else if err != nil {
		return nil, input.damage(err)
	}
	plain := &source{Reader: decrypted}
	a, err := unpack(plain)
	if plain.err != nil {
		err = input.damage(plain.err)
	}
	if err != nil && a != nil {
		a.Close()
	}
	if err != nil {
		return nil, err
	}
	a.Recipients = recipients
	a.Authentic = a.hasToken(identities)
	return a, nil
}

// keyError is about the private keys, and not about the file.
type keyError struct{ error }

// unlock calls open with the private keys, and returns the public keys that the file names. The error is a
// keyError if none of the private keys fits.
func unlock(identities []age.Identity, open func([]age.Identity) error) (recipients []string, err error) {
	header := &names{}
	all := []age.Identity{header} // age tries none after the one that fits
	for _, identity := range identities {
		all = append(all, &attempt{Identity: identity})
	}
	err = open(all)
	if errors.As(err, new(*age.NoIdentityMatchError)) {
		return nil, keyError{header.missing(identities)}
	}
	for _, identity := range all[1:] {
		if failed := identity.(*attempt).err; failed != nil && err != nil {
			return nil, keyError{failed}
		}
	}
	return header.keys, err
}

// FileKey returns the key of one backup, from the beginning of its file. It opens that
// backup (age.NewInjectedFileKeyIdentity) and no other, so that another machine can read
// one without the private key.
func FileKey(begin io.Reader, identities ...age.Identity) (key []byte, err error) {
	header, err := age.ExtractHeader(begin)
	if err == nil {
		_, err = unlock(identities, func(all []age.Identity) (err error) {
			key, err = age.DecryptHeader(header, all...)
			return err
		})
	}
	if err != nil {
		return nil, fmt.Errorf("open the backup: %w", err)
	}
	return key, nil
}

// source remembers how a reader ended.
type source struct {
	io.Reader
	ended bool
	err   error // other than io.EOF
}

func (s *source) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	if errors.Is(err, io.EOF) {
		s.ended = true
	} else if err != nil {
		s.err = err
	}
	return n, err
}

// damage explains an error of the decryption, which cannot know whether the last block
// was changed or cut off.
func (s *source) damage(err error) error {
	switch {
	case s.err != nil:
		return s.err
	case s.ended:
		return fmt.Errorf("it was cut off, or its end is damaged: %w", err)
	}
	return fmt.Errorf("it is damaged: %w", err)
}

// unpack reads the decrypted part of a backup to its end. The archive has to be closed
// even if there is an error, unless it is nil.
func unpack(r io.Reader) (*Archive, error) {
	plain, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxMemory))
	if err != nil {
		return nil, err
	}
	defer plain.Close()
	a, err := readTar(plain)
	if err == nil {
		// What follows the archive is read, so that the last block is verified.
		var padding int64
		if padding, err = io.Copy(io.Discard, io.LimitReader(plain, maxMemory)); padding == maxMemory {
			err = fmt.Errorf("%d MiB or more follow its last file", maxMemory>>20)
		}
	}
	return a, err
}

func readTar(r io.Reader) (*Archive, error) {
	in := tar.NewReader(r)
	header, err := in.Next()
	if err != nil || header.Name != manifestName || header.Size > maxMemory {
		return nil, errors.Join(errors.New("it is not a backup: it does not begin with a manifest"), err)
	}
	manifest, err := io.ReadAll(in)
	if err != nil {
		return nil, fmt.Errorf("read the manifest: %w", err)
	}
	a := &Archive{others: map[string][]byte{}}
	if err := json.Unmarshal(manifest, &a.Manifest); err != nil {
		return nil, fmt.Errorf("read the manifest: %w", err)
	}
	if err := a.Manifest.validate(); err != nil {
		return nil, err
	}
	if a.database, err = temporary(); err != nil {
		return nil, err
	}
	memory := int64(maxMemory)
	for _, file := range a.Manifest.Files {
		if file.Name != Database {
			memory -= file.Size
		}
		if memory < 0 {
			return a, fmt.Errorf("its files need more than %d MiB of memory", maxMemory>>20)
		}
		if err := a.read(in, file); err != nil {
			return a, fmt.Errorf("read %s: %w", file.Name, err)
		}
	}
	if _, err := in.Next(); !errors.Is(err, io.EOF) {
		return a, errors.Join(errors.New("it has more files than its manifest"), err)
	}
	return a, nil
}

// read reads the next file of the archive, which has to be as the manifest has it.
func (a *Archive) read(in *tar.Reader, want File) error {
	header, err := in.Next()
	if errors.Is(err, io.EOF) {
		return errors.New("it is missing")
	} else if err != nil {
		return err
	}
	if header.Name != tarName(want.Name) || header.Size != want.Size || header.FileInfo().Mode() != want.Mode {
		return fmt.Errorf("the manifest has another file here than %s, %d bytes, %s", header.Name, header.Size, header.FileInfo().Mode())
	}
	sum := sha256.New()
	if want.Name == Database {
		_, err = io.Copy(io.MultiWriter(a.database, sum), in)
		err = atomicfile.Explain(err, temporaryDir(), temporaryDir(), want.Size)
	} else {
		var data bytes.Buffer
		_, err = io.Copy(io.MultiWriter(&data, sum), in)
		a.others[want.Name] = data.Bytes()
	}
	if err == nil && hex.EncodeToString(sum.Sum(nil)) != want.SHA256 {
		err = errors.New("its checksum differs from that of the manifest")
	}
	return err
}

// Open returns the content of a file by its File.Name. It is valid until Close.
func (a *Archive) Open(name string) (*io.SectionReader, error) {
	if name == Database {
		return io.NewSectionReader(a.database, 0, a.Manifest.Files[0].Size), nil
	}
	data, found := a.others[name]
	if !found {
		return nil, fmt.Errorf("the backup has no file %s", name)
	}
	return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), nil
}

// CheckAuthor returns an error unless a file of the backup is the private key of one of
// the CA certificates, which are known from another place, such as a kubeconfig. Only who
// had that key could write it into a backup.
func (a *Archive) CheckAuthor(key string, certificates []byte) error {
	private, found := a.others[key]
	if !found {
		return fmt.Errorf("the backup has no file %s", key)
	}
	for rest := certificates; ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			return fmt.Errorf("%s in the backup is not the key of the cluster's CA: the backup is from another cluster, or is forged", key)
		}
		if _, err := tls.X509KeyPair(pem.EncodeToMemory(block), private); err == nil {
			return nil
		}
	}
}

// Close releases the content.
func (a *Archive) Close() error { return a.database.Close() }

// temporaryDir is for files that are too large for /tmp, which may be in memory
// (https://systemd.io/TEMPORARY_DIRECTORIES).
func temporaryDir() string {
	const large = "/var/tmp"
	if _, err := os.Stat(large); err == nil && os.Getenv("TMPDIR") == "" {
		return large
	}
	return os.TempDir()
}

// temporary creates a file that is deleted when it is closed, or the process ends.
func temporary() (*os.File, error) {
	f, err := os.CreateTemp(temporaryDir(), "muster-backup-")
	if err != nil {
		return nil, fmt.Errorf("create a temporary file: %w", err)
	}
	if err := os.Remove(f.Name()); err != nil {
		f.Close()
		return nil, fmt.Errorf("remove the name of a temporary file: %w", err)
	}
	return f, nil
}
