// SPDX-License-Identifier: Apache-2.0

package bundlecmd

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/release"
)

type verifyOptions struct{ signers string }

// NewVerifyCommand is `muster verify`, for the next release of muster.
func NewVerifyCommand() *cobra.Command {
	var o verifyOptions
	cmd := &cobra.Command{
		Use:     "verify [DIRECTORY]",
		Short:   "Check the files of a downloaded release",
		Example: "muster verify downloads/",
		Long: "Checks the signature of SHA256SUMS in a directory, and the checksums of the other files there. The public\n" +
			"key is part of muster: a release that was checked once checks the next one. docs/releases.md has the same check\n" +
			"without muster.",
		Args: cobra.MaximumNArgs(1),
		RunE: console.RunE(o.run),
	}
	cmd.Flags().StringVar(&o.signers, "signers", "", "`file` with other public keys, as ssh-keygen has them for allowed signers")
	return cmd
}

func (o *verifyOptions) run(ctx context.Context, s console.Streams, args []string) error {
	keys := release.Keys()
	if o.signers != "" {
		text, err := os.ReadFile(o.signers)
		if err != nil {
			return fmt.Errorf("read the public keys of releases: %w", err)
		}
		keys = release.ParseSigners(string(text))
	}
	checked, err := release.Check(ctx, append(args, ".")[0], keys)
	if err != nil {
		return err
	}
	for _, name := range checked.Files {
		fmt.Fprintln(s.Out, name+": OK")
	}
	for _, name := range checked.Absent {
		fmt.Fprintln(s.Err, name+": not in this directory")
	}
	fmt.Fprintln(s.Out, "signed with the key", checked.Key)
	return nil
}
