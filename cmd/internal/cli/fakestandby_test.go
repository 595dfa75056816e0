// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/backupcopy/standby"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/testutil/sshtest"
)

// savedCopy is a backup that a host of a second site has fetched.
type savedCopy struct {
	entry   backup.Entry
	data    []byte
	fetches int       // runs of its unit
	source  *fakeNode // the first site, if it answers
}

// copied HOST FILE puts a backup on a host of the second site; `copied HOST answers` has the
// first site, a-1, answer its next runs, or no longer.
func copied(ts *testscript.TestScript, _ bool, args []string) {
	nodes := ts.Value(fleetKey{}).(map[string]*fakeNode)
	n := nodes[args[0]]
	n.mu.Lock()
	defer n.mu.Unlock()
	if args[1] == "answers" {
		if n.copy.source == nil {
			n.copy.source = nodes["a-1"]
		} else {
			n.copy.source = nil
		}
		return
	}
	data, err := os.ReadFile(ts.MkAbs(args[1]))
	ts.Check(err)
	n.copy.data, n.copy.entry = data, backupOf(data)
}

// backupOf describes a backup of three hours ago.
func backupOf(data []byte) backup.Entry {
	sum := sha256.Sum256(data)
	created := time.Now().Add(-3 * time.Hour).UTC()
	return backup.Entry{
		Manifest: backup.Manifest{Cluster: "demo", Created: created, Host: "a-1", Restorable: true},
		Backup:   backup.File{Name: "demo-" + created.Format("20060102T150405Z") + "-a-1.backup", Size: int64(len(data)), SHA256: hex.EncodeToString(sum[:])},
	}
}

// savedBackups are those of a control plane.
type savedBackups struct {
	next       []byte   // what the next run saves; without it that fails
	recipients []string // of next
	all        []backup.Entry
	last       *backup.Run
	// config is the file that the latest apply has written.
	config string
	tokens []step.File
}

// backups creates backups, lists them, and prints the newest one.
func (n *fakeNode) backups(c sshtest.Call) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if strings.HasPrefix(c.Line, "cat ") {
		_, _ = c.Stdout.Write(n.saved.next)
		return 0
	}
	if strings.HasPrefix(c.Line, "systemctl start ") {
		if n.saved.next == nil { // see saveBackup
			return 1
		}
		made := backupOf(n.saved.next)
		made.Recipients = n.saved.recipients
		n.saved.all, n.saved.last = append([]backup.Entry{made}, n.saved.all...), &backup.Run{Time: time.Now(), Backup: &made}
		return 0
	}
	_ = json.NewEncoder(c.Stdout).Encode(backup.Snapshots{Schema: backup.Schema, Backups: n.saved.all, LastRun: n.saved.last})
	return 0
}

// fetch copies the newest backup of the first site.
func (s *savedCopy) fetch() {
	s.fetches++
	if s.source == nil {
		return
	}
	s.source.mu.Lock()
	defer s.source.mu.Unlock()
	if all := s.source.saved.all; len(all) > 0 && all[0].Created.After(s.entry.Created) {
		s.entry, s.data = all[0], s.source.saved.next
	}
}

// standby answers the commands of both sites.
func (n *fakeNode) standby(c sshtest.Call) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case strings.Contains(c.Line, " standby status "):
		r := standby.Report{Schema: standby.Schema, FreeBytes: 2 * standby.Reserve, MaxAgeSeconds: (13 * time.Hour).Seconds(), Backups: []backup.Entry{}}
		if n.copy.data != nil {
			r.Backups = append(r.Backups, n.copy.entry)
		}
		if n.copy.fetches > 0 {
			answer := standby.Answer{Name: "a-1"}
			if n.copy.source == nil {
				answer.Problem = "no route to host"
			}
			r.LastRun = &standby.Run{Time: time.Unix(int64(n.copy.fetches), 0), Sources: []standby.Answer{answer}}
		}
		_ = json.NewEncoder(c.Stdout).Encode(r)
	case strings.Contains(c.Line, " standby key"):
		fmt.Fprintln(c.Stdout, "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ0pnw8TmzW2wvGDsjw4o2n6/Ye3OoCVO6bHfLb/xSYK muster-backup")
	case strings.Contains(c.Line, " standby test "):
		fmt.Fprintf(c.Stdout, `{"backup": %q, "seconds": 4}`, n.copy.entry.Backup.Name)
	case strings.HasPrefix(c.Line, "systemctl start muster-standby.service"):
		n.copy.fetch()
	case strings.HasPrefix(c.Line, "cat /var/lib/muster-standby/"), strings.HasPrefix(c.Line, "head -c "):
		_, _ = c.Stdout.Write(n.copy.data)
	case strings.HasPrefix(c.Line, "test -e "):
		if !n.done["file "+facts.ClusterFile] || !strings.HasSuffix(c.Line, facts.ClusterFile) {
			return 1
		}
	case strings.HasPrefix(c.Line, "sh -c "): // adds a key, or prints where sshd listens
		_, _ = io.Copy(io.Discard, c.Stdin)
	}
	return 0
}

// serveAPI completes TLS handshakes as the API server of a node.
func serveAPI(ts *testscript.TestScript, n *fakeNode) net.Listener {
	r := pki.Request{Name: "apiserver", CA: pki.Kubernetes, CommonName: "kube-apiserver", DNSNames: []string{"kubernetes"}, Usages: []pki.Usage{pki.ServerAuth}, Validity: time.Hour}
	key, err := pki.NewKey()
	ts.Check(err)
	csr, err := pki.CSR(key, r)
	ts.Check(err)
	cert, err := pki.Sign(n.caCert, n.caKey, csr, r, time.Now())
	ts.Check(err)
	text, err := pki.EncodeKey(key)
	ts.Check(err)
	pair, err := tls.X509KeyPair(cert, text)
	ts.Check(err)
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12})
	ts.Check(err)
	ts.Defer(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = io.Copy(io.Discard, conn)
			}()
		}
	}()
	return l
}

// dialAPI connects to the API server of the node with an address.
func dialAPI(nodes map[string]*fakeNode, address string) (net.Conn, error) {
	for _, n := range nodes {
		n.mu.Lock()
		api, found := n.api, address == net.JoinHostPort(n.facts.Addresses[0], "6443")
		n.mu.Unlock()
		if found && api != nil {
			return net.Dial("tcp", api.Addr().String())
		}
	}
	return nil, errors.New("connection refused")
}
