// SPDX-License-Identifier: Apache-2.0

// Package release checks the files of a release, as users download them. SHA256SUMS has
// their checksums, and SHA256SUMS.sig the signature of that file. The public keys are in
// allowed_signers, so that each muster can check the next one.
package release

import (
	"context"
	"crypto/sha256"
	_ "embed" // allowed_signers
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/muster-project/muster/internal/credentials/sshsignature"
)

const (
	// SumsFile has a line for each file, as sha256sum prints it.
	SumsFile = "SHA256SUMS"
	// Namespace distinguishes signatures of releases from others by the same key
	// (ssh-keygen -n).
	Namespace = "muster-release"
)

//go:embed allowed_signers
var allowedSigners string

// Keys returns the public keys that sign releases, as authorized_keys has them.
func Keys() []string { return ParseSigners(allowedSigners) }

// ParseSigners returns the public keys in a file that `ssh-keygen -Y verify -f` reads: lines
// with a name, options and a key.
func ParseSigners(text string) []string {
	var keys []string
	for line := range strings.Lines(text) {
		_, key, ok := strings.Cut(strings.TrimSpace(line), " ")
		if ok && !strings.HasPrefix(line, "#") {
			keys = append(keys, key)
		}
	}
	return keys
}

// Checked is the result of Check.
type Checked struct {
	Key    string   // fingerprint of the key that signed the release
	Files  []string // whose checksums are right
	Absent []string // in the release, and not in the directory
}

// Check returns an error unless SHA256SUMS in a directory was signed with one of the keys,
// and all files there that it names have their checksums.
func Check(ctx context.Context, dir string, keys []string) (Checked, error) {
	if len(keys) == 0 {
		return Checked{}, errors.New("check a release: this muster was built without the public key of releases: name a file that has it")
	}
	sums, err := os.ReadFile(filepath.Join(dir, SumsFile))
	if err != nil {
		return Checked{}, fmt.Errorf("check a release: %w: download it beside the other files", err)
	}
	signature, err := os.ReadFile(filepath.Join(dir, SumsFile+".sig"))
	if err != nil {
		return Checked{}, fmt.Errorf("check a release: %w: download it beside the other files", err)
	}
	var c Checked
	if c.Key, err = sshsignature.Check(sums, signature, keys, Namespace); err != nil {
		return Checked{}, fmt.Errorf("check a release: do not use these files: %s: %w", filepath.Join(dir, SumsFile), err)
	}
	var errs []error
	for line := range strings.Lines(string(sums)) {
		sum, name, ok := strings.Cut(strings.TrimSpace(line), "  ") // two spaces: sha256sum(1)
		if !ok || name != filepath.Base(name) {
			return Checked{}, fmt.Errorf("check a release: %s has the line %q: want a checksum and a file name", SumsFile, line)
		}
		got, err := sumOf(ctx, filepath.Join(dir, name))
		switch {
		case errors.Is(err, fs.ErrNotExist):
			c.Absent = append(c.Absent, name)
		case err != nil:
			errs = append(errs, fmt.Errorf("check a release: %w", err))
		case got != sum:
			errs = append(errs, fmt.Errorf("%s is damaged or not of this release: its SHA256 is %s, not %s: download it again", name, got, sum))
		default:
			c.Files = append(c.Files, name)
		}
	}
	if len(errs) == 0 && len(c.Files) == 0 {
		errs = append(errs, fmt.Errorf("check a release: none of the files that %s names is in %s", SumsFile, dir))
	}
	return c, errors.Join(errs...)
}

// sumOf returns the hex SHA-256 of a file.
func sumOf(ctx context.Context, path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	stop := context.AfterFunc(ctx, func() { file.Close() }) // ends the copy
	defer stop()
	hash := sha256.New()
	if _, err := io.Copy(hash, file); err != nil || ctx.Err() != nil {
		return "", errors.Join(context.Cause(ctx), err)
	}
	return fmt.Sprintf("%x", hash.Sum(nil)), nil
}
