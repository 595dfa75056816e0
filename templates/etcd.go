// SPDX-License-Identifier: Apache-2.0

package templates

// EtcdUnit is etcd.service, which runs muster-etcd on EtcdConfigPath. The
// configuration itself is rendered by package etcd, which also reads it.
type EtcdUnit struct {
	// Watchdog has systemd restart a member that hangs. On nodes, muster-reconciler does that.
	Watchdog bool
}

// Render returns the unit file.
func (u EtcdUnit) Render() ([]byte, error) {
	return render("etcd.service.tmpl", struct {
		User, BinDir, Config string
		Watchdog             bool
	}{EtcdUser, BinDir, EtcdConfigPath, u.Watchdog})
}
