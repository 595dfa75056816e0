// SPDX-License-Identifier: Apache-2.0

package build

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/bundle"
	known "github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// Options are the settings of a build.
type Options struct {
	// Source is the root of muster's source tree. Empty: the tree that holds
	// the working directory, or else that of this version from the Go module proxy.
	Source string
	// IgnoreTree leaves the working directory out of that choice, if the version is known.
	IgnoreTree bool
	// Cache keeps finished artifacts. Empty: muster/bundle in the user's cache
	// directory.
	Cache string
	// Kubernetes is the version of Kubernetes in the bundle. With From, or if the bundle has it
	// already, it may be any that kubernetes.Supported accepts. Empty: the newest that muster builds.
	Kubernetes string
	// Out is the bundle's directory. A bundle that is already there is
	// updated. Empty: DefaultOut.
	Out string
	// Groups are the groups to build. Empty: bundle.Core and bundle.Test. Clients that the
	// bundle has already are kept up to date in any case.
	Groups []string
	// Architectures are those of the hosts, of bundle.Architectures. Empty: that of
	// this computer.
	Architectures []string
	// Addons are add-ons whose images are built too, or "all". Those that the bundle has
	// already are kept up to date in any case.
	Addons []string
	// Only are names of artifacts: if there are any, they alone are built,
	// whatever their group.
	Only []string
	// Without are names of artifacts to leave out of their groups.
	Without []string
	// From is a directory, or an http(s) URL, of release files to take instead
	// of building; docs/install.md has its layout. Empty: build everything.
	From string
	// Download takes the release files that can be reached at their projects' addresses, or at
	// $MUSTER_MIRROR, and builds the rest. Later builds of that bundle keep them. From overrides it.
	Download bool
	// Checksums is a file with the SHA256 of each release file, as sha256sum
	// writes it; without one the checksums are taken from where the files are.
	Checksums string
	// Client fetches release files. Nil: a client that refuses redirects from https to http.
	Client *http.Client
	// GoCache is the Go build cache. Empty: the user's own.
	GoCache string
	// Progress is called with each event, from one goroutine at a time. It may be
	// nil.
	Progress func(Event)
}

// Stage is how far an artifact is.
type Stage string

// The stages.
const (
	Waiting  Stage = "waiting"  // another process makes the same artifact
	Making   Stage = "making"   // repeated now and then: some take minutes
	Made     Stage = "made"     // built, and now in the cache
	Cached   Stage = "cached"   // no input has changed
	Repaired Stage = "repaired" // the old bundle was unusable, for Reason
	Noted    Stage = "noted"    // the build differs from what was asked for, as Reason says
)

// Event is a step of a build.
type Event struct {
	Artifact, Version string
	Stage             Stage
	Elapsed           time.Duration // since this artifact was begun
	Size, BlobSize    int64         // bytes; with Made and Cached
	Reason            string
	Download          bool          // the artifact is made from release files, and not compiled
	Part, Parts       int           // its number among the artifacts that were not in the cache, and their count
	Remaining         time.Duration // of the whole build; an estimate
}

// DefaultOut returns the default directory for the bundle of a Kubernetes
// version: $MUSTER_BUNDLE, or the one in bundle.CacheDir with the version as its name.
func DefaultOut(kubernetes string) (string, error) {
	if dir := os.Getenv(bundle.DirVariable); dir != "" {
		return dir, nil
	}
	dir, err := bundle.CacheDir()
	return filepath.Join(dir, kubernetes), err
}

// withDefaults fills in what the caller left out.
func (o Options) withDefaults() (Options, error) {
	o.Kubernetes = cmp.Or(o.Kubernetes, kubernetes.Newest().Version)
	if err := o.checkVersion(); err != nil {
		return o, err
	}
	if o.Cache == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return o, fmt.Errorf("find a place for the cache of artifacts: %w", err)
		}
		o.Cache = filepath.Join(cache, "muster", "bundle")
	}
	if o.Out == "" {
		out, err := DefaultOut(o.Kubernetes)
		if err != nil {
			return o, err
		}
		o.Out = out
	}
	if info, err := os.Stat(o.Out); err == nil && !info.IsDir() {
		return o, fmt.Errorf("%s is a file: name a directory with --out, and write that to a file with `muster bundle pack`", o.Out)
	}
	if len(o.Groups) == 0 {
		o.Groups = []string{bundle.Core, bundle.Test}
	}
	for _, g := range o.Groups {
		if !slices.Contains([]string{bundle.Core, bundle.Test, bundle.Client, bundle.Peer}, g) {
			return o, fmt.Errorf("unknown group %q: want %s, %s, %s or %s", g, bundle.Core, bundle.Test, bundle.Client, bundle.Peer)
		}
	}
	if len(o.Architectures) == 0 {
		o.Architectures = []string{runtime.GOARCH}
	}
	if slices.Contains(o.Addons, allAddons) {
		o.Addons = known.Names()
	}
	for _, name := range o.Addons {
		if _, ok := known.Find(name); !ok {
			return o, fmt.Errorf("unknown add-on %q: want %s, or %s", name, strings.Join(known.Names(), ", "), allAddons)
		}
	}
	for _, arch := range o.Architectures {
		if !slices.Contains(bundle.Architectures(), arch) {
			return o, fmt.Errorf("unsupported architecture %q: want %s", arch, strings.Join(bundle.Architectures(), " or "))
		}
	}
	if o.Progress == nil {
		o.Progress = func(Event) {}
	}
	return o, nil
}

// checkVersion returns an error if muster cannot install the version of Kubernetes.
func (o Options) checkVersion() error {
	near := kubernetes.Nearest(o.Kubernetes)
	switch {
	case near.Minor() == strings.TrimPrefix(o.Kubernetes, "v"), strings.HasPrefix(o.Kubernetes, "v"+near.Minor()+"."):
		return fmt.Errorf("invalid Kubernetes version %q: want MAJOR.MINOR.PATCH, such as %s", o.Kubernetes, near.Version)
	case !kubernetes.Supported(o.Kubernetes):
		return fmt.Errorf("unsupported Kubernetes version %q: this muster installs %s; the nearest version is %s", o.Kubernetes, kubernetes.Minors(), near.Version)
	}
	return nil
}

// checkSource returns an error if a recipe is for a version of Kubernetes that has neither sources nor release files.
func (o Options) checkSource(recipes []recipe) error {
	near := sourceOf(o.Kubernetes)
	if o.From != "" || near.Version == o.Kubernetes || !slices.ContainsFunc(recipes, recipe.isKubernetes) {
		return nil
	}
	return fmt.Errorf("version %s of Kubernetes: the nearest that muster builds is %s; others of %s need official release files (--from, or `muster bundle patch kubernetes=%[1]s`)",
		o.Kubernetes, near.Version, near.Minor())
}
