// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// TestCertManager has certificates issued by a CA in the cluster and by an ACME server, and served by the ingress.
//
//verify:uses internal/bundle/modules/cert-manager internal/bundle/modules/traefik
func TestCertManager(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-certs", Machines: lab.Standard(1, 1, 0, 2048)})
	u.muster(t, "addons", "enable", "cert-manager", "ingress")
	t.Log(u.muster(t, "bundle", "build"))
	t.Log(u.muster(t, "init"))
	u.kubectl(t, "apply", "-f", "testdata/certmanager.yaml") // at once, and only once
	u.applyNothing(t, "cp-1", "w-1")
	for _, part := range []struct {
		name string
		run  func(t *testing.T)
	}{
		{"a deleted certificate is issued again", u.reissued},
		{"the webhook refuses a wrong Certificate", u.certificateRefused},
		{"an Ingress and a Gateway get certificates", u.certificatesServed},
		{"an ACME server issues one after an HTTP-01 challenge", u.challenged},
		{"a dead webhook is repaired", u.webhookRepaired},
		{"switched off with a dead webhook", u.certManagerOff},
	} {
		if !t.Run(part.name, part.run) {
			t.FailNow()
		}
	}
}

// secretFile waits for a key of a Secret, and returns its value.
func (u *user) secretFile(t *testing.T, secret, key string) (content []byte) {
	t.Helper()
	eventually(t, 2*time.Minute, key+" in the Secret "+secret, func() (err error) {
		r := u.run(t, "kubectl", "", "get", "secret", secret, "-o", `go-template={{index .data "`+key+`"}}`)
		if content, err = base64.StdEncoding.DecodeString(r.stdout); err != nil || len(content) == 0 {
			return fmt.Errorf("%s\n%s", r, u.kubectl(t, "get", "certificates,certificaterequests", "-o", "wide"))
		}
		return nil
	})
	return content
}

func (u *user) issuingCA(t *testing.T) *x509.CertPool {
	t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(u.secretFile(t, "ca", "tls.crt"))
	return roots
}

func (u *user) reissued(t *testing.T) {
	issued := func() *x509.Certificate {
		pair, err := tls.X509KeyPair(u.secretFile(t, "plain", "tls.crt"), u.secretFile(t, "plain", "tls.key"))
		if err == nil {
			_, err = pair.Leaf.Verify(x509.VerifyOptions{DNSName: "plain.example.com", Roots: u.issuingCA(t), CurrentTime: time.Now().Add(time.Minute)})
		}
		if err != nil {
			t.Fatal(err)
		}
		return pair.Leaf
	}
	first := issued()
	u.kubectl(t, "delete", "secret", "plain")
	if issued().Equal(first) {
		t.Error("it is the same certificate")
	}
}

func (u *user) certificateRefused(t *testing.T) {
	r := u.run(t, "kubectl", "", "patch", "certificate", "plain", "--type=merge", "-p", `{"spec": {"duration": "1s"}}`)
	if r.code == 0 || !strings.Contains(r.stderr, `"webhook.cert-manager.io" denied`) {
		t.Error(r)
	}
}

func (u *user) certificatesServed(t *testing.T) {
	roots := u.issuingCA(t)
	for _, name := range []string{"ingress.example.com", "gateway.example.com"} {
		eventually(t, 2*time.Minute, "the certificate of "+name+" on w-1", func() error {
			ctx, cancel := context.WithTimeout(t.Context(), slowest*5*time.Second)
			defer cancel()
			conn, err := u.lab.Dial(ctx, net.JoinHostPort("10.77.0.21", "443"))
			if err != nil {
				return err
			}
			defer conn.Close()
			return tls.Client(conn, &tls.Config{ServerName: name, RootCAs: roots}).HandshakeContext(ctx)
		})
	}
}

// challenged gets a certificate as docs/addons.md describes it for Let's Encrypt. Both cert-manager and the server
// request the token from the solver, through the ingress on w-1.
func (u *user) challenged(t *testing.T) {
	const name = "acme.default.svc.cluster.local" // pods resolve it by the Service in acme.yaml
	u.on(t, "cp-1", "echo 10.77.0.21 "+name+" >>/etc/hosts")
	issuer := u.fileWith(t, fmt.Sprintf(acmeIssuer, base64.StdEncoding.EncodeToString(u.pebble(t))))
	u.kubectl(t, "apply", "-f", "testdata/acme.yaml", "-f", issuer)
	if r := u.run(t, "kubectl", "", "wait", "--for=create", "secret/acme", "--timeout=10m"); r.code != 0 {
		t.Fatalf("%s\n%s\n%s", r, u.kubectl(t, "describe", "clusterissuers,orders,challenges,pods"), u.on(t, "cp-1", "journalctl -u pebble -n 50"))
	}
	pair, err := tls.X509KeyPair(u.secretFile(t, "acme", "tls.crt"), u.secretFile(t, "acme", "tls.key"))
	if err != nil {
		t.Fatal(err)
	}
	if err := pair.Leaf.VerifyHostname(name); err != nil || !strings.HasPrefix(pair.Leaf.Issuer.CommonName, "Pebble") {
		t.Errorf("issued by %s: %v", pair.Leaf.Issuer, err)
	}
	eventually(t, time.Minute, "the challenge and its solver are deleted", func() error {
		if left := u.kubectl(t, "get", "challenges,pods,services,ingresses", "-o", "name"); strings.Contains(left, "challenge") || strings.Contains(left, "solver") {
			return errors.New(left)
		}
		return nil
	})
}

