// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	utilversion "k8s.io/apimachinery/pkg/util/version"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/internal/version"
	"github.com/muster-project/muster/templates"
)

// TestPackage installs the deb on a machine without Go. From there it installs a cluster with an ingress, with
// the bundle from a mirror, and installs patch releases from a server that has the projects' addresses.
//
//verify:uses internal/bundle/modules/traefik release
func TestPackage(t *testing.T) {
	const operator = "w-3"
	u := newUser(t, lab.Spec{Name: "e2e-package", Machines: lab.Standard(1, 2, 1, 2048)})
	site := t.TempDir()
	u.script(t, "publish-muster.sh", site, version.Version)
	b, err := bundle.Open(filepath.Join(u.dir, "bundle"))
	must(t, err)
	next := func(name string) string {
		a, err := b.Lookup(name)
		must(t, err)
		v := utilversion.MustParseSemantic(a.Version)
		return v.WithPatch(v.Patch() + 1).String()
	}
	u.script(t, "publish-patches.sh", site, next("kubernetes"), next("containerd"), next("runc"))
	ca := u.serveSite(t, site)
	key := u.on(t, operator, "ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519 && cat ~/.ssh/id_ed25519.pub")
	for _, m := range []string{"cp-1", "w-1", "w-2"} {
		u.on(t, m, "echo '"+key+"' >>~/.ssh/authorized_keys")
	}
	run := func(commands string) string {
		t.Helper()
		out := u.on(t, operator, "exec 2>&1; set -e; export SSL_CERT_FILE=~/ca.crt CURL_CA_BUNDLE=~/ca.crt\n"+commands)
		t.Log(out)
		return out
	}
	run(`echo '` + ca + `' >ca.crt
		echo 10.77.0.1 ` + strings.Join(siteNames(), " ") + ` >>/etc/hosts
		ssh-keyscan -T 60 10.77.0.11 10.77.0.21 10.77.0.22 >~/.ssh/known_hosts
		curl -fsSO https://github.com/muster-project/muster/releases/download/v` + version.Version + `/muster-linux-amd64.deb
		dpkg --path-include='*' --install muster-linux-amd64.deb
		zgrep -q 'PROJECT=VERSION' /usr/share/man/man1/muster-bundle-patch.1.gz
		bash /usr/share/bash-completion/completions/muster
		! command -v go`)
	commands, err := os.ReadFile("testdata/first-cluster.sh")
	must(t, err)
	if out := run("export MUSTER_MIRROR=https://mirror.test\n" + string(commands)); !regexp.MustCompile(`hello-\w+-\w+$`).MatchString(out) {
		t.Fatal("the output does not end with the name of a pod")
	}

	run("muster bundle patch containerd=" + next("containerd") + " runc=" + next("runc") + " kubernetes=" + next("kubernetes") + "\nmuster upgrade --yes " + next("kubernetes"))
	nodes := run("~/.local/bin/kubectl get nodes -o wide")
	if strings.Count(nodes, " v"+next("kubernetes")) != 3 || strings.Count(nodes, "containerd://"+next("containerd")) != 3 {
		t.Error("not all nodes have the patch releases")
	}
	if got := u.on(t, "w-1", "tail -n 1 "+templates.BinDir+"/runc"); got != next("runc") {
		t.Errorf("runc ends with %.40q", got)
	}
	run("muster status\ncurl -fsS --retry 8 --retry-all-errors -H 'Host: hello.example.org' http://10.77.0.22/hostname")
}

// script runs a script of testdata at the top of the source tree. $WORK is the directory of the user's programs.
func (u *user) script(t *testing.T, name string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", append([]string{"-euo", "pipefail", "e2e/scenarios/testdata/" + name}, args...)...)
	cmd.Dir, cmd.Env = "../..", append(os.Environ(), "WORK="+u.dir, "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
}

func siteNames() []string { return []string{"mirror.test", "dl.k8s.io", "github.com"} }

// serveSite serves a directory to the lab as mirror.test, and each directory in it under its own name. It returns the certificate.
func (u *user) serveSite(t *testing.T, dir string) string {
	t.Helper()
	public, key, err := ed25519.GenerateKey(nil)
	must(t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "site"}, DNSNames: siteNames(), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	must(t, err)
	listener, err := u.lab.Listen(t.Context(), "10.77.0.1:443")
	must(t, err)
	mux := http.NewServeMux()
	for _, name := range siteNames() {
		mux.Handle(name+"/", http.FileServer(http.Dir(filepath.Join(dir, strings.TrimPrefix(name, "mirror.test")))))
	}
	server := httptest.Server{
		Listener: listener, Config: &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute},
		TLS: &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}}},
	}
	server.StartTLS()
	t.Cleanup(server.Close)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))
}

// TestGoInstall installs the last commit with `go install`. Without a release, a bundle or a source tree, that muster installs a cluster.
// It has a mirror of the projects' release files, and neither apt nor a C compiler.
func TestGoInstall(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-go-install", Machines: []lab.Machine{{Name: "cp-1", Roles: []string{"control-plane", "etcd", "worker"}}}})
	mirror := t.TempDir()
	u.script(t, "publish-upstream.sh", mirror)
	u.script(t, "go-install.sh", mirror)
	u.allReady(t, "cp-1")
	own := strings.Fields(u.muster(t, "version").stdout)[1]
	if node := u.on(t, "cp-1", templates.BinDir+"/muster-node version"); own == version.Version || node != own {
		t.Errorf("muster is %s, and muster-node %s: want the version of the module", own, node)
	}
}
