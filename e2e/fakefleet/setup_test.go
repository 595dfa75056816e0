// SPDX-License-Identifier: Apache-2.0

package fakefleet_test

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/catest"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/templates"
)

func newChanging(t *testing.T, s fakefleet.Shape) changing {
	t.Helper()
	fleet, err := fakefleet.Start(fakefleet.Options{Dir: fakefleet.TempDir(t), ControlPlanes: s.ControlPlanes, Workers: s.Workers})
	f := changing{fleet, t}
	f.must(err)
	t.Cleanup(func() { f.must(f.Close()) })
	f.must(f.Describe(s))
	return f
}

// beside writes a file into the directory of the inventory.
func (f changing) beside(name, text string) {
	f.must(os.WriteFile(filepath.Join(filepath.Dir(f.InventoryPath()), name), []byte(text), 0o600))
}

// reaches runs a goal, which has to fail with a text, or to succeed if that is empty.
func (f changing) reaches(g cluster.Goal, refusal string) {
	f.t.Helper()
	if _, err := f.Reach(f.t.Context(), g); (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
		f.t.Fatalf("%T: got %v, want %q", g, err, refusal)
	}
}

func (f changing) hasCA(want string, hosts ...string) {
	f.t.Helper()
	f.open(func(c *cluster.Cluster) {
		for _, name := range hosts {
			if got, err := c.Pool.Run(f.t.Context(), name, "cat", "/etc/kubernetes/pki/ca.crt"); err != nil || !strings.Contains(string(got), want) {
				f.t.Errorf("%s has another CA: %v", name, err)
			}
		}
	})
}

func TestCAOfTheInventory(t *testing.T) {
	f := newChanging(t, fakefleet.Shape{ControlPlanes: 3, Workers: 1, More: "certificates: {ca: {certificate: ca.crt, key: ca.key}}"})
	root := catest.New(t, "root", nil)
	ca := catest.New(t, "cluster", &root)
	f.beside("ca.key", ca.Key)
	for want, change := range map[string]func(*x509.Certificate){
		"expired":                func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Hour) },
		"less than 30 days":      func(c *x509.Certificate) { c.NotAfter = time.Now().Add(time.Hour) },
		"not an authority":       func(c *x509.Certificate) { c.IsCA = false },
		"not permitted":          func(c *x509.Certificate) { c.PermittedDNSDomains = []string{"example.org"} },
		"incompatible key usage": func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} },
	} {
		f.beside("ca.crt", ca.Reissued(t, &root, change).Cert)
		f.reaches(cluster.Converge{}, want)
	}
	f.beside("ca.crt", ca.Cert+catest.New(t, "unrelated", nil).Cert)
	f.reaches(cluster.Converge{}, "unknown authority")
	f.beside("ca.crt", root.Cert+ca.Cert)
	f.reaches(cluster.Converge{}, "key belongs to another certificate")
	f.beside("ca.crt", ca.Cert+root.Cert)
	f.reaches(cluster.Converge{}, "")

	f.beside("ca.key", "")
	renewed := ca.Reissued(t, &root, func(c *x509.Certificate) { c.NotAfter = c.NotAfter.AddDate(1, 0, 0) })
	for _, cert := range []string{renewed.Cert, ca.Cert} { // an outdated file does not shorten it again
		f.beside("ca.crt", cert+root.Cert)
		f.reaches(cluster.Converge{}, "")
		f.hasCA(renewed.Cert, "cp-1", "cp-3", "w-1")
	}

	rotate := cluster.RotateCA{Step: cluster.TrustBoth, To: pki.New}
	f.beside("ca.key", ca.Key)
	f.reaches(rotate, "has the same key as the old one")
	next := catest.New(t, "next", &root)
	f.beside("ca.crt", next.Cert+root.Cert)
	f.beside("ca.key", next.Key)
	f.reaches(cluster.Converge{}, "")
	f.hasCA(renewed.Cert, "cp-1")
	f.drifts("none") // or no rotation would begin
	f.reaches(rotate, "")
	f.hasCA(next.Cert, "cp-1", "cp-3", "w-1")
}

func TestSetupIsUndoneAndRemoved(t *testing.T) {
	plain := fakefleet.Shape{ControlPlanes: 1, Workers: 1}
	f := newChanging(t, plain)
	f.applySaved(plain)
	with := func(more string) fakefleet.Shape { s := plain; s.More = more; return s }
	f.beside("motd", "hello\n")
	f.must(os.Chmod(filepath.Join(filepath.Dir(f.InventoryPath()), "motd"), 0o644)) // a private one would not be kept for an undo
	full := with("exposeMetrics: true\nmodules: [dummy]\nfiles: [{path: /etc/motd, from: motd}]\ndns: {zones: {corp.example: [10.0.0.2]}}")
	for _, change := range [][2]fakefleet.Shape{{plain, full}, {full, plain}} {
		f.applySaved(change[0])
		f.applySaved(change[1])
		f.drifts("none")
		f.reaches(cluster.Undo{}, "")
		f.must(f.Describe(change[0]))
		f.drifts("none")
	}
	for more, want := range map[string]string{
		"dataDirs: {etcd: /data/etcd}":                               "muster moves no data",
		"files: [{path: /etc/containerd/config.toml, content: a}]":   "muster writes itself",
		"files: [{path: /etc/containerd/conf.d/a.toml, content: a}]": "list it in containerd.dropIns",
	} {
		f.must(f.Describe(with(more)))
		f.reaches(cluster.Converge{}, want)
	}
}

func TestFileThatLeftTheInventory(t *testing.T) {
	shape := fakefleet.Shape{ControlPlanes: 1, Workers: 1, More: "files: [{path: /etc/token, content: a, mode: 0600}]"}
	f := newChanging(t, shape)
	f.applySaved(shape)
	shape.More = ""
	f.applySaved(shape)
	f.refusesUndo("a password")
	own := f.Machine("w-1").Root + "/etc/token"
	f.must(os.WriteFile(own, []byte("of an administrator"), 0o600))
	f.reaches(cluster.Remove{Hosts: []string{"w-1"}, Drain: leave.Drain{Timeout: time.Minute}}, "")
	if text, err := os.ReadFile(own); string(text) != "of an administrator" {
		t.Errorf("after the reset: %q, %v", text, err)
	}
}

// The programs of a version are linked one after the other, and each link is followed by the removal of old versions.
func TestSeparateProgramsOfKubernetes(t *testing.T) {
	shape := fakefleet.Shape{ControlPlanes: 1, Workers: 1, ReleaseFiles: true}
	f := newChanging(t, shape)
	f.reaches(cluster.Converge{}, "")
	f.drifts("none")
	shape.Kubernetes = kubernetes.Newest().Version
	f.must(f.Describe(shape))
	f.reaches(cluster.Converge{}, "")
	if kept, err := filepath.Glob(f.Machine("cp-1").Root + templates.ReleasesDir + "/kubernetes/*/bin/kube-scheduler"); len(kept) != 2 {
		t.Errorf("the scheduler's versions are %q, want this one and the former: %v", kept, err)
	}
}
