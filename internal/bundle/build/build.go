// SPDX-License-Identifier: Apache-2.0

package build

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/poll"
)

// Build builds the artifacts that o selects and returns the bundle that contains
// them. Other artifacts that are in the bundle stay in it, and so do its patches.
// Missing tools and too little disk space are reported before anything is built. If Build
// fails or ctx ends, the bundle is unchanged, and finished artifacts are in the cache.
func Build(ctx context.Context, o Options) (*bundle.Bundle, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	return buildAll(ctx, o, forArchitectures(catalogue(o.Kubernetes)))
}

// buildAll is Build with another catalogue.
func buildAll(ctx context.Context, o Options, all []recipe) (*bundle.Bundle, error) {
	recipes, err := selectRecipes(all, o)
	if err != nil {
		return nil, err
	}
	recipes = withoutPatched(ctx, o, recipes)
	if err := o.checkSource(recipes); err != nil {
		return nil, err
	}
	w, err := newWorkshop(ctx, o)
	if err != nil {
		return nil, err
	}
	b := builder{options: o, workshop: w, cache: cache{o.Cache}}
	if recipes, err = b.chooseMakers(ctx, recipes); err != nil {
		return nil, err
	}
	// Before the source is downloaded, the tools are checked for what was never built.
	if err := w.missing(ctx, slices.DeleteFunc(slices.Clone(recipes), b.cache.hasAny)); err != nil {
		return nil, err
	}
	if o.Source, err = o.source(ctx); err != nil {
		return nil, err
	}
	// The source can select another version of Go.
	if b.workshop, err = newWorkshop(ctx, o); err != nil {
		return nil, err
	}
	return b.write(ctx, recipes, func() ([]bundle.Artifact, error) { return b.keep(all, recipes) })
}

// write writes a bundle with the artifacts of the recipes and those of keep, which it calls under the bundle's lock.
func (b builder) write(ctx context.Context, recipes []recipe, keep func() ([]bundle.Artifact, error)) (*bundle.Bundle, error) {
	o := b.options
	unlock, err := b.cache.lock(ctx, lockName(o.Out), func() {
		o.Progress(Event{Stage: Waiting, Reason: "another process builds the bundle " + o.Out})
	})
	if err != nil {
		return nil, err
	}
	defer unlock()
	jobs, err := b.prepare(ctx, recipes)
	if err != nil {
		return nil, err
	}
	kept, err := keep()
	if err != nil {
		return nil, err
	}
	b.options.Progress = withEstimates(jobs, o.Progress)
	for _, j := range jobs {
		a, err := b.deliver(ctx, j)
		if err != nil {
			return nil, err
		}
		kept = append(kept, a)
	}
	if err := errors.Join(bundle.Write(o.Out, kept), removeDownloads(ctx, b.workshop)); err != nil {
		return nil, err
	}
	return bundle.Open(o.Out)
}

// lockName names the lock of an output directory.
func lockName(out string) string {
	if abs, err := filepath.Abs(out); err == nil {
		out = abs
	}
	return fmt.Sprintf("out-%.8x", sha256.Sum256([]byte(out)))
}

type builder struct {
	options  Options
	workshop *workshop
	cache    cache
}

// job is one recipe to build.
type job struct {
	recipe recipe
	key    string
	cached bool
}

// keep returns the artifacts of an existing bundle that stay in it: those that
// are still in the catalogue and are not built now.
func (b builder) keep(all, building []recipe) ([]bundle.Artifact, error) {
	out := b.options.Out
	old, err := bundle.Open(out)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, b.refuseForeign(out)
	}
	if err != nil {
		b.options.Progress(Event{Stage: Repaired, Reason: err.Error()})
		return nil, nil
	}
	return slices.DeleteFunc(old.Artifacts(), func(a bundle.Artifact) bool {
		return !slices.Contains(names(all), a.Name) || slices.Contains(names(building), a.Name)
	}), nil
}

// refuseForeign returns an error if a directory holds anything but a bundle.
func (b builder) refuseForeign(out string) error {
	entries, err := os.ReadDir(out)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read %s: %w", out, err)
	}
	for _, e := range entries {
		if e.Name() != "blobs" && e.Name() != "oci-layout" {
			return fmt.Errorf("%s holds %s and is not a bundle: name an empty or new directory with --out", out, e.Name())
		}
	}
	if err := os.MkdirAll(filepath.Join(out, "blobs", "sha256"), 0o755); err != nil {
		return fmt.Errorf("create the bundle's directory: %w", err)
	}
	return nil
}

// prepare determines what must be built, and whether this computer can build it.
func (b builder) prepare(ctx context.Context, recipes []recipe) ([]job, error) {
	var jobs []job
	var toMake []recipe
	for _, r := range recipes {
		key, err := r.key(ctx, b.workshop)
		if err != nil {
			return nil, err
		}
		_, cached := b.cache.load(r.name, key)
		jobs = append(jobs, job{r, key, cached})
		if !cached {
			toMake = append(toMake, r)
		}
	}
	if len(toMake) == 0 {
		return jobs, nil
	}
	if err := b.workshop.missing(ctx, toMake); err != nil {
		return nil, err
	}
	return jobs, b.workshop.space(toMake)
}

