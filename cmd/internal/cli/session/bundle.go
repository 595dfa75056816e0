// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/build"
	"github.com/muster-project/muster/internal/bundle/bundles"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/version"
	"github.com/muster-project/muster/internal/version/buildinfo"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/release"
)

// GetBundle downloads the bundle for a version of Kubernetes. If there is no release, a muster from `go install`
// builds one with the add-ons of the inventory, for the architectures of its hosts.
func GetBundle(ctx context.Context, s console.Streams, kubernetes string, inv inventory.Inventory) error {
	g := bundles.Getter{Keys: release.Keys(), Note: func(text string) { console.PrintFolded(s.Err, text) }}
	if buildinfo.Installed() {
		g.Build = func(ctx context.Context, kubernetes, dir string) error {
			architectures, err := Architectures(ctx, s, inv)
			if err != nil {
				s.Warn(fmt.Sprintf("%v\nThe bundle may lack the architecture of a host that was not reached: `muster bundle build --download --arch ARCH` adds one.", err))
			}
			o := build.Options{Kubernetes: kubernetes, Out: dir, Groups: []string{bundle.Core}, IgnoreTree: true, Download: true, Architectures: architectures, Progress: BuildProgress(s)}
			o.Without = []string{workerpool.Program} // until an inventory has pools
			for _, a := range inv.Addons {
				o.Addons = append(o.Addons, a.Name)
			}
			b, err := build.Build(ctx, o)
			if err == nil {
				_, err = complete(ctx, s, b, inv)
			}
			return err
		}
	}
	return g.Get(ctx, kubernetes)
}

// complete adds to the bundle that a muster from `go install` has built what it lacks for an inventory, and some more
// artifacts. It reports whether it has changed the bundle.
func complete(ctx context.Context, s console.Streams, b *bundle.Bundle, inv inventory.Inventory, more ...string) (bool, error) {
	if !buildinfo.Installed() || b == nil || b.Packed() || b.Release() != version.Version || len(inv.BundleKeys) > 0 {
		return false, nil
	}
	wanted := slices.Clone(more)
	for _, a := range inv.Addons {
		wanted = append(wanted, catalogue.Artifacts(a.Name)...)
	}
	if len(inv.Settings.Charts) > 0 {
		wanted = append(wanted, "helm")
	}
	if len(inv.Pools) > 0 {
		wanted = append(wanted, workerpool.Program)
	}
	architectures := b.Architectures()
	wanted = slices.DeleteFunc(wanted, func(name string) bool {
		_, err := b.Lookup(bundle.NameFor(name, architectures[0]))
		return err == nil
	})
	if len(wanted) == 0 {
		return false, nil
	}
	slices.Sort(wanted)
	_, err := build.Build(ctx, build.Options{
		Kubernetes: b.Kubernetes(), Out: b.Dir(), Only: slices.Compact(wanted),
		IgnoreTree: true, Download: true, Architectures: architectures, Progress: BuildProgress(s),
	})
	return true, err
}

// open opens the cluster. It completes its bundle, unless the user has named that or the command does not plan.
func (f *Flags) open(ctx context.Context, s console.Streams, o cluster.Options) (*cluster.Cluster, error) {
	c, err := cluster.Open(f.File, o)
	if err != nil || o.Guest || cmp.Or(f.Bundle, os.Getenv(bundle.DirVariable)) != "" {
		return c, err
	}
	changed, err := complete(ctx, s, c.Pool.Bundle, c.Inventory, f.Artifacts...)
	if !changed {
		return c, nil
	}
	if err := errors.Join(err, c.Close()); err != nil {
		return nil, err
	}
	return cluster.Open(f.File, o)
}

// BuildProgress returns a function that prints the events of a build.
func BuildProgress(s console.Streams) func(build.Event) {
	return func(e build.Event) {
		if e.Stage == build.Making && e.Part > 1 && e.Elapsed < time.Second {
			return // the end of the part before shows that this one begins
		}
		console.PrintFolded(s.Err, eventLine(e))
	}
}

// eventLine is one line of progress.
func eventLine(e build.Event) string {
	what := "bundle"
	if e.Artifact != "" {
		what = e.Artifact + " " + e.Version
	}
	if e.Parts > 1 {
		what = fmt.Sprintf("[%d/%d] %s", e.Part, e.Parts, what)
	}
	seconds := fmt.Sprintf("%.1fs", e.Elapsed.Seconds())
	making, made := "building", "built"
	if e.Download {
		making, made = "downloading and compressing", "downloaded"
	}
	switch e.Stage {
	case build.Noted:
		return what + ": " + e.Reason
	case build.Making:
		if e.Remaining >= time.Minute {
			return fmt.Sprintf("%s: %s (%s), about %.0f min left in all", what, making, seconds, e.Remaining.Minutes())
		}
		return fmt.Sprintf("%s: %s (%s)", what, making, seconds)
	case build.Made:
		return fmt.Sprintf("%s: %s in %s, %s stored, %s unpacked", what, made, seconds, prose.Bytes(e.BlobSize), prose.Bytes(e.Size))
	case build.Cached:
		return fmt.Sprintf("%s: from the cache, %s stored, %s unpacked", what, prose.Bytes(e.BlobSize), prose.Bytes(e.Size))
	case build.Waiting:
		if e.Reason == "" {
			return what + ": waiting, another process builds it"
		}
		return what + ": waiting, " + e.Reason
	default:
		return fmt.Sprintf("%s: %s, %s", what, e.Stage, e.Reason)
	}
}

// Architectures returns those of the hosts that answer. It changes nothing on them.
func Architectures(ctx context.Context, s console.Streams, inv inventory.Inventory) ([]string, error) {
	login, err := SSHOptions(ctx, s)
	if err != nil {
		return nil, err
	}
	c, err := cluster.New("", inv, nil, cluster.Options{Guest: true, Need: cluster.NeedNothing, SSH: login})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Pool.Architectures(ctx)
}
