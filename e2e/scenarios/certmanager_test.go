// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/lab"
)

// TestCertManager has certificates issued by a CA in the cluster, and served by the ingress.
func TestCertManager(t *testing.T) {
	skipUnlessAll(t)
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
