// SPDX-License-Identifier: Apache-2.0

package inventorycmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/inventoryfile/schema"
)

func newInventorySchemaCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON schema of inventory files, for editors",
		Long: "Print a JSON schema that editors use to complete and validate inventory files. Save the schema to " +
			"a file, and refer to that file in the first line of the inventory:\n\n" +
			"# yaml-language-server: $schema=muster.schema.json",
		Example: "muster inventory schema > muster.schema.json",
		Args:    cobra.NoArgs,
		RunE:    console.RunE(runInventorySchema),
	}
}

func runInventorySchema(_ context.Context, s console.Streams, _ []string) error {
	text, err := schema.JSON()
	if err != nil {
		return err
	}
	_, err = s.Out.Write(text)
	return err
}
