// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/internal/text/prose"
)

const referenceHead = "# Commands and exit codes\n\n<!-- Written from the help by `go test ./cmd/internal/cli -run TestReference -update`, except for the exit codes. -->\n\n" +
	"Results go to stdout and progress to stderr; `-o json` and `-o yaml` have\n" +
	"versioned schemas. See also the [exit codes](#exit-codes).\n\n| command | |\n|---|---|\n"

// commonFlags returns the flags that most commands have. The page describes them once.
func commonFlags(t *testing.T) *pflag.FlagSet {
	t.Helper()
	status, _, err := Commands().Find([]string{"status"})
	if err != nil {
		t.Fatal(err)
	}
	common := pflag.NewFlagSet("common", pflag.ContinueOnError)
	for _, name := range []string{"bundle", "file", "output", "sudo-password-file", "verbose"} {
		common.AddFlag(status.Flag(name))
	}
	return common
}

// helpWithout writes the help of a command without the common flags, and returns the names of those that it has.
// A flag of the same name with another meaning stays in the help.
func helpWithout(t *testing.T, c *cobra.Command, common *pflag.FlagSet) (names []string) {
	t.Helper()
	var hidden []*pflag.Flag
	common.VisitAll(func(same *pflag.Flag) {
		if f := c.Flag(same.Name); f != nil && !f.Hidden && f.Usage == same.Usage && f.DefValue == same.DefValue {
			f.Hidden, hidden = true, append(hidden, f)
			if f.Shorthand != "" {
				names = append(names, "-"+f.Shorthand)
			} else {
				names = append(names, "--"+f.Name)
			}
		}
	})
	if err := c.Help(); err != nil {
		t.Fatal(err)
	}
	for _, f := range hidden { // other commands may inherit them
		f.Hidden = false
	}
	return names
}

func TestReference(t *testing.T) {
	t.Setenv("MUSTER_INVENTORY", "")
	t.Setenv("MUSTER_BUNDLE", "")
	var table, pages bytes.Buffer
	common := commonFlags(t)
	fmt.Fprintf(&pages, "\n## Common flags\n\nMost commands have these flags. The last line of each command below names those that it has.\n\n```text\n%s```\n", common.FlagUsagesWrapped(prose.Width))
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
			if names := helpWithout(t, c, common); len(names) > 0 {
				fmt.Fprintf(&pages, "\nCommon flags: %s\n", strings.Join(names, " "))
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
