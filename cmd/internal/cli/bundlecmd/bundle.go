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

	"github.com/muster-project/muster/bundle"
	"github.com/muster-project/muster/bundle/build"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/bundles"
	"github.com/muster-project/muster/internal/prose"
	"github.com/muster-project/muster/kubernetes"
)

// NewBundleCommand is `muster bundle`: everything that gets installed, in one
// directory.
func NewBundleCommand() *cobra.Command {
	var choice bundleChoice
	cmd := &cobra.Command{
		Use:   "bundle",
		Short: "Build, list and verify what gets installed",
		Long: "A bundle is a directory, or one file, with everything muster installs: programs and container\n" +
			"images, each with its version, licence, origin and digest. The default is $MUSTER_BUNDLE; without it\n" +
			bundle.PackedName("VERSION", "amd64") + " beside the program muster or in the working directory, and then\n" +
			"muster/bundles/VERSION in the user's cache directory, where `build` and `patch` write it. If there is none, a release of muster downloads its own, from $MUSTER_MIRROR if that is set.",
		Args: cobra.NoArgs,
	}
	cmd.PersistentFlags().StringVar(&choice.kubernetes, "kubernetes", "",
		"`version` of Kubernetes (default that of the inventory file, or without one "+kubernetes.Newest().Version+")")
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
		Long: "Builds each artifact from its sources, or takes it from the cache if nothing it is\n" +
			"made from has changed. What is in the bundle already and not asked for stays in it.",
		Args: cobra.NoArgs,
		RunE: console.RunE(o.run),
	}
	f := cmd.Flags()
	f.StringVar(&o.settings.Out, "out", "", "directory to write it to; $MUSTER_BUNDLE names another default")
	f.StringVar(&o.settings.Cache, "cache", "", "directory of finished artifacts (default muster/bundle in the user's cache directory)")
	f.StringVar(&o.settings.Source, "source", "", "muster's source tree (default the one around the working directory)")
	f.StringVar(&o.settings.From, "from", "", "directory or http(s) URL of release files to take instead of building (docs/bundle.md)")
	f.BoolVar(&o.settings.Download, "download", false, "take the release files that can be reached, from $MUSTER_MIRROR if that is set, and compile the rest")
	f.StringSliceVar(&o.settings.Groups, "group", []string{bundle.Core, bundle.Test}, "groups to build: core, test, client (crictl, helm, k9s), peer")
	f.StringSliceVar(&o.settings.Architectures, "arch", nil, "architectures of the hosts: amd64, arm64 (default that of this computer)")
	f.StringSliceVar(&o.settings.Addons, "addons", nil, "add-ons to build, or all (default those of the inventory file and of the bundle)")
	f.StringSliceVar(&o.settings.Only, "only", nil, "artifacts to build, instead of groups")
	f.StringVar(&o.settings.Checksums, "checksums", "", checksumsUsage)
	f.StringSliceVar(&o.check, "check-reproducible", nil, "build these artifacts twice, from nothing and in other places, and compare their digests")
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
			errs = append(errs, fmt.Errorf("%s/%s: sha256 %s once, %s again: its build depends on time or place", r.Artifact, r.File, r.First, r.Second))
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
		Short:   "Read a whole bundle and name all that is damaged or missing",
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
		return fmt.Errorf("verify bundle %s: %d faults; %s", b.Dir(), len(faults), repairHint(b))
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
