// SPDX-License-Identifier: Apache-2.0

package bundlecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundles"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/inventory"
)

// bundleChoice has the flags with which commands about bundles choose one.
type bundleChoice struct {
	dir        string // --bundle
	kubernetes string // --kubernetes
}

// version returns the version of Kubernetes that --kubernetes names, or else that of the
// inventory file, or the newest if there is no such file.
func (c bundleChoice) version() (string, error) {
	if c.kubernetes != "" {
		return c.kubernetes, nil
	}
	inv, err := defaultInventory()
	if err != nil {
		return "", fmt.Errorf("read the version of Kubernetes, which --kubernetes can name too: %w", err)
	}
	return c.versionFor(inv), nil
}

// versionFor is version for an inventory that was read already.
func (c bundleChoice) versionFor(inv inventory.Inventory) string {
	return cmp.Or(c.kubernetes, inv.Kubernetes, kubernetes.Newest().Version)
}

// addons returns the add-ons of the inventory file. Without a file, or with one that has faults,
// there are none: version reports that if it matters.
func (c bundleChoice) addons() []string {
	var names []string
	inv, _ := defaultInventory()
	for _, a := range inv.Addons {
		names = append(names, a.Name)
	}
	return names
}

// defaultInventory returns the inventory, or an empty one if the file is missing.
func defaultInventory() (inventory.Inventory, error) {
	inv, err := inventoryfile.Read(inventoryfile.Default())
	if errors.Is(err, fs.ErrNotExist) {
		return inventory.Inventory{}, nil
	}
	return inv, err
}

func getter(ctx context.Context, s console.Streams) func(kubernetes string) error {
	return func(kubernetes string) error {
		inv, _ := defaultInventory() // with faults in it, a build has no add-ons
		return session.GetBundle(ctx, s, kubernetes, inv)
	}
}

// open opens the bundle. A directory that is named needs no version.
func (c bundleChoice) open(ctx context.Context, s console.Streams) (*bundle.Bundle, error) {
	if c.dir == "" && os.Getenv(bundle.DirVariable) == "" {
		version, err := c.version()
		if err != nil {
			return nil, err
		}
		return bundles.Finder{Kubernetes: version, Get: getter(ctx, s)}.Open()
	}
	b, err := bundles.Open(c.dir, c.kubernetes)
	if err == nil && c.kubernetes != "" && b.Kubernetes() != c.kubernetes {
		return nil, fmt.Errorf("bundle %s has Kubernetes %s, not %s: omit --kubernetes, or name another bundle with --bundle", b.Dir(), b.Kubernetes(), c.kubernetes)
	}
	return b, err
}

// versionView is a version of Kubernetes in `muster bundle versions -o json`.
type versionView struct {
	Kubernetes string `json:"kubernetes"`
	Buildable  bool   `json:"buildable"` // from sources
	Directory  string `json:"directory"`
	Bundle     string `json:"bundle,omitempty"` // version of the bundle; empty: there is none
	Path       string `json:"path,omitempty"`   // of the bundle, which may be a downloaded file
}

type bundleVersionsOptions struct{ output console.Format }

func newBundleVersionsCommand() *cobra.Command {
	var o bundleVersionsOptions
	cmd := &cobra.Command{
		Use:     "versions",
		Short:   "List versions of Kubernetes and their bundles",
		Example: "muster bundle versions",
		Args:    cobra.NoArgs,
		RunE:    console.RunE(o.run),
	}
	console.AddOutput(cmd, &o.output)
	return cmd
}

func (o *bundleVersionsOptions) run(_ context.Context, s console.Streams, _ []string) error {
	views, err := versionViews(s.Warn)
	if err != nil {
		return err
	}
	if o.output.Structured() {
		return console.Encode(s.Out, o.output, struct {
			Schema   string        `json:"schema"`
			Versions []versionView `json:"versions"`
		}{"muster/bundle-versions/v1", views})
	}
	return printVersions(s.Out, views)
}

// versionViews returns the versions that muster builds, and then others that have a bundle
// beside theirs. It warns of a bundle outside those directories that cannot be read.
func versionViews(warn func(string)) ([]versionView, error) {
	dir, err := bundle.CacheDir()
	if err != nil {
		return nil, err
	}
	var views []versionView
	for _, r := range kubernetes.Releases() {
		views = append(views, versionView{Kubernetes: r.Version, Buildable: true, Directory: filepath.Join(dir, r.Version)})
	}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list bundles: %w", err)
	}
	for _, e := range entries {
		if kubernetes.Supported(e.Name()) && kubernetes.Nearest(e.Name()).Version != e.Name() {
			views = append(views, versionView{Kubernetes: e.Name(), Directory: filepath.Join(dir, e.Name())})
		}
	}
	for i, v := range views {
		b, err := bundle.Open(v.Directory)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if used, err := bundles.OpenStored(v.Kubernetes); err == nil {
			b = used
		} else if !bundles.Missing(err) {
			warn(err.Error())
		}
		if b != nil {
			views[i].Bundle, views[i].Path = b.Version(), b.Dir()
		}
	}
	return views, nil
}

func printVersions(out io.Writer, views []versionView) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "KUBERNETES\tBUNDLE\tDIRECTORY")
	for _, v := range views {
		state := v.Bundle
		if state == "" {
			state = "not built"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", v.Kubernetes, state, cmp.Or(v.Path, v.Directory))
	}
	return w.Flush()
}
