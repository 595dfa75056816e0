// SPDX-License-Identifier: Apache-2.0

// Package bundlecmd has the commands for bundles and releases.
package bundlecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/build"
	"github.com/muster-project/muster/internal/bundle/bundles"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/text/prose"
)

// NewBundleCommand is `muster bundle`: everything that gets installed, in one
// directory.
func NewBundleCommand() *cobra.Command {
	var choice bundleChoice
	cmd := &cobra.Command{
		Use:   "bundle",
		Short: "Build, list and verify what gets installed",
		Long: "Build and inspect bundles. A bundle is a directory or a single file with all binaries and container " +
			"images that muster installs, each with its version, licence, origin and digest.\n\n" +
			"By default muster uses the bundle in $MUSTER_BUNDLE. If that variable is not set, muster looks for " +
			bundle.PackedName("VERSION", "amd64") + " next to its own executable and in the working directory, and then for " +
			"muster/bundles/VERSION in the user's cache directory, where `build` and `patch` write bundles. " +
			"If no bundle is found, a release build of muster downloads its bundle, from $MUSTER_MIRROR if that variable is set.",
		Args: cobra.NoArgs,
	}
	cmd.PersistentFlags().StringVar(&choice.kubernetes, "kubernetes", "",
		"`version` of Kubernetes (default: the inventory's version or, without an inventory, "+kubernetes.Newest().Version+")")
	cmd.AddCommand(newBundleBuildCommand(&choice), newBundlePatchCommand(&choice), newBundleVersionsCommand(), newBundleListCommand(&choice),
		newBundleVerifyCommand(&choice), newBundleExtractCommand(&choice), newBundlePackCommand(&choice), newBundleSBOMCommand(&choice))
	return cmd
}

type bundleBuildOptions struct {
	settings build.Options
	check    []string
	choice   *bundleChoice
}

func newBundleBuildCommand(choice *bundleChoice) *cobra.Command {
	o := bundleBuildOptions{choice: choice}
	cmd := &cobra.Command{
		Use:     "build",
		Short:   "Build or update a bundle",
		Example: "muster bundle build\nmuster bundle build --arch amd64,arm64 --addons all",
		Long: "Build or update a bundle. Each artifact is built from source, or taken from the cache if its inputs have not " +
			"changed. Artifacts that are already in the bundle stay there, even if you do not request them.",
		Args: cobra.NoArgs,
		RunE: console.RunE(o.run),
	}
	f := cmd.Flags()
	f.StringVar(&o.settings.Out, "out", "", "directory to write the bundle to; $MUSTER_BUNDLE overrides the default")
	f.StringVar(&o.settings.Cache, "cache", "", "cache directory for built artifacts (default muster/bundle in the user's cache directory)")
	f.StringVar(&o.settings.Source, "source", "", "muster's source tree (default: the tree that contains the working directory)")
	f.StringVar(&o.settings.From, "from", "", "directory or http(s) URL with release files to use instead of compiling (see: muster help bundle-guide)")
	f.BoolVar(&o.settings.Download, "download", false, "download the release files that are reachable, from $MUSTER_MIRROR if it is set, and compile the rest")
	f.StringSliceVar(&o.settings.Groups, "group", []string{bundle.Core, bundle.Test}, "groups to build: core, test, client (crictl, helm, k9s), peer")
	f.StringSliceVar(&o.settings.Architectures, "arch", nil, "architectures of the hosts: amd64, arm64 (default: this computer's architecture)")
	f.StringSliceVar(&o.settings.Addons, "addons", nil, "add-ons to build, or all (default: the add-ons in the inventory file and in the bundle)")
	f.StringSliceVar(&o.settings.Only, "only", nil, "artifacts to build, instead of groups")
	f.StringVar(&o.settings.Checksums, "checksums", "", checksumsUsage)
	f.StringSliceVar(&o.check, "check-reproducible", nil, "build these artifacts twice from scratch, in different directories, and compare their digests")
	return cmd
}

func (o *bundleBuildOptions) run(ctx context.Context, s console.Streams, _ []string) error {
	o.settings.Progress = session.BuildProgress(s)
	var err error
	if o.settings.Kubernetes, err = o.choice.version(); err != nil {
		return fmt.Errorf("build bundle: %w", err)
	}
	if o.settings.Addons == nil {
		o.settings.Addons = o.choice.addons()
	}
	if len(o.check) > 0 {
		return checkReproducible(ctx, s, o.settings, o.check)
	}
	begin := time.Now()
	before, noBundle := bundles.Open(o.settings.Out, o.settings.Kubernetes)
	b, err := build.Build(ctx, o.settings)
	if err != nil {
		return fmt.Errorf("build bundle: %w", err)
	}
	if noBundle == nil && bundles.Lacks(b, before) != nil {
		s.Notef("The build has the pinned versions: `muster bundle patch %s` adds the patches again.", strings.Join(bundles.Lacks(b, before), " "))
	}
	return s.Resultf("bundle %s in %s: %d artifacts, %s stored, %s unpacked, built in %s", b.Version(), b.Dir(),
		len(b.Artifacts()), prose.Bytes(total(b, bundle.Artifact.BlobSize)), prose.Bytes(total(b, bundle.Artifact.Size)),
		time.Since(begin).Round(100*time.Millisecond))
}

