// SPDX-License-Identifier: Apache-2.0

package templates

// Units and files of a second site, on hosts that are to be control planes.
const (
	StandbyService = "muster-standby.service"
	StandbyTimer   = "muster-standby.timer"
	// StandbyUser owns the copies of the backups, and fetches them.
	StandbyUser       = "muster-standby"
	StandbyDir        = "/var/lib/muster-standby"
	StandbyConfigPath = "/etc/muster-standby/config.yaml"
	StandbyRunDir     = "/run/muster-standby"
	// StandbyMetricsPath is for the textfile collector of Prometheus' node_exporter.
	StandbyMetricsPath = StandbyRunDir + "/metrics.prom"
)

// StandbyUnit is muster-standby.service, which fetches the newest backup of the cluster.
// Package internal/backupcopy/standby renders its configuration.
type StandbyUnit struct{}

// Render returns the unit file.
func (StandbyUnit) Render() ([]byte, error) {
	return render("muster-standby.service.tmpl", struct{ BinDir, Config, User, Dir, Timer string }{BinDir, StandbyConfigPath, StandbyUser, StandbyDir, StandbyTimer})
}

// StandbyTimerUnit is muster-standby.timer.
type StandbyTimerUnit struct{}

// Render returns the unit file.
func (StandbyTimerUnit) Render() ([]byte, error) {
	return render("muster-standby.timer.tmpl", struct{}{})
}
