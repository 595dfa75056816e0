// SPDX-License-Identifier: Apache-2.0

package build

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/mod/semver"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/download"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// Patch describes a bundle that differs from another one in the versions of some programs.
type Patch struct {
	// Versions has three numbers for one or more of kubernetes, containerd and runc.
	Versions map[string]string
	// Out is the new bundle's directory, which may be that of the base. Empty: the one in Bundles for its version of Kubernetes.
	Out string
	// Checksums and Progress are those of Options.
	Checksums string
	Progress  func(Event)
}

// Validate returns an error unless Versions has known projects and valid versions.
func (p Patch) Validate() error {
	for _, project := range slices.Sorted(maps.Keys(p.Versions)) {
		v := p.Versions[project]
		if published(project, v) == nil {
			return fmt.Errorf("unknown project %q: want kubernetes, containerd or runc; other components change with a release of muster", project)
		}
		if parsed, err := version.ParseGeneric(v); err != nil || len(parsed.Components()) != 3 || parsed.String() != v {
			return fmt.Errorf("invalid version %q of %s: want MAJOR.MINOR.PATCH", v, project)
		}
		if project == "kubernetes" && !kubernetes.Supported(v) {
			return fmt.Errorf("unsupported version %s: this muster installs Kubernetes %s", v, kubernetes.Minors())
		}
	}
	return nil
}

// Apply writes the bundle, for all architectures of base. It downloads the release files of the projects from their
// own addresses or from $MUSTER_MIRROR, and needs no compiler and no source tree.
func (p Patch) Apply(ctx context.Context, base *bundle.Bundle) (*bundle.Bundle, error) {
	recipes, err := p.recipes(base)
	if err != nil {
		return nil, err
	}
	origin, err := download.Public()
	if err != nil {
		return nil, err
	}
	f, err := newFetch(origin, p.Checksums)
	if err != nil {
		return nil, err
	}
	for i, r := range recipes {
		recipes[i] = f.of(r.release.files).replace(r)
	}
	stored, err := bundle.CacheDir()
	if err != nil {
		return nil, err
	}
	out := cmp.Or(p.Out, filepath.Join(stored, cmp.Or(p.Versions["kubernetes"], base.Kubernetes())))
	o, err := Options{Out: out, Progress: p.Progress}.withDefaults()
	if err != nil {
		return nil, err
	}
	b := builder{options: o, workshop: &workshop{cache: o.Cache}, cache: cache{o.Cache}}
	return b.write(ctx, recipes, func() ([]bundle.Artifact, error) { return b.copyRest(ctx, base, recipes) })
}

func (p Patch) recipes(base *bundle.Bundle) ([]recipe, error) {
	if err := p.Validate(); err != nil {
		return nil, err
	}
	architectures := base.Architectures()
	if len(architectures) == 0 {
		return nil, fmt.Errorf("bundle %s has no Kubernetes: name a complete one with --bundle", base.Dir())
	}
	var all []recipe
	for _, project := range slices.Sorted(maps.Keys(p.Versions)) {
		v := p.Versions[project]
		files := published(project, v)
		for _, name := range slices.Sorted(maps.Keys(files)) {
			old, err := base.Lookup(bundle.NameFor(name, architectures[0]))
			if err != nil {
				return nil, err
			}
			if project != "kubernetes" && !strings.HasPrefix(old.Version, v[:strings.LastIndex(v, ".")+1]) {
				return nil, fmt.Errorf("%s %s is not a patch release of the bundle's %s: another minor version needs a release of muster that is tested with it", project, v, old.Version)
			}
			module, _, _ := strings.Cut(strings.TrimPrefix(old.Module, releasedPrefix), "@")
			all = append(all, recipe{name: name, version: v, group: old.Group, license: old.License, module: module + "@v" + v, release: files[name]})
		}
	}
	return slices.DeleteFunc(forArchitectures(all), func(r recipe) bool { return !slices.Contains(architectures, r.arch) }), nil
}

// published returns the release files of a project by the names of their artifacts, with paths for download.Public.
func published(project, v string) map[string]*release {
	switch project {
	case "kubernetes":
		return map[string]*release{project: kubernetesRelease(v)}
	case "runc":
		return map[string]*release{project: runcRelease(v)}
	case "containerd":
		all := map[string]*release{}
		for _, name := range []string{"containerd", "containerd-shim-runc-v2", "ctr"} {
			all[name] = containerdRelease(v, name)
		}
		return all
	}
	return nil
}

// copyRest copies the artifacts of base that are not replaced into the bundle's directory.
func (b builder) copyRest(ctx context.Context, base *bundle.Bundle, replaced []recipe) ([]bundle.Artifact, error) {
	if _, err := bundle.Open(b.options.Out); err != nil {
		if err := b.refuseForeign(b.options.Out); err != nil {
			return nil, err
		}
	}
	rest := slices.DeleteFunc(base.Artifacts(), func(a bundle.Artifact) bool { return slices.Contains(names(replaced), a.Name) })
	for _, a := range rest {
		for _, f := range a.Files {
			open := func() (io.ReadCloser, error) { return base.OpenBlob(f.Blob) }
			if err := copyBlob(ctx, open, filepath.Join(b.options.Out, "blobs", "sha256", f.Blob), f.Blob); err != nil {
				return nil, fmt.Errorf("%s of bundle %s: %w", a.Name, base.Dir(), err)
			}
		}
	}
	return rest, nil
}

// withoutPatched leaves out the recipes for which the bundle has a patch that is not damaged.
func withoutPatched(ctx context.Context, o Options, recipes []recipe) []recipe {
	old, err := bundle.Open(o.Out)
	if err != nil {
		return recipes // the build replaces the bundle, and says why
	}
	faults := sync.OnceValue(func() []bundle.Fault { return old.Verify(ctx) })
	return slices.DeleteFunc(recipes, func(r recipe) bool {
		a, err := old.Lookup(r.name)
		return err == nil && o.isPatch(a, r) && !slices.ContainsFunc(faults(), func(f bundle.Fault) bool { return f.Artifact == a.Name })
	})
}

// isPatch reports whether an artifact is the wanted version of Kubernetes and cannot be built, or a later patch
// release of another program than the one that the recipe pins.
func (o Options) isPatch(a bundle.Artifact, r recipe) bool {
	if r.isKubernetes() {
		return a.Version == r.version && o.checkSource([]recipe{r}) != nil
	}
	has, pinned := "v"+a.Version, "v"+r.version
	return strings.HasPrefix(a.Module, releasedPrefix) && semver.MajorMinor(has) == semver.MajorMinor(pinned) && semver.Compare(has, pinned) > 0
}
