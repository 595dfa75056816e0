// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"net/url"
	"path"
	"slices"
	"strings"
	"time"
)

// Backup configures the backups that every control plane creates of the cluster.
type Backup struct {
	Every time.Duration // between two backups of one control plane
	Keep  int           // how many each control plane keeps
	// Recipients are the public keys whose owners can open a backup: "age1…" or
	// "ssh-ed25519 AAAA…". Without any, muster creates a key for the operator.
	Recipients []string
	Copies     []BackupCopy
	// Volumes has no key in the file. muster sets it in the plans for a cluster that has local volumes.
	Volumes bool `json:",omitempty"`
}

// BackupCopy is a place outside of the cluster that gets every backup. One of
// Directory, SFTP and S3 is set.
type BackupCopy struct {
	Directory string // on the control planes, such as a network file system
	SFTP      string // sftp://user@host:port/directory
	HostKey   string // of the SFTP server, "ssh-ed25519 AAAA…"
	S3        string // https://server/bucket/prefix
	Region    string // of the bucket; empty is the server's default
	Keep      int    // how many backups of each control plane; 0 is Backup.Keep
	// Credentials is a file on the control planes with the S3 access key.
	Credentials string
	// CA is a file there with the CA of the S3 server; empty are those of the system.
	CA string
}

// Limits and defaults of backups.
const (
	minBackupInterval = 15 * time.Minute
	maxBackupInterval = 7 * 24 * time.Hour
	backupInterval    = 6 * time.Hour
	backupsKept       = 8
	maxBackupsKept    = 1000
	// backupCredentials is where control planes have the access key of an S3 bucket.
	backupCredentials = "/etc/muster/backup-credentials"
)

func (b *Backup) keys() []key {
	return []key{
		{"every", field(&b.Every, (*reader).backupInterval), "6h", "time between two backups of a control plane, 15m to 168h"},
		{"keep", field(&b.Keep, (*reader).keep), "8",
			"number of recent scheduled backups that each control plane keeps, and of manual ones; a daily and weekly history comes on top"},
		{"recipients", items(&b.Recipients, (*reader).recipient), "",
			"public keys to which backups are encrypted; default: a key that muster creates, and your SSH key"},
		{"copies", sections("backup.copies", &b.Copies, each((*reader).backupCopy)), "",
			"destinations outside the cluster to copy backups to; each entry sets one of directory, sftp and s3"},
	}
}

func (r *reader) backupInterval(v value) time.Duration {
	every := r.seconds(v)
	if every != 0 && (every < minBackupInterval || every > maxBackupInterval) {
		r.fault(v.path, "write 15m to 168h", "%s is not a valid backup interval", every)
	}
	return every
}

// recipient reads a public key of age or SSH. Package backup decodes it.
func (r *reader) recipient(v value) string {
	s := r.text(v)
	switch {
	case s == "" || strings.HasPrefix(s, "age1") && !strings.ContainsAny(s, " \t"):
		return s
	case strings.HasPrefix(s, "AGE-SECRET-KEY-") || strings.Contains(s, "PRIVATE KEY"):
		r.fault(v.path, "write the public key, which begins with age1 or ssh-, and create a new key pair, because this private key is now exposed", "a private key")
	case strings.HasPrefix(s, "ssh-ed25519 ") || strings.HasPrefix(s, "ssh-rsa "):
		return r.hostKey(v)
	default:
		r.fault(v.path, "write age1… or ssh-ed25519 AAAA…; hardware keys (sk-) and ECDSA keys cannot decrypt", "invalid age or SSH public key")
	}
	return ""
}

func (r *reader) keep(v value) int {
	n := r.number(v)
	if n != 0 && (n < 2 || n > maxBackupsKept) {
		r.fault(v.path, "write 2 to 1000", "%d is not a valid number of backups to keep", n)
	}
	return n
}

func (c *BackupCopy) keys() []key {
	onHost := func(to *string, example string) binding {
		return field(to, func(r *reader, v value) string { return r.hostPath(v, "write it as "+example) })
	}
	return []key{
		{"directory", onHost(&c.Directory, "/mnt/backups"), "", "directory on the control planes, such as a network file system"},
		{"sftp", field(&c.SFTP, (*reader).sftp), "", "sftp://user@host/directory"},
		{"hostKey", field(&c.HostKey, (*reader).hostKey), "", "public host key of the SFTP server"},
		{"s3", field(&c.S3, (*reader).s3), "", "https://server/bucket/prefix"},
		{"region", field(&c.Region, (*reader).text), "", "region of the bucket"},
		{"keep", field(&c.Keep, (*reader).keep), "", "number of backups to keep at this destination for each control plane; default: backup.keep"},
		{"credentials", onHost(&c.Credentials, backupCredentials), "/etc/muster/backup-credentials", "file on the control planes with the S3 access key"},
		{"ca", onHost(&c.CA, "/etc/muster/backup-ca.crt"), "", "file on the control planes with the CA of the S3 server; default: the system CAs"},
	}
}

func (r *reader) sftp(v value) string {
	s := r.url(v, "sftp", "write it as sftp://backup@nas.example.org/srv/muster")
	if u, err := url.Parse(s); err == nil && s != "" && u.User.Username() == "" {
		r.fault(v.path, "write it as sftp://backup@"+u.Host+u.Path, "no user")
	}
	return s
}

func (r *reader) s3(v value) string {
	return r.url(v, "https", "write it as https://s3.example.org/BUCKET/PREFIX")
}

func (r *reader) backupCopy(v value) BackupCopy {
	var c BackupCopy
	r.section(v, c.keys())
	places := 0
	for _, place := range []string{c.Directory, c.SFTP, c.S3} {
		if place != "" {
			places++
		}
	}
	switch {
	case !r.clean(v.path):
	case places != 1:
		r.fault(v.path, "write one of directory, sftp and s3", "%d destinations in one entry", places)
	case c.SFTP != "" && c.HostKey == "":
		r.fault(v.path, "add hostKey: the server's public key, as `ssh-keyscan` prints it, once you have compared it", "an SFTP server without its host key")
	case c.S3 != "" && c.Credentials == "":
		c.Credentials = backupCredentials
	}
	return c
}

// hostPath reads a path on the control planes that the service of the backups can see: its
// unit has a /tmp of its own, and no home directories.
func (r *reader) hostPath(v value, hint string) string {
	s := r.text(v)
	hidden := func(dir string) bool { return s == dir || strings.HasPrefix(s, dir+"/") }
	switch {
	case s == "":
		return ""
	case !path.IsAbs(s):
		r.fault(v.path, hint, "%q is not an absolute path", s)
	case slices.ContainsFunc([]string{"/home", "/root", "/run/user", "/tmp", "/var/tmp"}, hidden):
		r.fault(v.path, hint, "%q is not readable in the sandbox of the backup service", s)
	default:
		return s
	}
	return ""
}

// url reads a URL with a host and a path, and without a password.
func (r *reader) url(v value, scheme, hint string) string {
	s := r.text(v)
	if s == "" {
		return ""
	}
	u, err := url.Parse(s)
	if err != nil || u.Scheme != scheme || u.Hostname() == "" || strings.Trim(u.Path, "/") == "" || u.RawQuery+u.Fragment != "" {
		r.fault(v.path, hint, "invalid URL")
		return ""
	}
	if _, has := u.User.Password(); has {
		r.fault(v.path, hint, "a password in this file would appear in every plan")
		return ""
	}
	return s
}
