// SPDX-License-Identifier: Apache-2.0

package addonscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/image"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/text/screen"
	"github.com/muster-project/muster/inventory"
)

// NewImagesCommand returns the command images.
func NewImagesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "images", Short: "Save images, and manage those in the cluster's registry",
		Long: "Manage the images in the registry add-on, which serves nodes that cannot reach any other " +
			"registry. A pod refers to such an image by its original name, or as `image: " + inventory.ClusterRegistry + "/shop/web:1`.\n\n" +
			"`save` needs no add-on: it writes an archive for the inventory's key `images`.",
		SuggestFor: []string{"image", "registry"},
	}
	console.AddGroup(cmd, console.Changing, newImagesPushCommand(), newImagesRemoveCommand())
	console.AddGroup(cmd, console.Reading, newImagesListCommand(), newImagesSaveCommand())
	return cmd
}

// pushFlags are those of `muster images push`.
type pushFlags struct {
	name      string
	replace   bool
	platforms []string
}

type imagesPushOptions struct {
	session.Flags
	push pushFlags
}

func newImagesPushCommand() *cobra.Command {
	var o imagesPushOptions
	cmd := &cobra.Command{
		Use: "push FILE|IMAGE...", Short: "Push images from files, or from other registries",
		Example: "muster images push web.tar nginx:1.29",
		Long: "Push images to the cluster's registry.\n\n" +
			"FILE is an archive from `docker save`, `podman save` or `docker buildx build --output type=oci`, a directory with an " +
			"OCI layout, or - for standard input: `docker save shop/web:1 | muster images push -`. An IMAGE, such as nginx:1.29, " +
			"is copied from its registry with the credentials from `docker login`.\n\n" +
			"The upload goes over SSH, and skips layers that the cluster's registry already has. If the command is interrupted, run it again to resume.",
		Args: cobra.MinimumNArgs(1),
		RunE: o.RunE(session.Reads, o.run),
	}
	o.Add(cmd)
	cmd.Flags().StringVar(&o.push.name, "name", "", "name of the image in the cluster, such as shop/web:1 (default: its original name)")
	cmd.Flags().BoolVar(&o.push.replace, "replace", false, "replace an image that has the same name but different content")
	cmd.Flags().StringSliceVar(&o.push.platforms, "platform", nil, "copy only these platforms of an IMAGE, such as linux/amd64 (default: all)")
	return cmd
}

func (o *imagesPushOptions) run(ctx context.Context, c *session.Session, args []string) error {
	if o.push.name != "" && len(args) > 1 {
		return fmt.Errorf("--name is for one image, and there are %d arguments", len(args))
	}
	r, err := c.Access().Registry(ctx)
	if err != nil {
		return err
	}
	for _, arg := range args {
		if err := o.push.push(ctx, c.Streams, r, arg); err != nil {
			return err
		}
	}
	return nil
}

// push pushes all images of a file, or one of a registry.
func (p pushFlags) push(ctx context.Context, s console.Streams, to image.Registry, arg string) error {
	all, remove, err := p.find(ctx, s.In, arg)
	if err != nil {
		return err
	}
	defer remove()
	for _, i := range all {
		if err := p.pushOne(ctx, s, to, i); err != nil {
			return err
		}
	}
	return nil
}

func (p pushFlags) find(ctx context.Context, in io.Reader, arg string) (all []image.Image, remove func(), err error) {
	if arg == "-" {
		return p.read(ctx, in)
	}
	all, remove, err = image.Open(ctx, arg, p.name)
	isPath := strings.HasPrefix(arg, ".") || strings.HasPrefix(arg, "/") || strings.HasSuffix(arg, ".tar") || strings.HasSuffix(arg, "gz")
	if !errors.Is(err, fs.ErrNotExist) || isPath {
		return all, remove, err
	}
	one, err := image.Fetch(ctx, arg, p.name, p.platforms)
	return []image.Image{one}, func() {}, err
}

