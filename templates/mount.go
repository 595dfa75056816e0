// SPDX-License-Identifier: Apache-2.0

package templates

import "strings"

// InventoryModulesPath has the kernel modules of the inventory, and InventoryDropInPath its settings of containerd,
// which follow those of others.
const (
	InventoryModulesPath = "/etc/modules-load.d/muster-inventory.conf"
	InventoryDropInPath  = ContainerdDropInDir + "/zz-muster.toml"
)

// BindMount is the unit that mounts a directory of the inventory's dataDirs on the usual one, where
// other programs expect the data. Neither path needs escapes.
type BindMount struct{ What, Where string }

// Unit returns the name of the unit (systemd.mount(5)).
func (m BindMount) Unit() string {
	return strings.ReplaceAll(strings.TrimPrefix(m.Where, "/"), "/", "-") + ".mount"
}

// Render returns the unit file.
func (m BindMount) Render() ([]byte, error) { return render("data.mount.tmpl", m) }
