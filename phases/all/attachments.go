// SPDX-License-Identifier: Apache-2.0

package all

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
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

// checkFiles refuses files of the inventory that muster writes too, as each run would undo the one before, and
// drop-ins of containerd.
func checkFiles(c phases.Cluster, p plan.Plan) error {
	for _, t := range p.Tasks {
		h, _ := c.Host(t.Host)
		for _, f := range slices.Concat(c.Settings.Setup.Files, h.Setup.Files) {
			if matches, _ := path.Match(templates.ContainerdDropInDir+"/*.toml", f.Path); matches {
				return fmt.Errorf("the inventory's files has %s, which containerd would read unchecked at its next start: list it in containerd.dropIns instead", f.Path)
			}
			if f.Path == templates.InventoryModulesPath || f.Path == templates.PodConflistPath || slices.ContainsFunc(t.Steps, writes(f.Path)) {
				return fmt.Errorf("the inventory's files has %s, which muster writes itself on %s: see `muster help integrations` for the key that changes it", f.Path, h.Name)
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

// checkManifests does the same for objects. Nodes and namespaces are shared.
func checkManifests(p plan.Plan) error {
	own := make(map[string]bool)
	var listed []manifeststep.Manifest
	for _, t := range p.Tasks {
		for _, s := range t.Steps {
			switch s := s.(type) {
			case step.Object:
				own[s.Path+"/"+s.Name] = s.Path != kube.Nodes && s.Path != kube.Namespaces
			case manifeststep.Manifest:
				listed = append(listed, s)
			case manifeststep.Manifests:
				listed = append(listed, s.Objects...)
			}
		}
	}
	for _, m := range listed {
		kind := kube.In(kube.Group(m.APIVersion)+"/"+strings.ToLower(m.Kind), m.Namespace)
		if m.File != "" && (own[kind+"s/"+m.Name] || own[kind+"es/"+m.Name]) {
			return fmt.Errorf("%s has the %s, which muster applies itself: remove it there, or switch off the add-on that has it", m.File, m)
		}
	}
	return nil
}
