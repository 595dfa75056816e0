// SPDX-License-Identifier: Apache-2.0

package templates

// PoolsUnit is muster-pools.service, on the control planes of a cluster with pools.
type PoolsUnit struct{}

// Render returns the unit file.
func (PoolsUnit) Render() ([]byte, error) {
	return render("muster-pools.service.tmpl", struct{ BinDir string }{BinDir})
}