// deliver copies an artifact into the bundle's directory. It builds the artifact
// if it is not in the cache, or once more if the cache's copy is damaged.
func (b builder) deliver(ctx context.Context, j job) (bundle.Artifact, error) {
	a, err := b.obtain(ctx, j)
	if err != nil {
		return bundle.Artifact{}, err
	}
	err = b.copyOut(ctx, j, a)
	if errors.Is(err, errDamaged) || errors.Is(err, fs.ErrNotExist) {
		if err := b.cache.drop(j.recipe.name, j.key); err != nil {
			return bundle.Artifact{}, fmt.Errorf("remove a damaged entry of the cache: %w", err)
		}
		if a, err = b.obtain(ctx, j); err != nil {
			return bundle.Artifact{}, err
		}
		err = b.copyOut(ctx, j, a)
	}
	return a, err
}

func (b builder) copyOut(ctx context.Context, j job, a bundle.Artifact) error {
	for _, f := range a.Files {
		from := filepath.Join(b.cache.entry(j.recipe.name, j.key), f.Blob)
		to := filepath.Join(b.options.Out, "blobs", "sha256", f.Blob)
		if err := copyBlob(ctx, func() (io.ReadCloser, error) { return os.Open(from) }, to, f.Blob); err != nil {
			return fmt.Errorf("%s: %w", a.Name, err)
		}
	}
	return nil
}

// stillEvery is the interval at which a long build reports that it continues.
const stillEvery = 2 * time.Minute

// obtain returns an artifact and ensures that it is in the cache.
func (b builder) obtain(ctx context.Context, j job) (bundle.Artifact, error) {
	r := j.recipe
	event := Event{Artifact: r.name, Version: r.version, Download: r.downloaded}
	begin := time.Now()
	tell := func(s Stage, a bundle.Artifact) {
		event.Stage, event.Elapsed, event.Size, event.BlobSize = s, time.Since(begin), a.Size(), a.BlobSize()
		b.options.Progress(event)
	}
	// The lock is shared by all versions of an artifact, and a complete entry needs none.
	a, cached := b.cache.load(r.name, j.key)
	if !cached {
		unlock, err := b.cache.lock(ctx, r.name, func() { tell(Waiting, bundle.Artifact{}) })
		if err != nil {
			return bundle.Artifact{}, err
		}
		defer unlock()
		a, cached = b.cache.load(r.name, j.key)
	}
	if cached {
		tell(Cached, a)
		return a, nil
	}
	tell(Making, bundle.Artifact{})
	stop := poll.Every(stillEvery, func() { tell(Making, bundle.Artifact{}) })
	a, err := b.make(ctx, j)
	stop()
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx) // a command that was interrupted reports all kinds of errors
	}
	if err != nil {
		return bundle.Artifact{}, fmt.Errorf("make %s: %w", r.name, err)
	}
	tell(Made, a)
	return a, nil
}

// make runs a recipe and stores its artifact in the cache.
func (b builder) make(ctx context.Context, j job) (bundle.Artifact, error) {
	r, w := j.recipe, b.workshop.on(j.recipe.arch)
	work, remove, err := w.temp()
	if err != nil {
		return bundle.Artifact{}, err
	}
	defer remove()
	files, blobs := filepath.Join(work, "files"), filepath.Join(work, "blobs")
	if err := errors.Join(os.Mkdir(files, 0o755), os.Mkdir(blobs, 0o755)); err != nil {
		return bundle.Artifact{}, err
	}
	for _, m := range r.makers {
		if err := m.make(ctx, w, files); err != nil {
			return bundle.Artifact{}, err
		}
	}
	if files, err = r.finish(work, files); err != nil {
		return bundle.Artifact{}, err
	}
	a := bundle.Artifact{
		Name: r.name, Version: r.version, Kind: r.kind(), Group: r.group,
		License: r.license, Module: r.module, Toolchain: r.toolchain(w), Ref: r.ref(),
	}
	if a.Files, err = packAll(ctx, files, blobs, r); err != nil {
		return bundle.Artifact{}, err
	}
	if now, err := r.key(ctx, b.workshop); err != nil || now != j.key {
		return bundle.Artifact{}, errors.Join(errors.New("its sources changed during the build; build it again"), err)
	}
	return a, b.cache.store(blobs, j.key, a)
}

// finish converts the built files to those of the artifact, and returns their
// directory.
func (r recipe) finish(work, files string) (string, error) {
	if r.image == nil {
		return files, nil
	}
	dir := filepath.Join(work, "image")
	if err := os.Mkdir(dir, 0o755); err != nil {
		return "", err
	}
	return dir, r.image.write(cmp.Or(r.arch, runtime.GOARCH), files, filepath.Join(dir, cmp.Or(r.plain, r.name)+".tar"))
}

// packAll compresses the files in dir. Their modes come from the recipe, not from
// the umask of the build.
func packAll(ctx context.Context, dir, blobs string, r recipe) ([]bundle.File, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []bundle.File
	for _, e := range entries {
		f, err := pack(ctx, filepath.Join(dir, e.Name()), blobs, r.level())
		if err != nil {
			return nil, err
		}
		f.Mode = 0o755
		if r.image != nil {
			f.Mode = 0o644
		}
		files = append(files, f)
	}
	return files, nil
}
