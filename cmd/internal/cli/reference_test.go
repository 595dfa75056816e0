// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/internal/testutil/golden"
)

const referenceHead = "# Commands\n\n<!-- Written from the help by `go test ./cmd/internal/cli -run TestReference -update`. -->\n\n" +
	"Results go to stdout and progress to stderr; `-o json` and `-o yaml` have\n" +
	"versioned schemas. See also the [exit codes](exit-codes.md).\n\n| command | |\n|---|---|\n"

func TestReference(t *testing.T) {
	t.Setenv("MUSTER_INVENTORY", "")
	t.Setenv("MUSTER_BUNDLE", "")
	var table, pages bytes.Buffer
	var walk func(*cobra.Command)
	walk = func(parent *cobra.Command) {
		for _, c := range parent.Commands() {
			if c.Hidden {
				continue
			}
			path := c.CommandPath()
			fmt.Fprintf(&table, "| [%s](#%s) | %s |\n", strings.TrimPrefix(path, "muster "), strings.ReplaceAll(path, " ", "-"), c.Short)
			fmt.Fprintf(&pages, "\n## %s\n\n```text\n", path)
			c.SetOut(&pages)
			if err := c.Help(); err != nil {
				t.Fatal(err)
			}
			pages.WriteString("```\n")
			if c.Flag("yes") != nil && c.Flag("dry-run") == nil {
				t.Errorf("%s can ask, and lacks --dry-run", path)
			}
			walk(c)
		}
	}
	walk(Commands())
	golden.Equal(t, "../../../../docs/commands.md", []byte(referenceHead+table.String()+pages.String()))
}
