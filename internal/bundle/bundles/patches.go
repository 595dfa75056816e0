// SPDX-License-Identifier: Apache-2.0

package bundles

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/muster-project/muster/internal/bundle"
)

// Lacks returns the patches of containerd and runc that other has and b has not, as in runc=1.6.2.
func Lacks(b, other *bundle.Bundle) (patches []string) {
	for _, name := range []string{"containerd", "runc"} {
		if has, fixed := tagOf(b, name), tagOf(other, name); semver.MajorMinor(has) == semver.MajorMinor(fixed) && semver.Compare(has, fixed) < 0 {
			patches = append(patches, name+"="+fixed[1:])
		}
	}
	return patches
}

// tagOf returns the version of a program with a leading v, or "" if the bundle lacks it.
func tagOf(b *bundle.Bundle, name string) string {
	for _, arch := range b.Architectures() {
		if a, err := b.Lookup(bundle.NameFor(name, arch)); err == nil {
			return "v" + a.Version
		}
	}
	return ""
}

// LostPatches returns a note for each stored bundle that has patches which b lacks.
func LostPatches(b *bundle.Bundle) (notes []string) {
	built, err := bundle.CacheDir()
	if err != nil {
		return nil
	}
	entries, _ := os.ReadDir(built) // it need not exist
	for _, e := range entries {
		other, err := bundle.Open(filepath.Join(built, e.Name()))
		if err != nil {
			continue
		}
		if patches := Lacks(b, other); patches != nil {
			notes = append(notes, fmt.Sprintf("The bundle %s lacks patches that %s has. To keep them, use the bundle of `muster bundle patch --kubernetes %s %s`.",
				b.Dir(), other.Dir(), b.Kubernetes(), strings.Join(patches, " ")))
		}
	}
	return notes
}

// patched returns the bundle in dir if that is b with patches, and otherwise b.
func patched(b *bundle.Bundle, dir string) *bundle.Bundle {
	if other, err := bundle.Open(dir); err == nil && other.Release() == b.Release() && Lacks(b, other) != nil {
		return other
	}
	return b
}
