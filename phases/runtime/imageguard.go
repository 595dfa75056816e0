// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// withImageGuard returns the step for registries with those for muster-image-guard. containerd pulls nothing while its
// files name a guard that does not run, so the guard starts before they change, and ends after.
func withImageGuard(c phases.Cluster, h inventory.Host, registries hoststep.Registries) (step.List, error) {
	guard := units.ImageGuard()
	path := phases.Unit(guard.Unit)
	switch {
	case guard.Wanted(c.Inventory):
		unit, err := phases.File(path, templates.ImageGuardUnit{})
		return step.List{unit, guard.Step(), registries}, err
	case c.Installed(h, guard.Unit):
		return step.List{registries, hoststep.Superseded{Unit: guard.Unit}, step.Absent{Path: templates.ImageGuardStateDir, Whole: true}, step.Absent{Path: path}}, nil
	}
	return step.List{registries}, nil
}