func checkReproducible(ctx context.Context, s console.Streams, settings build.Options, names []string) error {
	results, err := build.CheckReproducible(ctx, settings, names)
	if err != nil {
		return fmt.Errorf("check that builds repeat: %w", err)
	}
	var errs []error
	for _, r := range results {
		fmt.Fprintf(s.Out, "%s/%s: %s\n", r.Artifact, r.File, r.First)
		if r.First != r.Second {
			errs = append(errs, fmt.Errorf("%s/%s: sha256 %s in the first build and %s in the second: the build is not reproducible", r.Artifact, r.File, r.First, r.Second))
		}
	}
	return errors.Join(errs...)
}

type bundleListOptions struct {
	output console.Format
	choice *bundleChoice
}

func newBundleListCommand(choice *bundleChoice) *cobra.Command {
	o := bundleListOptions{choice: choice}
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the artifacts of a bundle",
		Example: "muster bundle list",
		Args:    cobra.NoArgs,
		RunE:    console.RunE(o.run),
	}
	session.AddBundle(cmd, &choice.dir)
	console.AddOutput(cmd, &o.output)
	return cmd
}

func (o *bundleListOptions) run(ctx context.Context, s console.Streams, _ []string) error {
	b, err := o.choice.open(ctx, s)
	if err != nil {
		return err
	}
	if o.output.Structured() {
		return console.Encode(s.Out, o.output, newBundleJSON(b))
	}
	return listTable(s.Out, b)
}

type bundleVerifyOptions struct{ choice *bundleChoice }

func newBundleVerifyCommand(choice *bundleChoice) *cobra.Command {
	o := bundleVerifyOptions{choice: choice}
	cmd := &cobra.Command{
		Use:     "verify",
		Short:   "Check a whole bundle for damaged or missing files",
		Example: "muster bundle verify",
		Args:    cobra.NoArgs,
		RunE:    console.RunE(o.run),
	}
	session.AddBundle(cmd, &choice.dir)
	return cmd
}

func (o *bundleVerifyOptions) run(ctx context.Context, s console.Streams, _ []string) error {
	b, err := o.choice.open(ctx, s)
	if err != nil {
		return err
	}
	faults := b.Verify(ctx)
	for _, f := range faults {
		fmt.Fprintln(s.Out, f)
	}
	if len(faults) > 0 {
		return fmt.Errorf("verify bundle %s: %d errors; %s", b.Dir(), len(faults), repairHint(b))
	}
	return s.Resultf("bundle %s in %s: %d artifacts are whole", b.Version(), b.Dir(), len(b.Artifacts()))
}

func listTable(out io.Writer, b *bundle.Bundle) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tVERSION\tKIND\tGROUP\tUNPACKED\tSTORED\tLICENCE\tFROM")
	for _, a := range b.Artifacts() {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", a.Name, a.Version, a.Kind, a.Group, prose.Bytes(a.Size()), prose.Bytes(a.BlobSize()), a.License, a.Module)
	}
	return w.Flush()
}

// bundleJSON is what `bundle list -o json` prints. Programs read it: fields are
// added, never renamed or removed, within a schema.
type bundleJSON struct {
	Schema     string         `json:"schema"` // muster/bundle/v1
	Directory  string         `json:"directory"`
	Version    string         `json:"version"`
	Kubernetes string         `json:"kubernetes"`
	Artifacts  []artifactJSON `json:"artifacts"`
}

type artifactJSON struct {
	Name      string     `json:"name"`
	Version   string     `json:"version"`
	Kind      string     `json:"kind"`
	Group     string     `json:"group"`
	License   string     `json:"license"`
	Module    string     `json:"module"`
	Toolchain string     `json:"toolchain,omitempty"`
	Ref       string     `json:"ref,omitempty"`
	Files     []fileJSON `json:"files"`
}

type fileJSON struct {
	Name     string `json:"name"`
	Mode     string `json:"mode"` // octal
	SHA256   string `json:"sha256"`
	Size     int64  `json:"size"` // bytes
	Blob     string `json:"blob"` // sha256 of the stored blob
	BlobSize int64  `json:"blobSize"`
}

func newBundleJSON(b *bundle.Bundle) bundleJSON {
	doc := bundleJSON{Schema: "muster/bundle/v1", Directory: b.Dir(), Version: b.Version(), Kubernetes: b.Kubernetes(), Artifacts: []artifactJSON{}}
	for _, a := range b.Artifacts() {
		aj := artifactJSON{
			Name: a.Name, Version: a.Version, Kind: string(a.Kind), Group: a.Group,
			License: a.License, Module: a.Module, Toolchain: a.Toolchain, Ref: a.Ref,
		}
		for _, f := range a.Files {
			aj.Files = append(aj.Files, fileJSON{f.Name, fmt.Sprintf("%04o", f.Mode.Perm()), f.SHA256, f.Size, f.Blob, f.BlobSize})
		}
		doc.Artifacts = append(doc.Artifacts, aj)
	}
	return doc
}

func total(b *bundle.Bundle, size func(bundle.Artifact) int64) int64 {
	var n int64
	for _, a := range b.Artifacts() {
		n += size(a)
	}
	return n
}
