// SPDX-License-Identifier: Apache-2.0

package target_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/target"
	"github.com/muster-project/muster/internal/credentials/sshkey"
)

// sftpServer serves this machine's files to the user backup with the given public key. It
// returns the address and the public key of the host.
func sftpServer(t *testing.T, authorized string) (address, hostKey string) {
	t.Helper()
	_, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	host, err := ssh.NewSignerFromKey(private)
	if err != nil {
		t.Fatal(err)
	}
	config := &ssh.ServerConfig{PublicKeyCallback: func(c ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
		if c.User() != "backup" || !strings.HasPrefix(authorized, strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))) {
			return nil, errors.New("not authorized")
		}
		return &ssh.Permissions{}, nil
	}}
	config.AddHostKey(host)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go serveSFTP(conn, config)
		}
	}()
	return listener.Addr().String(), string(ssh.MarshalAuthorizedKey(host.PublicKey()))
}

func serveSFTP(conn net.Conn, config *ssh.ServerConfig) {
	defer conn.Close()
	_, channels, requests, err := ssh.NewServerConn(conn, config)
	if err != nil {
		return
	}
	go ssh.DiscardRequests(requests)
	for c := range channels {
		channel, requests, err := c.Accept()
		if err != nil {
			return
		}
		go func() {
			for r := range requests {
				_ = r.Reply(r.Type == "subsystem" && string(r.Payload[4:]) == "sftp", nil)
			}
		}()
		server, err := sftp.NewServer(channel)
		if err != nil {
			return
		}
		go func() {
			if err := server.Serve(); errors.Is(err, io.EOF) {
				server.Close()
			}
			channel.Close()
		}()
	}
}

func TestSFTP(t *testing.T) {
	dir, key := t.TempDir(), filepath.Join(t.TempDir(), "backup", "ssh.key")
	authorized, err := target.PublicKey(key)
	if err != nil {
		t.Fatal(err)
	}
	address, hostKey := sftpServer(t, authorized)
	c := backup.Target{Name: "other", SFTP: &backup.SFTP{
		Address: address, User: "backup", Directory: dir, HostKeys: []string{hostKey}, Key: key,
	}}
	conform(t, c)
	sweeps(t, dir, c)
	if info, err := os.Stat(key); err != nil || info.Mode() != 0o600 {
		t.Errorf("the private key: %v, %v", info, err)
	}
	if public, err := os.ReadFile(key + ".pub"); err != nil || string(public) != authorized+"\n" {
		t.Errorf("the public key: %q, %v, want %q", public, err, authorized)
	}

	_, otherHost := sftpServer(t, authorized)
	newKey := filepath.Join(t.TempDir(), "ssh.key")
	oldKey := filepath.Join(t.TempDir(), "ssh.key")
	if _, err := sshkey.Create(oldKey, "of an earlier release"); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(*backup.SFTP){
		"the host has the key " + strings.TrimSpace(hostKey):         func(c *backup.SFTP) { c.HostKeys = []string{otherHost} },
		"in ~backup/.ssh/authorized_keys there: ecdsa-sha2-nistp256": func(c *backup.SFTP) { c.Key = newKey },
		"FIPS mode refuses ed25519: then delete " + oldKey:           func(c *backup.SFTP) { c.Key = oldKey },
		"read directory /nonexistent":                                func(c *backup.SFTP) { c.Directory = "/nonexistent" },
		"connect":                                                    func(c *backup.SFTP) { c.Address = "127.0.0.1:1" },
	} {
		changed := *c.SFTP
		change(&changed)
		err := target.Use(t.Context(), backup.Target{Name: "other", SFTP: &changed}, func(s backup.Store) error {
			_, err := s.List(t.Context())
			return err
		})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
