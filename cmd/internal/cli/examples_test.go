// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/kube/kustomization/render"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/plan"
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
		c.Kubernetes, c.Kustomize = bundled, render.Manifest
		p, err := all.Plan(c)
		if err != nil {
			t.Errorf("%s: %v", file, err)
		}
		if len(c.Settings.Manifests) > 0 && !slices.ContainsFunc(p.Tasks, func(t plan.Task) bool { return strings.Contains(fmt.Sprint(t.Steps), "StatefulSet shop/db") }) {
			t.Errorf("%s: the plan lacks the database", file)
		}
	}
}
