// SPDX-License-Identifier: Apache-2.0

package inventory

// Values of Inventory.ShareBundle.
const (
	ShareAuto   = "auto"
	ShareAlways = "always"
	ShareNever  = "never"
)

// shareFrom is the number of hosts from which they share the bundle by default. Fewer gain
// nothing on a fast link, as a host receives a whole blob before it unpacks it.
const shareFrom = 10

// SharesBundle reports whether hosts serve each other the bundle during a run.
func (i Inventory) SharesBundle() bool {
	return i.ShareBundle == ShareAlways || i.ShareBundle != ShareNever && i.MostHosts() >= shareFrom
}
