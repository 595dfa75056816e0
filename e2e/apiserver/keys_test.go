// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
)

// trust gives the host the certificate of one of its fake CAs, and returns its path.
func (w world) trust(ca pki.CA) string {
	cert, err := w.Upstream.Authority(w.T.Context(), ca)
	if err != nil {
		w.T.Fatal(err)
	}
	path := "/etc/kubernetes/pki/" + ca.CertFile()
	w.Write(path, 0o644, string(cert))
	return path
}

func TestTLSSecret(t *testing.T) {
	w := newWorld(t)
	request := pki.PodServer("default", "webhook")
	w.trust(request.CA)
	secret := certstep.TLSSecret{As: server.As, Namespace: "default", Name: "webhook", Request: request}
	w.converge(secret)
	w.has("secret/webhook", "{.type}", "kubernetes.io/tls")
	issued := w.Host.Now()
	for days, want := range map[int]string{244: certstep.RenewalDue, 275: ""} { // due, and overdue
		w.Host.Now = func() time.Time { return issued.AddDate(0, 0, days) }
		if _, got := step.Inspect(t.Context(), w.Host, secret); got != want {
			t.Errorf("after %d days the difference is %q, want %q", days, got, want)
		}
	}
}

func TestFingerprints(t *testing.T) {
	w := newWorld(t)
	w.readyNode("noted")
	path := w.trust(pki.Kubernetes)
	w.converge(certstep.Fingerprints{As: server.As, Node: "noted", Certs: []string{path}})
	cert, _ := pem.Decode([]byte(w.Read(path)))
	if got := w.kubectl("get node/noted -o=jsonpath={.metadata.annotations}"); !strings.Contains(got, fmt.Sprintf("%x", sha256.Sum256(cert.Bytes))) {
		t.Errorf("the fingerprint is not in %s", got)
	}
}

func TestPublishedCAs(t *testing.T) {
	const object = "-n kube-system configmap/extension-apiserver-authentication"
	w := newWorld(t)
	current, err := os.ReadFile(server.As.CA)
	if err != nil {
		t.Fatal(err)
	}
	w.Write(w.trust(pki.Kubernetes), 0o644, string(current))
	former := w.Read(w.trust(pki.FrontProxy))
	w.kubectl("patch "+object+" -p", fmt.Sprintf(`{"data": {"client-ca-file": %q}}`, former+string(current)))
	w.converge(certstep.PublishedCAs{As: server.As})
	w.has(object, "{.data.client-ca-file}", strings.TrimSpace(string(current)))
}

func TestRetireKeysRewritesAnImmutableSecret(t *testing.T) {
	w := newWorld(t)
	w.create("{apiVersion: v1, kind: Secret, metadata: {name: sealed}, immutable: true, data: {a: Yg==}}")
	w.converge(certstep.RetireKeys{As: server.As, EncryptionKeys: certstep.EncryptionKeys{Keys: []string{encryption.NewName("", w.Clock)}}})
	w.has("secret/sealed", "{.data.a}", "Yg==")
}
