// SPDX-License-Identifier: Apache-2.0

package bundlecmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/bundle/sbom"
	"github.com/muster-project/muster/internal/version"
)

type bundleSBOMOptions struct{ choice *bundleChoice }

func newBundleSBOMCommand(choice *bundleChoice) *cobra.Command {
	o := bundleSBOMOptions{choice: choice}
	cmd := &cobra.Command{
		Use:     "sbom [PROGRAM...]",
		Short:   "Print a software bill of materials, for scanners",
		Example: "muster bundle sbom > sbom.json",
		Long: "Print a software bill of materials as CycloneDX JSON. It lists every binary and image in the bundle with its licence, origin, " +
			"checksum and linked Go modules. To include muster's own executables, pass their paths as arguments.",
		Args: cobra.ArbitraryArgs,
		RunE: console.RunE(o.run),
	}
	session.AddBundle(cmd, &choice.dir)
	return cmd
}

func (o *bundleSBOMOptions) run(ctx context.Context, s console.Streams, programs []string) error {
	b, err := o.choice.open(ctx, s)
	if err != nil {
		return err
	}
	return sbom.Write(s.Out, version.Version, b, programs)
}
