// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
)

// TestCommandsThatConnectTakeTheSudoPassword: they have --bundle for muster-node.
func TestCommandsThatConnectTakeTheSudoPassword(t *testing.T) {
	var walk func(*cobra.Command)
	walk = func(c *cobra.Command) {
		path := c.CommandPath()
		connects := c.Flags().Lookup("bundle") != nil && !strings.HasPrefix(path, "muster bundle") && !strings.HasPrefix(path, "muster lab") ||
			c.Name() == "ssh-setup" || strings.HasSuffix(path, " images save") || path == "muster inventory new" || path == "muster fleet exec"
		if has := c.Flags().Lookup("sudo-password-file") != nil; has != connects {
			t.Errorf("%s: has the flag: %t", path, has)
		}
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	walk(newRootCommand(console.Streams{}))
}
