// SPDX-License-Identifier: Apache-2.0

package addonscmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/cmd/internal/imagelist"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/image"
	"github.com/muster-project/muster/internal/image/imagearchive"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
)

type imagesSaveOptions struct {
	session.Flags
	to            string
	architectures []string
	skip          []string
}

func newImagesSaveCommand() *cobra.Command {
	var o imagesSaveOptions
	cmd := &cobra.Command{
		Use: "save [IMAGE...]", Short: "List the images of manifests and charts, or save them",
		Example: "muster images save\nmuster images save --to images.tar --arch amd64 busybox:1.37",
		Long: "List the images of the inventory's manifests and charts, and each IMAGE. With --to, save them from their registries " +
			"to an archive, with the credentials from `docker login`. Name the archive in the inventory's key `images`, and nodes " +
			"have the images before their first pod starts.\n\n" +
			"Charts are rendered by the helm in your PATH. Add an IMAGE for each one that an operator starts by itself. " +
			"The command needs no cluster, and connects to the hosts only to read their architectures.",
		RunE: console.RunE(o.run),
	}
	o.AddFile(cmd)
	session.AddConnection(cmd)
	cmd.Flags().StringVar(&o.to, "to", "", "archive to write (default: only list the images)")
	cmd.Flags().StringSliceVar(&o.architectures, "arch", nil, "architectures to save, such as amd64 (default: those of the hosts)")
	cmd.Flags().StringSliceVar(&o.skip, "skip", nil, "images to leave out")
	return cmd
}

func (o *imagesSaveOptions) run(ctx context.Context, s console.Streams, more []string) error {
	for _, arch := range o.architectures {
		if !slices.Contains(bundle.Architectures(), arch) {
			return fmt.Errorf("--arch: muster does not support %q: choose from %s", arch, strings.Join(bundle.Architectures(), ", "))
		}
	}
	if i := slices.IndexFunc(more, isArchiveName); i >= 0 {
		return fmt.Errorf("%s is not the name of an image: write --to %[1]s", more[i])
	}
	inv, _, err := inventoryfile.ReadInstalled(o.File)
	if err != nil {
		return err
	}
	names, err := o.list(ctx, inv, more)
	if err != nil {
		return err
	}
	if o.to == "" {
		return console.PrintLines(s.Out, names)
	}
	if len(o.architectures) == 0 {
		if o.architectures, err = session.Architectures(ctx, s, inv); err != nil {
			return fmt.Errorf("read the architectures of the hosts: %w; name them with --arch instead", err)
		}
	}
	if err := o.save(ctx, s, names); err != nil {
		return err
	}
	return s.Resultf("%s has %s. Nodes get them if the inventory's key `images` lists this file.", o.to, prose.Plural(len(names), "image"))
}

func isArchiveName(arg string) bool {
	return !strings.Contains(arg, ":") && slices.Contains([]string{".tar", ".tgz", ".gz"}, filepath.Ext(arg))
}

// list returns full names, sorted. It leaves out the images in the cluster's own registry.
func (o *imagesSaveOptions) list(ctx context.Context, inv inventory.Inventory, more []string) ([]string, error) {
	found, err := imagelist.Of(ctx, inv)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, name := range slices.Concat(found, more) {
		name = imagearchive.Normalize(name)
		skipped := slices.ContainsFunc(o.skip, func(skip string) bool { return imagearchive.Normalize(skip) == name })
		if !skipped && !strings.HasPrefix(name, inventory.ClusterRegistry+"/") {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("the manifests and charts of %s have no images to save: name some as arguments", o.File)
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// save replaces the archive only when the new one is complete.
func (o *imagesSaveOptions) save(ctx context.Context, s console.Streams, names []string) error {
	f, err := atomicfile.Create(filepath.Dir(o.to))
	if err != nil {
		return err
	}
	defer f.Discard()
	err = image.Save(ctx, f, names, o.architectures, func(image string, has []string) {
		s.Notef("%s: saved for %s", image, strings.Join(has, ", "))
		for _, arch := range o.architectures {
			if !slices.Contains(has, arch) {
				s.Warn(fmt.Sprintf("the registry does not have %s for %s", image, arch))
			}
		}
	})
	if err != nil {
		return errors.Join(err, fmt.Errorf("%s was not written: run the command again, or leave an image out with --skip", o.to))
	}
	return f.Commit(o.to, 0o644)
}
