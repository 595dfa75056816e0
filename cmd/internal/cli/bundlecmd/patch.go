// SPDX-License-Identifier: Apache-2.0

package bundlecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/build"
	"github.com/muster-project/muster/internal/bundle/bundles"
	"github.com/muster-project/muster/internal/bundle/download"
	"github.com/muster-project/muster/internal/cmdline"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/inventory"
)

type bundlePatchOptions struct {
	patch  build.Patch
	choice *bundleChoice
}

func newBundlePatchCommand(choice *bundleChoice) *cobra.Command {
	o := bundlePatchOptions{choice: choice}
	cmd := &cobra.Command{
		Use:   "patch PROJECT=VERSION...",
		Short: "Add a patch release of Kubernetes, containerd or runc",
		Long: "Create a bundle with a patch release of Kubernetes, containerd or runc. muster downloads the upstream release files " +
			"and verifies their SHA256 checksums. All other binaries are taken from the current bundle.\n\n" +
			"The command does not need Go, and changes no host. To download from a mirror, set $MUSTER_MIRROR to a directory or URL.",
		Example: "muster bundle patch kubernetes=1.37.4 && muster upgrade 1.37.4\nmuster bundle patch containerd=2.4.4 runc=1.6.2 && muster apply",
		Args:    cobra.MinimumNArgs(1),
		RunE:    console.RunE(o.run),
	}
	session.AddBundle(cmd, &choice.dir)
	cmd.Flags().StringVar(&o.patch.Out, "out", "", "directory to write the bundle to (default muster/bundles/VERSION in the user's cache directory)")
	cmd.Flags().StringVar(&o.patch.Checksums, "checksums", "", checksumsUsage)
	return cmd
}

const checksumsUsage = "file with the SHA256 of each release file, in sha256sum format; required for http URLs"

func (o *bundlePatchOptions) run(ctx context.Context, s console.Streams, args []string) error {
	o.patch.Versions, o.patch.Progress = map[string]string{}, session.BuildProgress(s)
	for _, arg := range args {
		project, version, found := strings.Cut(arg, "=")
		if _, twice := o.patch.Versions[project]; !found || twice {
			return fmt.Errorf("invalid argument %q: want PROJECT=VERSION once for each project, such as kubernetes=%s", arg, kubernetes.Newest().Version)
		}
		o.patch.Versions[project] = strings.TrimPrefix(version, "v")
	}
	if err := o.patch.Validate(); err != nil {
		return err
	}
	inv, err := defaultInventory()
	if err != nil {
		return fmt.Errorf("read bundleKeys: %w", err)
	}
	finder := bundles.Finder{Path: o.choice.dir, Kubernetes: o.choice.versionFor(inv), Keys: inv.BundleKeys}
	base, err := o.base(ctx, s, finder)
	if err != nil {
		return err
	}
	if err := o.keepPatches(base, finder); err != nil {
		return err
	}
	console.PrintFolded(s.Err, "Downloading and compressing the release files; the rest is from "+base.Dir())
	b, err := o.patch.Apply(ctx, base)
	if errors.Is(err, download.ErrNotFound) {
		return fmt.Errorf("release files of %s not found: check the version, and that a mirror has them\n%w", strings.Join(args, " or "), err)
	}
	if err != nil {
		return fmt.Errorf("patch bundle: %w", err)
	}
	if err := s.Resultf("bundle %s in %s", b.Version(), b.Dir()); err != nil {
		return err
	}
	printNextSteps(s, b, inv)
	return nil
}

// base opens the bundle to patch. That of the new version comes first, as it may have other patches already.
func (o *bundlePatchOptions) base(ctx context.Context, s console.Streams, f bundles.Finder) (b *bundle.Bundle, err error) {
	versions := []string{f.Kubernetes}
	if next := o.patch.Versions["kubernetes"]; next != "" {
		versions = []string{next, f.Kubernetes, kubernetes.Nearest(next).Version}
	}
	f.Get = getter(ctx, s)
	for _, f.Kubernetes = range versions {
		if b, err = f.Open(); !bundles.Missing(err) {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	b, note := f.OfThisRelease(b)
	if note != "" {
		console.PrintFolded(s.Err, note)
	}
	return b, nil
}

// keepPatches adds the patches that the present bundle has and base lacks, except for projects that the user has named.
func (o *bundlePatchOptions) keepPatches(base *bundle.Bundle, f bundles.Finder) error {
	present, err := f.Open()
	if bundles.Missing(err) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, patch := range bundles.Lacks(base, present) {
		project, version, _ := strings.Cut(patch, "=")
		o.patch.Versions[project] = cmp.Or(o.patch.Versions[project], version)
	}
	return nil
}

func printNextSteps(s console.Streams, b *bundle.Bundle, inv inventory.Inventory) {
	if len(inv.BundleKeys) > 0 {
		fmt.Fprintf(s.Err, "The inventory has bundleKeys, so sign it:\n  %s\n", cmdline.Quote("ssh-keygen", "-Y", "sign", "-n", bundle.SignatureNamespace, "-f", "KEY", filepath.Join(b.Dir(), "index.json")))
	}
	if used, err := bundles.Open("", b.Kubernetes()); err != nil || used.Version() != b.Version() {
		fmt.Fprintf(s.Err, "It is not the default bundle, so name it for all later commands:\n  export %s=%s\n", bundle.DirVariable, cmdline.Quote(b.Dir()))
	}
	if inv.Kubernetes == b.Kubernetes() {
		fmt.Fprintln(s.Err, "`muster apply` installs it.")
	} else {
		fmt.Fprintf(s.Err, "`muster upgrade %s` installs it.\n", b.Kubernetes())
	}
}
