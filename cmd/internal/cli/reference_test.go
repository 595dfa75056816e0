// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/internal/testutil/golden"
)

const referenceHead = "# Commands and exit codes\n\n<!-- Written from the help by `go test ./cmd/internal/cli -run TestReference -update`, except for the exit codes. -->\n\n" +
	"Results go to stdout and progress to stderr; `-o json` and `-o yaml` have\n" +
	"versioned schemas. See also the [exit codes](#exit-codes).\n\n| command | |\n|---|---|\n"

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
	current, err := os.ReadFile("../../../docs/commands.md")
	start := bytes.Index(current, []byte("\n## Exit codes\n"))
	if err != nil || start < 0 {
		t.Fatalf("docs/commands.md has no section on exit codes: %v", err)
	}
	golden.Equal(t, "../../../../docs/commands.md", []byte(referenceHead+table.String()+pages.String()+string(current[start:])))
}
