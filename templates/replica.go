// SPDX-License-Identifier: Apache-2.0

package templates

// Units and files of the replicas of backups; see package internal/backupcopy/replica.
const (
	ReplicaService    = "muster-backup-replica.service"
	ReplicaTimer      = "muster-backup-replica.timer"
	ReplicaConfigPath = "/etc/muster/backup-replica.json"
	ReplicaDir        = "/var/lib/muster-backup-replica"
	// ReplicaHostsPath has the names of the hosts to which a control plane sends its backups, one on each line.
	ReplicaHostsPath = ConfigDir + "/hosts/backup-replicas"
)

// ReplicaUnit is muster-backup-replica.service, which fetches the missing backups.
type ReplicaUnit struct{}

// Render returns the unit file.
func (ReplicaUnit) Render() ([]byte, error) {
	return render("muster-backup-replica.service.tmpl", struct{ BinDir, User, Dir, Timer string }{BinDir, BalancerUser, ReplicaDir, ReplicaTimer})
}

// ReplicaTimerUnit is muster-backup-replica.timer.
type ReplicaTimerUnit struct{}

// Render returns the unit file.
func (ReplicaTimerUnit) Render() ([]byte, error) {
	return render("muster-backup-replica.timer.tmpl", struct{}{})
}
