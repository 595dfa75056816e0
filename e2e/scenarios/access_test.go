// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"crypto"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// login has a person use a certificate, which the audit log records.
func (u *user) login(t *testing.T) {
	config := filepath.Join(t.TempDir(), "alice")
	if err := os.WriteFile(config, []byte(u.muster(t, "kubeconfig", "--user", "alice", "--group", "dev", "--for", "1h").stdout), 0o600); err != nil {
		t.Fatal(err)
	}
	u.mayView(t, "dev", "--kubeconfig="+config)
	u.on(t, "cp-1", `grep -q '"username":"alice".*"resource":"secrets".*"code":403' /var/log/kube-apiserver/audit.log`)
}

// mayView checks that a login can read pods only after its group got that right, and never Secrets.
func (u *user) mayView(t *testing.T, group string, login ...string) {
	t.Helper()
	forbidden := func(kind string) {
		t.Helper()
		if r := u.run(t, "kubectl", "", append([]string{"get", kind}, login...)...); !strings.Contains(r.stderr, "Forbidden") {
			t.Errorf("%s: %s", kind, r)
		}
	}
	forbidden("pods")
	u.kubectl(t, "create", "rolebinding", group, "--clusterrole=view", "--group="+group)
	u.kubectl(t, append([]string{"get", "pods"}, login...)...)
	forbidden("secrets")
}

const issuer = "https://login.example.com:8443"

// provider is an identity provider of OpenID Connect, as far as an API server asks one.
type provider struct{ key *rsa.PrivateKey }

// identityProvider starts one on this computer, and enters it in the inventory.
func (u *user) identityProvider(t *testing.T) *provider {
	t.Helper()
	listener, err := u.lab.Listen(t.Context(), "10.77.0.1:8443")
	if err != nil {
		t.Fatal(err)
	}
	p := new(provider)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: p, ReadHeaderTimeout: time.Minute}}
	server.StartTLS() // with a certificate for *.example.com
	t.Cleanup(server.Close)
	p.key = server.TLS.Certificates[0].PrivateKey.(*rsa.PrivateKey)
	if err := os.WriteFile(filepath.Join(u.dir, "issuer.pem"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	u.on(t, "cp-1", "echo 10.77.0.1 login.example.com >> /etc/hosts")
	u.edit(t, "\napi:\n", "\napi:\n  oidc: {issuer: '"+issuer+"', clientID: kubernetes, ca: issuer.pem}\n")
	return p
}

func (p *provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.URL.Path == "/keys" {
		fmt.Fprintf(w, `{"keys": [{"kty": "RSA", "e": "AQAB", "n": %q}]}`, base64.RawURLEncoding.EncodeToString(p.key.N.Bytes()))
	} else {
		fmt.Fprintf(w, `{"issuer": %q, "jwks_uri": %q}`, issuer, issuer+"/keys")
	}
}

// token returns an ID token (RFC 7519) of a member of a group.
func (p *provider) token(t *testing.T, group string) string {
	t.Helper()
	claims := fmt.Appendf(nil, `{"iss": %q, "aud": "kubernetes", "sub": "1", "exp": %d, "email": "bob@example.com", "email_verified": true, "groups": [%q]}`,
		issuer, time.Now().Add(time.Hour).Unix(), group)
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(`{"alg": "RS256"}`)) + "." + encode(claims)
	sum := sha256.Sum256([]byte(signed))
	signature, err := rsa.SignPKCS1v15(nil, p.key, crypto.SHA256, sum[:])
	if err != nil {
		t.Fatal(err)
	}
	return signed + "." + encode(signature)
}

// login has a person use a token, which kubectl prefers to the plugin of the kubeconfig.
func (p *provider) login(book *runbook) {
	u, t := book.user, book.t
	config := filepath.Join(u.dir, "team.kubeconfig")
	book.do("muster kubeconfig --oidc > team.kubeconfig")
	const whoami = "kubectl --kubeconfig team.kubeconfig auth whoami"
	_, identity, _ := book.shell(whoami, "whoami", "whoami --token="+p.token(t, "dev"))
	contains(t, identity, "bob@example.com")
	book.record(whoami, identity)
	u.mayView(t, "support", "--kubeconfig="+config, "--token="+p.token(t, "support"))
	if r := u.run(t, "kubectl", "", "get", "pods", "--kubeconfig="+config, "--token="+p.token(t, "system:masters")); !strings.Contains(r.stderr, "logged in") {
		t.Errorf("a provider has made an administrator: %s", r)
	}
}

// allowPrivileged lets the namespace default have pods that violate the baseline standard, until the returned function is called.
func (u *user) allowPrivileged(t *testing.T) (end func()) {
	t.Helper()
	const label = "pod-security.kubernetes.io/enforce"
	u.kubectl(t, "label", "namespace", "default", "--overwrite", label+"=privileged")
	return func() { u.kubectl(t, "label", "namespace", "default", label+"-") }
}

func (u *user) podSecurity(t *testing.T) {
	if r := u.run(t, "kubectl", "", "run", "privileged", "--image=none", "--privileged"); r.code == 0 || !strings.Contains(r.stderr, "violates PodSecurity") {
		t.Error(r)
	}
}

// secrets reads the files of a member of etcd, and replaces the key by a command that is killed once.
func (u *user) secrets(t *testing.T, member string) {
	u.kubectl(t, "create", "secret", "generic", "password", "--from-literal=text=text-of-a-secret")
	u.kubectl(t, "create", "configmap", "public", "--from-literal=text=text-of-a-configmap")
	stored := func(pattern string) []string {
		return strings.Fields(u.on(t, member, "grep -rhaoE '"+pattern+"' /var/lib/etcd/member/wal | sort -u"))
	}
	if got := stored("text-of-a-(secret|configmap)"); len(got) != 1 || got[0] != "text-of-a-configmap" {
		t.Errorf("etcd has the texts %q", got)
	}
	kill := func(p *os.Process) { time.AfterFunc(20*time.Second, func() { _ = p.Kill() }) }
	if r := u.runUntil(t, "reached", kill, "muster", "secrets", "rotate"); r.code != -1 {
		t.Errorf("it has ended before it was killed: %s", r)
	}
	t.Log(u.muster(t, "secrets", "rotate"))
	keys := stored("k8s:enc:secretbox:v1:[0-9-]+")
	if len(keys) != 2 {
		t.Fatalf("etcd has Secrets with the keys %q, want two", keys)
	}
	if former := strings.TrimPrefix(keys[0], "k8s:enc:secretbox:v1:"); u.on(t, "cp-1", "grep -c "+former+" /etc/kubernetes/encryption.json || true") != "0" {
		t.Errorf("the key %s is still there", former)
	}
	if got := u.kubectl(t, "get", "secret", "password", "-o", "go-template={{.data.text | base64decode}}"); got != "text-of-a-secret" {
		t.Errorf("the Secret has %q", got)
	}
}
