// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// setup returns the steps for the files, kernel modules and data directories of the inventory. All services wait for them.
func setup(c phases.Cluster, h inventory.Host) (step.List, error) {
	s := c.Settings.SetupOf(h)
	var files step.Files
	for _, f := range s.Files {
		files.All = append(files.All, step.File{Path: f.Path, Mode: f.Permissions(), Data: f.Content + f.From.Text, Private: f.From.Private, DefaultMode: f.Mode == 0})
	}
	if len(s.Modules) > 0 {
		files.All = append(files.All, step.File{Path: templates.InventoryModulesPath, Mode: 0o644, Data: strings.Join(s.Modules, "\n") + "\n"})
	}
	steps := step.List{files}
	for _, name := range s.Modules {
		steps = append(steps, step.Module{Name: name})
	}
	for _, m := range dataMounts(c.Inventory, h) {
		more, err := mount(c, h, m)
		if err != nil {
			return nil, err
		}
		steps = append(steps, more...)
	}
	return steps, nil
}

// dataMounts returns the data directories of a host. What is empty if the inventory has no other place for one.
func dataMounts(inv inventory.Inventory, h inventory.Host) []templates.BindMount {
	var all []templates.BindMount
	dirs := inv.Settings.SetupOf(h).DataDirs
	if h.Has(inventory.Etcd) {
		all = append(all, templates.BindMount{What: dirs.Etcd, Where: templates.EtcdDataDir})
	}
	if h.IsNode() {
		all = append(all, templates.BindMount{What: dirs.Containerd, Where: facts.ContainerdDir})
	}
	return all
}

// mount refuses to hide the data that a host has.
func mount(c phases.Cluster, h inventory.Host, m templates.BindMount) (step.List, error) {
	f, program := c.Facts[h.Name], path.Base(m.Where)
	has := f.Disks[m.Where].Source
	if has != m.What && (has != "" || f.Kubeadm != nil || c.Installed(h, program+".service")) {
		return nil, fmt.Errorf("%s has the data of %s in %s, and the inventory has %s: muster moves no data: undo the change of dataDirs, "+
			"or run `muster remove %[1]s` before it and `muster join %[1]s` after it; for the only control plane, `muster reset` and `muster restore`",
			h.Name, program, cmp.Or(has, m.Where), cmp.Or(m.What, m.Where))
	}
	if m.What == "" {
		return nil, nil
	}
	unit, err := phases.File(phases.Unit(m.Unit()), m)
	return step.List{
		hoststep.Unshared{Path: m.What, Option: "dataDirs." + program},
		step.Directory{Path: m.What, Mode: 0o700, Whole: true, Keep: true},
		step.Directory{Path: m.Where, Mode: 0o700, Whole: true, Keep: true},
		unit, step.Unit{Name: m.Unit(), Leaves: []string{m.Where}}, // which labels it: Debian's policy allows no mount on that label
	}, err
}
