// SPDX-License-Identifier: Apache-2.0

package all

import (
	"fmt"
	"slices"

	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/step"
	"github.com/muster-project/muster/templates"
)

// checkAttachments refuses an inventory whose files were not read: a plan would empty what they provide.
func checkAttachments(inv inventory.Inventory) error {
	for _, a := range inv.Attachments() {
		if a.Text == "" {
			return fmt.Errorf("%s, to which the inventory refers, was not read: use inventory.ParseIn", a.Path)
		}
	}
	return nil
}

// checkFiles refuses files of the inventory that muster writes too. Each run would undo the one before.
func checkFiles(c phases.Cluster, p plan.Plan) error {
	for _, t := range p.Tasks {
		h, _ := c.Host(t.Host)
		for _, f := range slices.Concat(c.Settings.Setup.Files, h.Setup.Files) {
			if f.Path == templates.InventoryModulesPath || f.Path == templates.PodConflistPath || slices.ContainsFunc(t.Steps, writes(f.Path)) {
				return fmt.Errorf("the inventory's files has %s, which muster writes itself on %s: see docs/integrations.md for the key that changes it", f.Path, h.Name)
			}
		}
	}
	return nil
}

func writes(name string) func(step.Step) bool {
	return func(s step.Step) bool {
		_, own := s.(step.Files)
		file, _ := s.(step.File)
		return !own && !file.Keep && slices.ContainsFunc(s.Touches(), func(t step.Touch) bool { return t.Name == name })
	}
}
