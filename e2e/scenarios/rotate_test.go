// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/outage"
	"github.com/muster-project/muster/internal/lab"
)

// TestRotateCA replaces the CAs while a client writes without a pause: back again after each
// step, and then completely, by those of another algorithm. No write may fail, except when the
// only API server restarts. It takes some time, as API servers read the CAs of kubelets every five
// minutes.
func TestRotateCA(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-rotate", Machines: lab.Standard(1, 1, 0, 2048)})
	u.nameDemo(t)
	t.Log(u.muster(t, "init"))
	u.muster(t, "sample")
	before := u.trusted(t)
	w := u.write(t, "local-address", u.tunnel(t, "w-1", "127.0.0.1:7443"))
	for _, until := range []string{"trust", "reissue", "switch"} {
		t.Run("back after "+until, func(t *testing.T) {
			u.rotate(t, w, "--until", until)
			if r := u.muster(t, "certs", "status"); !strings.Contains(r.stdout, until+", is complete") {
				t.Errorf("certs status does not show the step: %s", r)
			}
			u.rotate(t, w, "--abort")
			if after := u.trusted(t); after != before {
				t.Errorf("w-1 trusts\n%s\nwant\n%s", after, before)
			}
		})
	}
	u.follow(t, "certificates.md", "After a control plane was removed", func(r *runbook) { rotateCompletely(r, w, before) })
}

// rotateCompletely replaces the CAs and the key for service accounts.
func rotateCompletely(book *runbook, w *outage.Writer, before string) {
	u, t := book.user, book.t
	book.do("muster secrets rotate")
	whileWriting(t, w, restartTime, func() {
		book.do("muster certs rotate-ca --service-accounts", "--service-accounts", "--service-accounts --algorithm rsa-3072")
	})
	u.confirmed(t, []*outage.Writer{w})
	config, err := os.ReadFile(u.config)
	if err != nil {
		t.Fatal(err)
	}
	old := filepath.Join(u.dir, "old-kubeconfig")
	if err := os.WriteFile(old, config, 0o600); err != nil {
		t.Fatal(err)
	}
	book.do("muster kubeconfig")
	w = u.write(t, "both-cas", u.tunnel(t, "w-1", "127.0.0.1:7443"))
	if r := u.run(t, "muster", "", "certs", "rotate-ca", "--until", "drop", "--yes"); r.code != 1 || !strings.Contains(r.stderr, "pods may have tokens of the other key") {
		t.Errorf("want a refusal until pods have new tokens: %s", r)
	}
	u.on(t, "cp-1", "touch -d '2 hours ago' /etc/kubernetes/pki/sa.key")
	whileWriting(t, w, restartTime, func() { book.do("muster certs rotate-ca --until drop --yes") })
	if after := u.trusted(t); after == before || strings.Count(after, "BEGIN") != 1 {
		t.Errorf("w-1 trusts\n%s", after)
	}
	if r := u.run(t, "kubectl", "", "--kubeconfig", old, "get", "nodes"); r.code == 0 {
		t.Error("a kubeconfig from before the rotation has access")
	}
	config, err = os.ReadFile(u.config)
	if err != nil {
		t.Fatal(err)
	}
	if ca := base64.StdEncoding.EncodeToString([]byte(u.trusted(t) + "\n")); !strings.Contains(string(config), "certificate-authority-data: "+ca) {
		t.Errorf("%s does not trust the new CA alone", u.config)
	}
	const algorithm = "ls /etc/kubernetes/pki/rotation 2>/dev/null; openssl x509 -noout -text -in /etc/kubernetes/pki/ca.crt | grep -c 'Public-Key: (3072 bit)'"
	if got := u.on(t, "cp-1", algorithm); got != "1" {
		t.Errorf("cp-1 has %s", got)
	}
	if strings.Contains(book.ends(0, "muster certs status"), "being replaced") {
		t.Error("the rotation has not ended")
	}
	u.applyNothing(t, "cp-1", "w-1")
	u.kubectl(t, "logs", "deployment/hello")
	u.kubectl(t, "exec", "deployment/hello", "--", "hostname")
	u.confirmed(t, []*outage.Writer{w})
}

// restartTime is how long a client may get no answer while the only API server restarts, in drop
// together with etcd.
const restartTime = 2 * time.Minute

// rotate runs `muster certs rotate-ca`, during which no write may fail.
func (u *user) rotate(t *testing.T, w *outage.Writer, args ...string) {
	t.Helper()
	whileWriting(t, w, 0, func() { t.Log(u.muster(t, append([]string{"certs", "rotate-ca"}, args...)...)) })
}

// whileWriting makes a change. Writes may fail for as long as outageTime, or not at all if that is 0.
func whileWriting(t *testing.T, w *outage.Writer, outageTime time.Duration, change func()) {
	t.Helper()
	all, err := outage.During(t.Context(), []*outage.Writer{w}, func() error {
		change()
		return nil
	})
	must(t, err)
	t.Logf("writes: %s", all[0])
	switch {
	case outageTime == 0 && len(all[0].Failed) > 0:
		t.Errorf("%d writes failed", len(all[0].Failed))
	case outageTime > 0 && all[0].Longest > outageTime:
		t.Errorf("no answer for %s, want at most %s", all[0].Longest, outageTime)
	}
}

// trusted returns the cluster's own CAs on a worker.
func (u *user) trusted(t *testing.T) string {
	t.Helper()
	return u.on(t, "w-1", "cat /etc/kubernetes/pki/ca.crt")
}
