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
		Long: "Verify the signature of SHA256SUMS in a directory, and the checksums of the other files there.\n\n" +
			"muster trusts the release keys that it was built with, so a release that you have verified can verify the next one. If your build has no " +
			"release key, pass one with --signers. `muster help releases` shows how to do the same check without muster.",
		Args: cobra.MaximumNArgs(1),
		RunE: console.RunE(o.run),
	}
	cmd.Flags().StringVar(&o.signers, "signers", "", "`file` with public keys to trust instead of the built-in keys, in ssh-keygen's allowed signers format")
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
