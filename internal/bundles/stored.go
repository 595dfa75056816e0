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

	"github.com/muster-project/muster/bundle"
	"github.com/muster-project/muster/bundle/build"
	"github.com/muster-project/muster/kubernetes"
)

// Open opens the bundle at path. Without a path it is $MUSTER_BUNDLE, or else the stored one of a version of Kubernetes.
func Open(path, kubernetes string) (*bundle.Bundle, error) {
	if path = cmp.Or(path, os.Getenv(build.OutVariable)); path != "" {
		return bundle.Open(path)
	}
	return openStored(kubernetes)
}

// openStored opens the bundle of a Kubernetes version that was downloaded or built. If there is
// none, the error is a *noBundleError.
func openStored(kubernetes string) (*bundle.Bundle, error) {
	if file := downloaded(kubernetes); file != "" {
		return bundle.Open(file)
	}
	bundles, err := build.Bundles()
	if err != nil {
		return nil, err
	}
	path := filepath.Join(bundles, kubernetes)
	b, err := bundle.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &noBundleError{path, kubernetes}
	}
	return b, err
}

// downloaded returns the path of the file with the bundle, which users have beside muster or
// in the working directory; empty if there is none. The one beside muster is of the same
// release.
func downloaded(kubernetes string) string {
	dirs := []string{"."}
	if program, err := os.Executable(); err == nil {
		dirs = []string{filepath.Dir(program), "."}
	}
	for _, dir := range dirs {
		for _, architectures := range [][]string{bundle.Architectures(), {"amd64"}, {"arm64"}} {
			path := filepath.Join(dir, bundle.PackedName(kubernetes, architectures...))
			if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
				return path
			}
		}
	}
	return ""
}

// noBundleError says how to get a bundle of the version, or of the nearest one.
type noBundleError struct{ dir, version string }

func (e *noBundleError) Error() string {
	near := kubernetes.Nearest(e.version).Version
	where := fmt.Sprintf("there is no bundle for Kubernetes %s, which has everything that muster installs: neither the file %s beside muster or in this directory, nor %s",
		e.version, bundle.PackedName(e.version, "amd64"), e.dir)
	if near == e.version {
		return fmt.Sprintf("%s; take the file from the release that muster is from, or run `muster bundle build --kubernetes %s`", where, e.version)
	}
	return fmt.Sprintf("%s; muster does not build this version: use %s (`muster bundle build --kubernetes %[2]s`), or official release files (docs/bundle.md)", where, near)
}