const acmeIssuer = `apiVersion: cert-manager.io/v1
kind: ClusterIssuer
metadata: {name: pebble}
spec:
  acme:
    server: https://10.77.0.11:14000/dir
    caBundle: %s
    privateKeySecretRef: {name: pebble-account}
    solvers: [{http01: {ingress: {ingressClassName: traefik}}}]
`

// pebble starts Let's Encrypt's server for tests on cp-1, and returns the CA of its own certificate (PEM).
func (u *user) pebble(t *testing.T) []byte {
	program, err := os.ReadFile("/usr/bin/pebble")
	if err != nil {
		t.Fatalf("%v: `make verify` installs the Debian package pebble", err)
	}
	server := newPrivateServer(t, "10.77.0.11")
	config := `{"pebble": {"listenAddress": "10.77.0.11:14000", "certificate": "cert", "privateKey": "key", "httpPort": 80, "tlsPort": 443}}`
	for file, content := range map[string][]byte{"pebble": program, "cert": server.cert, "key": server.key, "config": []byte(config)} {
		if err := u.lab.Stream(t.Context(), "cp-1", "mkdir -p /opt/pebble && cat >/opt/pebble/"+file, bytes.NewReader(content), io.Discard); err != nil {
			t.Fatal(err)
		}
	}
	// By default it sleeps, and refuses some requests at random.
	u.on(t, "cp-1", "chmod +x /opt/pebble/pebble && systemd-run --unit pebble --working-directory /opt/pebble "+
		"-E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 /opt/pebble/pebble -config config")
	eventually(t, time.Minute, "pebble answers", func() error {
		_, err := u.lab.Run(t.Context(), "cp-1", "curl --fail --silent --insecure https://10.77.0.11:14000/dir")
		return err
	})
	return server.ca
}

// changeIssuer sends a change to the webhook.
func (u *user) changeIssuer(t *testing.T) result {
	return u.run(t, "kubectl", "", "annotate", "issuer", "ca", "--overwrite", "changed="+time.Now().Format(time.RFC3339Nano))
}

func (u *user) stopWebhook(t *testing.T) {
	u.kubectl(t, "-n", "cert-manager", "scale", "deployment/cert-manager-webhook", "--replicas=0")
	eventually(t, time.Minute, "the webhook is dead", func() error {
		if r := u.changeIssuer(t); !strings.Contains(r.stderr, "failed calling webhook") {
			return errors.New(r.String())
		}
		return nil
	})
}

func (u *user) webhookRepaired(t *testing.T) {
	u.stopWebhook(t)
	t.Log(u.muster(t, "apply"))
	if r := u.changeIssuer(t); r.code != 0 {
		t.Error(r)
	}
}

func (u *user) certManagerOff(t *testing.T) {
	u.stopWebhook(t)
	u.muster(t, "addons", "disable", "cert-manager")
	t.Log(u.muster(t, "apply"))
	const kinds = "mutatingwebhookconfigurations,validatingwebhookconfigurations,clusterroles,clusterrolebindings,deployments"
	if left := u.kubectl(t, "get", kinds, "-A", "-o", "name"); strings.Contains(left, "cert-manager") {
		t.Errorf("left: %s", left)
	}
	if r := u.changeIssuer(t); r.code != 0 {
		t.Errorf("the Issuer is deleted, or cannot be changed: %s", r)
	}
	u.applyNothing(t, "cp-1", "w-1")
	t.Log(u.muster(t, "apply", "--delete-data", "cert-manager"))
	eventually(t, 2*time.Minute, "the kinds and the namespace are deleted", func() error {
		if left := u.kubectl(t, "get", "customresourcedefinitions,namespaces", "-o", "name"); strings.Contains(left, "cert-manager") {
			return errors.New(left)
		}
		return nil
	})
	u.kubectl(t, "get", "secret", "plain")
}
