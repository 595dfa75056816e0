// SPDX-License-Identifier: Apache-2.0

package bundlecmd

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundles"
)

// repairHint returns what to do about a damaged bundle.
func repairHint(b *bundle.Bundle) string {
	if b.Packed() {
		return "copy or download the file again"
	}
	return fmt.Sprintf("`muster bundle build --out %s` repairs it", b.Dir())
}

type bundlePackOptions struct {
	to     string
	choice *bundleChoice
}

func newBundlePackCommand(choice *bundleChoice) *cobra.Command {
	o := bundlePackOptions{choice: choice}
	cmd := &cobra.Command{
		Use:     "pack",
		Short:   "Write a bundle to one file, for another computer",
		Example: "muster bundle pack --to offline/",
		Long: "Pack a bundle into one file that you can copy to another computer. The file is no larger than the " +
			"bundle's directory, and includes the signature if the bundle is signed.\n\n" +
			"You do not need to unpack the file. muster finds it next to the muster executable or in the working directory. For any other location, use --bundle.",
		Args: cobra.NoArgs,
		RunE: console.RunE(o.run),
	}
	session.AddBundle(cmd, &choice.dir)
	cmd.Flags().StringVar(&o.to, "to", ".", "directory to write to")
	return cmd
}

func (o *bundlePackOptions) run(ctx context.Context, s console.Streams, _ []string) error {
	b, err := o.choice.open(ctx, s)
	if err != nil {
		return err
	}
	path := filepath.Join(o.to, bundle.PackedName(b.Kubernetes(), b.Architectures()...))
	if old, err := bundle.Open(path); err == nil && old.Release() == b.Release() && bundles.Lacks(old, b) != nil {
		return fmt.Errorf("%s is the bundle before its patches, and may be the release's only copy: name another directory with --to, or delete it", path)
	}
	if err := b.Pack(ctx, path); err != nil {
		return err
	}
	_, err = fmt.Fprintln(s.Out, path)
	return err
}
