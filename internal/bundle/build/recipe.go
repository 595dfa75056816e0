// SPDX-License-Identifier: Apache-2.0

package build

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/muster-project/muster/internal/bundle"
	known "github.com/muster-project/muster/internal/catalogue"
)

// formatVersion is part of every cache key. Increase it when the same inputs
// should produce other bytes.
const formatVersion = 1

// A recipe describes how one artifact is built.
type recipe struct {
	name, version string
	arch          string // of the hosts; empty: that of this computer
	plain         string // the name without the architecture; empty if arch is
	group         string
	license       string // SPDX
	module        string // origin, for people
	makers        []maker
	image         *image   // nil: the makers' files are the artifact
	release       *release // how its project publishes it; nil: not as files
	own           bool     // built from muster's tree: changes often, so it is compressed quickly
	downloaded    bool     // while a user waits, so it is compressed quickly too
	diskMiB       int64    // maximum disk space of its build, including Go's build cache
}

// A maker produces files. The makers are goBuild, pauseMaker, debian, debianTree and
// fetch.
type maker interface {
	// inputs returns everything that the result of make depends on.
	inputs(ctx context.Context, w *workshop) (string, error)
	// make writes the files into dir, which is empty or has other makers' files.
	make(ctx context.Context, w *workshop, dir string) error
	// tools returns what must be installed for make.
	tools() []tool
	// toolchain returns the compiler, for people; empty if there is none.
	toolchain(w *workshop) string
}

// kind is what the artifact of r is.
func (r recipe) kind() bundle.Kind {
	if r.image != nil {
		return bundle.Image
	}
	return bundle.Binary
}

// ref is the image reference of r, empty if it is no image.
func (r recipe) ref() string {
	if r.image == nil {
		return ""
	}
	return r.image.Ref
}

// level is how hard r's files are compressed. Measured on the 137 MB Kubernetes
// binary: fastest 40.6 MB, default 38.4 (1.1 s), better 36.3 (2.2 s), best 33.9
// (13.5 s), all decompressed in 0.13-0.17 s. What is built once a release and
// sent to every host is worth 11 seconds; what is built after each edit is not.
// A window above 8 MB saves one percent and costs every host memory.
func (r recipe) level() zstd.EncoderLevel {
	if r.own || r.downloaded {
		return zstd.SpeedBetterCompression
	}
	return zstd.SpeedBestCompression
}

// key returns the name of r's artifact in the cache: a hash of all its inputs.
func (r recipe) key(ctx context.Context, w *workshop) (string, error) {
	w = w.on(r.arch)
	h := sha256.New()
	fmt.Fprintf(h, "format %d\n%s %s %s %s %s %v\n", formatVersion, r.name, r.version, r.group, r.license, r.module, r.level())
	img, err := json.Marshal(r.image)
	if err != nil {
		return "", fmt.Errorf("%s: hash its image: %w", r.name, err)
	}
	fmt.Fprintf(h, "%s\n", img)
	for _, m := range r.makers {
		in, err := m.inputs(ctx, w)
		if err != nil {
			return "", fmt.Errorf("%s: list its inputs: %w", r.name, err)
		}
		fmt.Fprintf(h, "%T %s\n", m, in)
	}
	return fmt.Sprintf("%x", h.Sum(nil)), nil
}

// toolchain is what compiles r's files.
func (r recipe) toolchain(w *workshop) string {
	var all []string
	for _, m := range r.makers {
		if t := m.toolchain(w); t != "" && !slices.Contains(all, t) {
			all = append(all, t)
		}
	}
	return strings.Join(all, ", ")
}

// tools are what has to be installed to make r.
func (r recipe) tools() []tool {
	var all []tool
	for _, m := range r.makers {
		all = append(all, m.tools()...)
	}
	return crossTools(all, r.arch)
}

// selectRecipes returns the recipes of the catalogue that o selects, in its
// order.
func selectRecipes(all []recipe, o Options) ([]recipe, error) {
	if len(o.Only) == 0 {
		wanted := append(optionalIn(o.Out), known.Artifacts(o.Addons...)...)
		return slices.DeleteFunc(slices.Clone(all), func(r recipe) bool {
			isWanted := isOptional(r.group) && (slices.Contains(wanted, r.name) || slices.Contains(wanted, r.plain))
			inGroup := slices.Contains(o.Groups, r.group) && !slices.Contains(o.Without, r.plain)
			return !isWanted && !inGroup || r.arch != "" && !slices.Contains(o.Architectures, r.arch)
		}), nil
	}
	var picked []recipe
	for _, name := range o.Only {
		before := len(picked)
		for _, r := range all {
			if r.chosen(name, o.Architectures) {
				picked = append(picked, r)
			}
		}
		if len(picked) == before {
			return nil, fmt.Errorf("artifact %q: not in the catalogue, which has %s", name, strings.Join(names(all), " "))
		}
	}
	return picked, nil
}

// isOptional reports whether the artifacts of a group are built on demand, and from then on with
// the others, so that their versions fit this muster.
func isOptional(group string) bool { return group == bundle.Addon || group == bundle.Client }

// optionalIn returns the optional artifacts that a bundle has. An old bundle that cannot be read
// is reported when it is replaced.
func optionalIn(dir string) []string {
	b, err := bundle.Open(dir)
	if err != nil {
		return nil
	}
	var names []string
	for _, a := range b.Artifacts() {
		if isOptional(a.Group) {
			names = append(names, a.Name)
		}
	}
	return names
}

func names(recipes []recipe) []string {
	var all []string
	for _, r := range recipes {
		all = append(all, r.name)
	}
	return all
}
