// SPDX-License-Identifier: Apache-2.0

package step

import (
	"errors"
	"io/fs"
	"os"
	"path"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/templates"
)

// Exists reports whether a host has a path.
func Exists(h *host.Host, path string) (bool, error) {
	_, err := os.Lstat(h.Path(path))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// MayExist reports whether a path exists, or may exist as it cannot be read.
func MayExist(h *host.Host, name string) bool {
	found, err := Exists(h, name)
	return found || err != nil
}

// ReadIfExists returns "" for a missing file.
func ReadIfExists(h *host.Host, name string) (string, error) {
	data, err := os.ReadFile(h.Path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(data), err
}

func isFile(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular()
}

// InPKI returns the path of a file in the directory of certificates.
func InPKI(file string) string { return path.Join(templates.PKIDir, file) }
