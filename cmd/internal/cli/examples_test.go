// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases/all"
)

func TestExampleFiles(t *testing.T) {
	inventories, _ := filepath.Glob("../../../examples/*.yaml") // the pattern is valid
	for _, file := range append(inventories, "../../../examples/opentofu/main.tf") {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		commands := regexp.MustCompile(`(?m)^[ -]*(?:run: )?muster (.*)`).FindAllStringSubmatch(string(text), -1)
		for _, line := range commands {
			if cmd, rest, err := newRootCommand(console.Streams{}).Find(strings.Fields(line[1])); err != nil || !cmd.Runnable() || len(rest) > 0 {
				t.Errorf("%s: muster %s: %v", file, line[1], err)
			}
		}
		if len(commands) > 0 {
			continue
		}
		c := phasestest.Cluster(t, phasestest.OneAndTwo()...)
		bundled := c.Kubernetes
		if c.Inventory, err = inventoryfile.Read(file); err != nil {
			t.Fatal(err)
		}
		c.Kubernetes = bundled
		if _, err := all.Plan(c); err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
}
