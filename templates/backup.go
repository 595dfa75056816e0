// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Units and files of backups, on control planes.
const (
	BackupService    = "muster-backup.service"
	BackupTimer      = "muster-backup.timer"
	BackupConfigPath = "/etc/muster/backup.yaml"
	BackupDir        = "/var/lib/muster-backup"
	// BackupMetricsPath is for the textfile collector of Prometheus' node_exporter, which is
	// not root.
	BackupMetricsPath = BackupRunDir + "/metrics.prom"
	BackupRunDir      = "/run/muster-backup"
	// InventoryPath is a copy of the inventory file, for the backups.
	InventoryPath = "/etc/muster/inventory.yaml"
	// InventoryFilesPath has the content of the files that the inventory refers to.
	InventoryFilesPath = "/etc/muster/inventory-files.json"
)

// BackupUnit is muster-backup.service, which creates one backup. Package backup renders
// its configuration.
type BackupUnit struct {
	// Directories of the host get copies of the backups.
	Directories []string
	// Reads are the files and directories that the configuration names. The service sees no others in /etc.
	Reads []string
}

// clientFiles returns what a Go program reads in /etc to resolve names and to verify servers
// (net/conf.go, crypto/x509/root_linux.go), with the targets of their links. /etc/ssl and /etc/pki have private keys, too.
func clientFiles() []string {
	return []string{
		"/etc/hosts", "/etc/nsswitch.conf", "/etc/resolv.conf",
		"/etc/ssl/certs", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem", "/etc/pki/tls/certs", "/etc/pki/ca-trust", "/etc/ca-certificates",
	}
}

// Render returns the unit file.
func (u BackupUnit) Render() ([]byte, error) {
	reads := slices.Concat([]string{BackupConfigPath}, u.Reads, clientFiles())
	reads = slices.DeleteFunc(reads, func(path string) bool { return !strings.HasPrefix(path, "/etc/") })
	return render("muster-backup.service.tmpl", struct {
		BinDir, Config, RunDir string
		Directories, Reads     []string
	}{BinDir, BackupConfigPath, BackupRunDir, u.Directories, reads})
}

// BackupSchedule is muster-backup.timer.
type BackupSchedule struct {
	First time.Duration // from the start of the timer to the first backup
	Every time.Duration // between two backups
}

// Render returns the unit file.
func (s BackupSchedule) Render() ([]byte, error) {
	n := need{what: BackupTimer}
	if err := n.some("First", int(s.First)).some("Every", int(s.Every)).err(); err != nil {
		return nil, err
	}
	seconds := func(d time.Duration) string { return fmt.Sprintf("%ds", int(d/time.Second)) }
	return render("muster-backup.timer.tmpl", struct{ First, Every string }{seconds(s.First), seconds(s.Every)})
}
