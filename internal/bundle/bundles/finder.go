// SPDX-License-Identifier: Apache-2.0

package bundles

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/version"
)

// Finder finds the bundle of a cluster.
type Finder struct {
	Path       string // that the user has named; see Open
	Kubernetes string
	Keys       []string // of which one must have signed each bundle, if there are any
	// Get stores the bundle of this release for one of kubernetes.Releases, if it can. It may be nil.
	Get func(kubernetes string) error
}

func (f Finder) signed(b *bundle.Bundle, err error) (*bundle.Bundle, error) {
	if err == nil && len(f.Keys) > 0 {
		err = b.CheckSignature(f.Keys)
	}
	return b, err
}

// Open opens the bundle that is named or stored, and gets a missing one.
func (f Finder) Open() (*bundle.Bundle, error) {
	b, err := Open(f.Path, f.Kubernetes)
	if Missing(err) && f.Get != nil && kubernetes.Nearest(f.Kubernetes).Version == f.Kubernetes {
		if err = f.Get(f.Kubernetes); err == nil {
			b, err = OpenStored(f.Kubernetes)
		}
	}
	return f.signed(b, err)
}

// Missing reports whether an error means that no bundle has the version of Kubernetes.
func Missing(err error) bool {
	return errtree.Has[*noBundleError](err) || errtree.Has[*otherVersionError](err)
}

// Exact opens the bundle for an inventory. If its version of Kubernetes was replaced, all other
// programs are those of the bundle for the original one, if there is such a bundle. --bundle and
// $MUSTER_BUNDLE may name either of the two.
func (f Finder) Exact(original string) (*bundle.Bundle, error) {
	b, err := f.Open()
	if err != nil {
		return nil, err
	}
	switch has := b.Kubernetes(); {
	case has != f.Kubernetes && has != original:
		return nil, &otherVersionError{f.Kubernetes, b}
	case f.Kubernetes == original:
		return b, nil
	case has == original:
		replaced, err := f.signed(OpenStored(f.Kubernetes))
		if err != nil {
			return nil, err
		}
		return b.WithKubernetes(replaced), nil
	}
	rest, err := f.signed(OpenStored(original))
	if errtree.Has[*noBundleError](err) {
		return b, nil
	}
	if err != nil {
		return nil, err
	}
	return rest.WithKubernetes(b), nil
}

// otherVersionError is a bundle that lacks the version of Kubernetes.
type otherVersionError struct {
	version string
	bundle  *bundle.Bundle
}

func (e *otherVersionError) Error() string {
	return fmt.Sprintf("Kubernetes %s is needed, and the bundle %s holds %s: change the version, or name another bundle with --bundle or $MUSTER_BUNDLE",
		e.version, e.bundle.Dir(), cmp.Or(e.bundle.Kubernetes(), "none"))
}

// Any opens a bundle for a command that only reads from hosts, which needs nothing but
// muster-node: that for the inventory or, if there is none, the one of another version that is named.
func (f Finder) Any() (*bundle.Bundle, error) {
	b, err := f.Open()
	if err != nil || b.Kubernetes() == f.Kubernetes {
		return b, err
	}
	if stored, err := f.signed(OpenStored(f.Kubernetes)); !errtree.Has[*noBundleError](err) {
		return stored, err
	}
	return b, nil
}

// Own returns a bundle of this release with any version of Kubernetes, or nil if there is none.
func (f Finder) Own() *bundle.Bundle {
	paths := []string{f.Path, os.Getenv(bundle.DirVariable)}
	for _, r := range kubernetes.Releases() {
		paths = append(paths, places(r.Version)...)
	}
	for _, path := range paths {
		if path == "" {
			continue
		}
		if b, err := f.signed(bundle.Open(path)); err == nil && b.Release() == version.Version {
			return b
		}
	}
	return nil
}

// OfThisRelease takes only Kubernetes from the bundle of another release, whose muster-node may have another
// protocol, and whose services other configuration files. The note for the user is empty otherwise.
func (f Finder) OfThisRelease(b *bundle.Bundle) (_ *bundle.Bundle, note string) {
	if b.Release() == "" || b.Release() == version.Version {
		return b, ""
	}
	note = fmt.Sprintf("The bundle %s is of muster %s", b.Dir(), b.Release())
	own := f.Own()
	if own == nil && f.Get != nil {
		if err := f.Get(kubernetes.Nearest(f.Kubernetes).Version); err != nil {
			return b, fmt.Sprintf("%s, and may not work alone: %v.", note, err)
		}
		own = f.Own()
	}
	if own != nil {
		return own.WithKubernetes(b), note + ": Kubernetes is taken from it, and all other binaries from " + own.Dir() + "."
	}
	return b, note + fmt.Sprintf(", and may not work alone: put a bundle of %s beside muster, or run `muster bundle build --kubernetes %s`.", version.Version, kubernetes.Nearest(f.Kubernetes).Version)
}

// WithEtcd returns the usual bundle with the muster-etcd of a former one. Both may have any version of Kubernetes.
func (f Finder) WithEtcd(path string) (_ *bundle.Bundle, note string, _ error) {
	former, err := f.signed(bundle.Open(path))
	if errors.Is(err, fs.ErrNotExist) { // the advice to build one would lead to the present etcd
		err = fmt.Errorf("%s is not a bundle: name the file or the directory of the bundle that the cluster had before the upgrade of etcd", path)
	}
	if err != nil {
		return nil, "", err
	}
	usual, err := f.Open()
	if err != nil {
		return nil, "", err
	}
	usual, note = f.OfThisRelease(usual)
	return usual.WithEtcd(former), note, nil
}
