// SPDX-License-Identifier: Apache-2.0

package cni

import (
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// underlayPlugin returns the steps for the CNI plugin that gives pods addresses of the machines'
// network. The configuration that names it is written after them.
func underlayPlugin(c phases.Cluster, h inventory.Host) (step.List, error) {
	config, err := phases.File(templates.UnderlayPath, templates.Underlay{Own: h.Address, Network: c.Network.Underlay})
	if err != nil {
		return nil, err
	}
	script, err := phases.File(templates.CNIBinDir+"/"+templates.UnderlayPlugin, templates.UnderlayScript{})
	script.Mode = 0o755
	return step.List{config, script}, err
}

// addresses returns the steps for the service that assigns the addresses. It runs on each control
// plane, so that pods can start while any of them is up.
func addresses() (step.List, error) {
	unit, err := phases.File(phases.Unit(templates.AddressesService), templates.AddressesUnit{Server: phases.OwnServer()})
	return step.List{unit, units.Addresses().Step()}, err
}
