// SPDX-License-Identifier: Apache-2.0

package target_test

import (
	"crypto/rand"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/pkg/sftp"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/target"
)

// A client of Share reads backups, and nothing else in any way that SFTP has.
func TestShareIsReadOnly(t *testing.T) {
	dir := t.TempDir()
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	secret := filepath.Join(dir, "ssh.key")
	if err := os.WriteFile(secret, []byte(rand.Text()), 0o600); err != nil {
		t.Fatal(err)
	}
	m := backup.Manifest{Cluster: "prod", Host: "cp-1", Created: time.Date(2026, 12, 22, 1, 0, 0, 0, time.UTC), Restorable: true}
	made, err := backup.Write(dir, []string{key.Recipient().String()}, m, []backup.Source{{Name: backup.Database, Path: secret}})
	if err != nil {
		t.Fatal(err)
	}
	const link = "prod-20261222T020000Z-cp-1.backup"
	if err := os.Symlink("/etc/passwd", filepath.Join(dir, link)); err != nil {
		t.Fatal(err)
	}
	server, conn := net.Pipe()
	ended := make(chan error, 1)
	go func() { ended <- target.Share(t.Context(), dir, nil, server) }()
	client, err := sftp.NewClientPipe(conn, conn)
	if err != nil {
		t.Fatal(err)
	}
	entries, err := client.ReadDir("/")
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	slices.Sort(names)
	if want := []string{made.Backup.Name, strings.TrimSuffix(made.Backup.Name, ".backup") + ".json", link}; err != nil || !slices.Equal(names, want) {
		t.Errorf("%q, %v, want %q", names, err, want)
	}
	file, err := client.Open("/" + made.Backup.Name)
	if err != nil {
		t.Fatal(err)
	}
	if data, err := io.ReadAll(file); err != nil || int64(len(data)) != made.Backup.Size {
		t.Errorf("%d bytes, %v", len(data), err)
	}
	for _, name := range []string{"/ssh.key", "ssh.key", "/etc/passwd", "../../etc/passwd", "/" + link} {
		if f, err := client.Open(name); err == nil {
			t.Errorf("%s was opened", f.Name())
		}
	}
	for what, do := range map[string]func() error{
		"create": func() error { _, err := client.Create("/" + made.Backup.Name); return err },
		"remove": func() error { return client.Remove("/" + made.Backup.Name) },
		"rename": func() error { return client.Rename("/"+made.Backup.Name, "/a") },
		"chmod":  func() error { return client.Chmod("/"+made.Backup.Name, 0o777) },
		"mkdir":  func() error { return client.Mkdir("/a") },
		"link":   func() error { return client.Symlink("/etc/passwd", "/a") },
	} {
		if err := do(); err == nil {
			t.Errorf("%s is allowed", what)
		}
	}
	conn.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
