// SPDX-License-Identifier: Apache-2.0

package build

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/download"
	"github.com/muster-project/muster/internal/system/computer"
)

// probeTimeout is how long the servers of release files, all at once, may take to show that they have them.
const probeTimeout = 8 * time.Second

var errNoAnswer = fmt.Errorf("no answer within %s", probeTimeout)

// chooseMakers decides for each recipe whether it is downloaded or compiled.
func (b builder) chooseMakers(ctx context.Context, recipes []recipe) ([]recipe, error) {
	choose, err := b.chooser()
	if err != nil {
		return nil, err
	}
	recipes = slices.Clone(recipes)
	reasons := make([]error, len(recipes))
	var probes sync.WaitGroup
	for i, r := range recipes {
		if r.release != nil {
			probes.Go(func() { recipes[i], reasons[i] = choose(ctx, r) })
		}
	}
	probes.Wait()
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	var compiled []string
	for i, reason := range reasons {
		if reason != nil {
			compiled = append(compiled, recipes[i].name)
		}
	}
	if compiled != nil {
		b.options.Progress(Event{Stage: Noted, Reason: fmt.Sprintf("no release files are available for %s, which are compiled instead (%v)", strings.Join(compiled, ", "), cmp.Or(reasons...))})
	}
	b.dropShell(ctx, recipes)
	return recipes, nil
}

// A chooser returns the recipe to use. Its error is the reason why a wanted download is not possible.
type chooser func(context.Context, recipe) (recipe, error)

func (b builder) chooser() (chooser, error) {
	o := b.options
	origin, err := download.Public()
	switch {
	case o.From != "":
		origin, err = download.Parse(o.From)
	case !o.Download:
		return b.keepDownloads(), nil
	}
	if err != nil {
		return nil, err
	}
	origin.Client = o.Client
	f, err := newFetch(origin, o.Checksums)
	switch {
	case o.From != "":
		return f.required, err
	case err != nil && o.Checksums == "": // a mirror with http, which can still have signed bundles
		return func(_ context.Context, r recipe) (recipe, error) { return r, err }, nil
	}
	f.immutable = f.checksums == nil
	return func(ctx context.Context, r recipe) (recipe, error) {
		if downloaded := f.of(r.release.files).replace(r); b.isCached(ctx, downloaded) {
			return downloaded, nil
		}
		return f.of(r.release.files).ifAvailable(ctx, r)
	}, err
}

// keepDownloads keeps what Options.Download has put into the bundle: adding an add-on must not compile Kubernetes.
func (b builder) keepDownloads() chooser {
	var present []bundle.Artifact
	if old, err := bundle.Open(b.options.Out); err == nil {
		present = old.Artifacts()
	}
	return func(ctx context.Context, r recipe) (recipe, error) {
		downloaded := fetch{files: r.release.files, immutable: true}.replace(r)
		was := func(a bundle.Artifact) bool { return a.Name == r.name && strings.HasPrefix(a.Module, releasedPrefix) }
		if slices.ContainsFunc(present, was) && b.isCached(ctx, downloaded) {
			return downloaded, nil
		}
		return r, nil
	}
}

func (b builder) isCached(ctx context.Context, r recipe) bool {
	key, err := r.key(ctx, b.workshop)
	if err != nil {
		return false
	}
	_, ok := b.cache.load(r.name, key)
	return ok
}

// required is the chooser for Options.From, where a missing file fails the build.
func (f fetch) required(ctx context.Context, r recipe) (recipe, error) {
	f.files = r.release.files
	if legacy := r.release.legacy; legacy != nil && f.origin.Check(ctx, legacy[0].path) == nil {
		f.files = legacy
	}
	if r.release.optional {
		return f.ifAvailable(ctx, r)
	}
	return f.replace(r), nil
}

// ifAvailable downloads a release unless its first file or its checksum is missing, or there is no network.
// A server that is busy or slow is no reason for half an hour of compiling.
func (f fetch) ifAvailable(ctx context.Context, r recipe) (recipe, error) {
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	ctx, cancel := context.WithTimeoutCause(ctx, probeTimeout, errNoAnswer)
	defer cancel()
	err := f.origin.Check(ctx, f.files[0].path)
	if err == nil {
		_, err = f.checksum(ctx, f.files[0])
	}
	if slow := ctx.Err() != nil && connected.Load(); err != nil && !slow && !errors.Is(err, download.ErrBusy) {
		return r, err
	}
	return f.replace(r), nil
}

// dropShell leaves busybox out of the sample's image on a computer without apt, or whose apt cannot get the package for
// the hosts' architecture. A bundle that is compiled whole on Debian has to be reproducible, and fails instead.
func (b builder) dropShell(ctx context.Context, recipes []recipe) {
	if computer.UsesApt() && !slices.ContainsFunc(recipes, func(r recipe) bool { return r.downloaded }) {
		return
	}
	for i, r := range recipes {
		if r.plain != "agnhost" {
			continue
		}
		if !b.isCached(ctx, r) && !hasBusybox(ctx, b.workshop.on(r.arch)) {
			recipes[i] = withoutShell(r)
			b.options.Progress(Event{Stage: Noted, Reason: "the sample's image " + r.name + " gets no shell, which needs Debian's package busybox-static"})
		}
	}
}

// hasBusybox tries the download, as Debian deletes the files that an old list of packages names.
func hasBusybox(ctx context.Context, w *workshop) bool {
	dir, remove, err := w.temp()
	if err != nil {
		return false
	}
	defer remove()
	return busybox().make(ctx, w, dir) == nil
}
