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

func (r *reader) backup(v value) Backup {
	var b Backup
	r.mapping(v, map[string]func(value){
		"every": func(v value) {
			if b.Every = r.seconds(v); b.Every != 0 && (b.Every < minBackupInterval || b.Every > maxBackupInterval) {
				r.fault(v.path, "write 15m to 168h", "%s is not a valid backup interval", b.Every)
			}
		},
		"keep": func(v value) { b.Keep = r.keep(v) },
		"recipients": func(v value) {
			r.list(v, func(v value) {
				if key := r.recipient(v); key != "" {
					b.Recipients = append(b.Recipients, key)
				}
			})
		},
		"copies": func(v value) {
			r.list(v, func(v value) { b.Copies = append(b.Copies, r.backupCopy(v)) })
		},
	})
	return b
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

func (r *reader) backupCopy(v value) BackupCopy {
	var c BackupCopy
	r.mapping(v, map[string]func(value){
		"directory": func(v value) {
			c.Directory = r.hostPath(v, "write it as /mnt/backups")
		},
		"sftp": func(v value) {
			c.SFTP = r.url(v, "sftp", "write it as sftp://backup@nas.example.org/srv/muster")
			if u, err := url.Parse(c.SFTP); err == nil && c.SFTP != "" && u.User.Username() == "" {
				r.fault(v.path, "write it as sftp://backup@"+u.Host+u.Path, "no user")
			}
		},
		"hostKey":     func(v value) { c.HostKey = r.hostKey(v) },
		"s3":          func(v value) { c.S3 = r.url(v, "https", "write it as https://s3.example.org/BUCKET/PREFIX") },
		"ca":          func(v value) { c.CA = r.hostPath(v, "write it as /etc/muster/backup-ca.crt") },
		"region":      func(v value) { c.Region = r.text(v) },
		"keep":        func(v value) { c.Keep = r.keep(v) },
		"credentials": func(v value) { c.Credentials = r.hostPath(v, "write it as "+backupCredentials) },
	})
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