// read copies an archive to a file first, because it is read more than once.
func (p pushFlags) read(ctx context.Context, in io.Reader) (all []image.Image, remove func(), err error) {
	f, err := os.CreateTemp("", "muster-images-")
	if err != nil {
		return nil, nil, err
	}
	removeFile := func() { _ = os.Remove(f.Name()) } // in the directory for temporary files
	_, err = io.Copy(f, in)
	if err = errors.Join(err, f.Close()); err != nil {
		removeFile()
		return nil, nil, fmt.Errorf("copy standard input to %s: %w", f.Name(), err)
	}
	all, remove, err = image.Open(ctx, f.Name(), p.name)
	if err != nil {
		removeFile()
		return nil, nil, err
	}
	return all, func() { remove(); removeFile() }, nil
}

func (p pushFlags) pushOne(ctx context.Context, s console.Streams, to image.Registry, i image.Image) error {
	name := to.Host + "/" + i.Name
	var done, all atomic.Int64
	stop := func() {}
	if w, ok := s.Err.(*screen.Writer); ok && w.CanView() {
		stop = w.Show(func(int, int) []string {
			if all.Load() == 0 {
				return []string{name + ": reading the image"}
			}
			return []string{fmt.Sprintf("%s: %s of %s", name, prose.Bytes(done.Load()), prose.Bytes(all.Load()))}
		})
	}
	pushed, err := to.Push(ctx, i, p.replace, func(d, a int64) { done.Store(d); all.Store(a) })
	stop()
	if err != nil {
		return err
	}
	state := "is there already"
	if pushed {
		state = "pushed, " + prose.Bytes(all.Load())
	}
	return s.Resultf("%s: %s", name, state)
}

type imagesListOptions struct{ session.Flags }

func newImagesListCommand() *cobra.Command {
	var o imagesListOptions
	cmd := &cobra.Command{
		Use: "list", Short: "List the images in the cluster's registry", Args: cobra.NoArgs,
		Example: "muster images list",
		RunE:    o.RunE(session.Reads, o.run),
	}
	o.Add(cmd)
	console.AddOutput(cmd, &o.Output)
	return cmd
}

func (o *imagesListOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	r, err := c.Access().Registry(ctx)
	if err != nil {
		return err
	}
	all, err := r.List(ctx)
	if err != nil {
		return err
	}
	return console.PrintAs(c.Out, o.Output, imageList{"muster/images/v1", all}, printImages)
}

// imageList is `muster images list -o json`.
type imageList struct {
	Schema string         `json:"schema"`
	Images []image.Listed `json:"images"`
}

func printImages(out io.Writer, all imageList) error {
	if len(all.Images) == 0 {
		_, err := fmt.Fprintln(out, "The registry has no images: `muster images push` adds some.")
		return err
	}
	var lines strings.Builder
	t := console.NewTable(&lines)
	t.AppendHeader(table.Row{"IMAGE", "SIZE", "PLATFORMS"})
	for _, i := range all.Images {
		t.AppendRow(table.Row{i.Name, prose.Bytes(i.Size), strings.Join(i.Platforms, " ")})
	}
	t.Render()
	_, err := io.WriteString(out, lines.String())
	return err
}

type imagesRemoveOptions struct{ session.Flags }

func newImagesRemoveCommand() *cobra.Command {
	var o imagesRemoveOptions
	cmd := &cobra.Command{
		Use: "remove IMAGE...", Short: "Remove images from the cluster's registry",
		Example: "muster images remove shop/web:1",
		Long: "Remove images from the cluster's registry. An hour after the last change, the registry deletes the layers " +
			"that no remaining image uses. Nodes keep the images that they have already pulled.",
		Args: cobra.MinimumNArgs(1),
		RunE: o.RunE(session.Reads, o.run),
	}
	o.Add(cmd)
	return cmd
}

func (o *imagesRemoveOptions) run(ctx context.Context, c *session.Session, names []string) error {
	r, err := c.Access().Registry(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := r.Delete(ctx, name); err != nil {
			return err
		}
		fmt.Fprintf(c.Out, "%s: removed\n", name)
	}
	return nil
}
