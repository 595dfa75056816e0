// SPDX-License-Identifier: Apache-2.0

// Package bundles finds bundles on the operator's computer, and combines those that a cluster needs.
package bundles

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/download"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/version"
)

// Open opens the bundle at path. Without a path it is $MUSTER_BUNDLE, or else the stored one of a version of Kubernetes.
func Open(path, kubernetes string) (*bundle.Bundle, error) {
	if path = cmp.Or(path, os.Getenv(bundle.DirVariable)); path != "" {
		return bundle.Open(path)
	}
	return OpenStored(kubernetes)
}

// OpenStored opens the bundle of a Kubernetes version that was downloaded or built. If there is
// none, the error is a *noBundleError.
func OpenStored(kubernetes string) (*bundle.Bundle, error) {
	built, noCache := bundle.CacheDir()
	dir := filepath.Join(built, kubernetes)
	for _, path := range places(kubernetes) {
		b, err := bundle.Open(path)
		if err == nil && b.Packed() && noCache == nil {
			b = patched(b, dir)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return b, err
		}
	}
	return nil, cmp.Or[error](noCache, &noBundleError{dir, kubernetes})
}

// places returns the paths at which the bundle of a Kubernetes version may be, in order of precedence: files
// beside muster and in the working directory, what the user has built, and what Get has stored.
func places(kubernetes string) (paths []string) {
	addFiles := func(dir string) {
		for _, name := range packedNames(kubernetes) {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	if program, err := os.Executable(); err == nil {
		addFiles(filepath.Dir(program))
	}
	addFiles(".")
	paths = slices.DeleteFunc(paths, func(path string) bool {
		info, err := os.Stat(path) // the working directory may be unreadable
		return err != nil || !info.Mode().IsRegular() || filepath.Dir(path) == "." && planted(info)
	})
	built, err := bundle.CacheDir()
	if err != nil {
		return paths
	}
	paths = append(paths, filepath.Join(built, kubernetes))
	releases := []string{version.Version}
	others, _ := os.ReadDir(releaseDir(built, "")) // it need not exist
	for _, e := range others {
		if e.IsDir() && e.Name() != version.Version {
			releases = append(releases, e.Name())
		}
	}
	for _, release := range releases {
		addFiles(releaseDir(built, release))
		paths = append(paths, filepath.Join(releaseDir(built, release), kubernetes))
	}
	return paths
}

// planted reports whether a file of the working directory is there because all users may write to that, as to /tmp.
// The programs of a bundle run as root on all hosts.
func planted(file fs.FileInfo) bool {
	dir, err := os.Stat(".")
	owner := int(file.Sys().(*syscall.Stat_t).Uid)
	trusted := owner == 0 || owner == os.Getuid() || strconv.Itoa(owner) == os.Getenv("SUDO_UID")
	return !trusted && (err != nil || dir.Mode()&0o002 != 0)
}

// releaseDir returns the directory beside bundle.CacheDir in which a version of muster stores the bundles that it gets.
func releaseDir(built, release string) string { return filepath.Join(built, "..", "releases", release) }

// packedNames returns the names that the file of a bundle may have, that for all hosts first.
func packedNames(kubernetes string) []string {
	return []string{bundle.PackedName(kubernetes, bundle.Architectures()...), bundle.PackedName(kubernetes, "amd64"), bundle.PackedName(kubernetes, "arm64")}
}

// noBundleError says how to get a bundle of the version, or of the nearest one.
type noBundleError struct{ dir, version string }

func (e *noBundleError) Error() string {
	near := kubernetes.Nearest(e.version).Version
	where := fmt.Sprintf("there is no bundle for Kubernetes %s, which has everything that muster installs: neither the file %s beside muster or in this directory, nor %s",
		e.version, bundle.PackedName(e.version, "amd64"), e.dir)
	if file, err := os.Stat(bundle.PackedName(e.version, "amd64")); err == nil && planted(file) {
		return file.Name() + " belongs to another user, and all users may write to this directory: if you trust the file, name it with --bundle"
	}
	if near != e.version {
		return fmt.Sprintf("%s; `muster bundle patch kubernetes=%s` creates it from official release files, or use %s", where, e.version, near)
	}
	if !published() {
		where += fmt.Sprintf("\nmuster %s is a development version, which downloads a bundle only from a mirror in $%s", version.Version, download.MirrorVariable)
	}
	return fmt.Sprintf("%s\ntake the file from the release that muster is from, and run muster in its directory; "+
		"or, in muster's source tree, run `muster bundle build --kubernetes %s`", where, e.version)
}
