// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/console"
)

// Alerts of the add-on monitoring name the command to run next.
func TestAlertsNameCommands(t *testing.T) {
	rules, err := os.ReadFile(filepath.Join("..", "..", "..", "addons", "rules", "monitoring.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	named := regexp.MustCompile(`next: "?muster ([^"{\n]+)`).FindAllStringSubmatch(string(rules), -1)
	for _, n := range named {
		c, rest, err := newRootCommand(console.Streams{Out: io.Discard, Err: io.Discard}).Find(strings.Fields(n[1]))
		if err != nil || len(rest) > 0 || c.HasSubCommands() {
			t.Errorf("muster %s: not a command: %v", n[1], err)
		}
	}
	if len(named) < 15 {
		t.Errorf("%d alerts with a command of muster", len(named))
	}
}
