// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"maps"
	"slices"

	"github.com/muster-project/muster/internal/credentials/secret"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/runtime/internal/dropins"
	"github.com/muster-project/muster/templates"
)

// configuration returns the step that checks containerd's configuration, and those that write it.
func configuration(c phases.Cluster, h inventory.Host, programs phases.Programs) (check hoststep.ContainerdAccepted, steps step.List, err error) {
	pause, err := c.Image("pause")
	if err != nil {
		return check, nil, err
	}
	dir, steps := cniDirectory(c, h)
	config, err := phases.File(templates.ContainerdConfigPath, templates.ContainerdConfig{
		SandboxImage: pause.Ref, Runc: c.Shim == inventory.Runc, SELinux: preflight.Confines(c.Inventory, h, c.Facts[h.Name]), CNIConfDir: dir,
	})
	if err != nil {
		return check, nil, err
	}
	own := c.Settings.SetupOf(h).Containerd
	dropIn, err := dropins.Merge(own)
	check = hoststep.ContainerdAccepted{Program: programs.Argv("containerd")[0], Config: config.Data}
	if len(own.DropIns)+len(own.Runtimes) > 0 {
		check.DropIn = secret.Text(dropIn)
	}
	for _, name := range slices.Sorted(maps.Keys(own.Runtimes)) {
		check.Runtimes = append(check.Runtimes, own.Runtimes[name].Program())
	}
	const header = "# Written by `muster apply` from the inventory's entry containerd.\n"
	merged := step.File{Path: templates.InventoryDropInPath, Mode: 0o600, Data: header + string(dropIn)}
	if slices.ContainsFunc(own.DropIns, func(a inventory.Attachment) bool { return a.Private }) {
		merged.Mode, merged.Private = step.PrivateMode, true
	}
	return check, append(steps, config, merged), err
}
