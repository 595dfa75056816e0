// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/outage"
	"github.com/muster-project/muster/internal/lab"
)

// TestRenewal runs a cluster for longer than its certificates are valid, without an apply. etcd has a
// host of its own, which has no CA key. The wait is used for logins and Secrets, which restart nothing.
func TestRenewal(t *testing.T) {
	const validity = 10 * time.Minute
	u := newUser(t, lab.Spec{Name: "e2e-renewal", Machines: []lab.Machine{
		{Name: "cp-1", Roles: []string{"control-plane"}}, {Name: "cp-2", Roles: []string{"etcd"}}, {Name: "w-1"},
	}})
	u.nameDemo(t)
	provider := u.identityProvider(t)
	u.edit(t, "\nhosts:", "\ncertificates: {validity: "+validity.String()+"}\npodSecurity: {enforce: baseline}\nhosts:")
	t.Log(u.muster(t, "init"))
	expired := time.After(validity + 30*time.Second)
	u.muster(t, "sample")
	u.on(t, "w-1", "nft 'add table ip blocked; add chain ip blocked out { type filter hook output priority 0; }; add rule ip blocked out tcp dport 7445 reject'")
	machines := []string{"cp-1", "cp-2", "w-1"}
	const started = "systemctl show -p Id,ExecMainPID etcd kube-apiserver kube-controller-manager kube-scheduler kubelet muster-balancer"
	before := make(map[string]string)
	for _, m := range machines {
		before[m] = u.on(t, m, started)
	}
	direct := func(ctx context.Context) (net.Conn, error) { return u.lab.Dial(ctx, "10.77.0.11:6443") }
	writers := []*outage.Writer{u.writer(t, "direct", direct, outage.Ordinary())}
	var outages []outage.Outage
	failed := u.whileVisited(t, func() {
		outages, _ = outage.During(t.Context(), writers, func() error { // which returns no error
			t.Run("a login has the rights of its group", u.login)
			u.follow(t, "security.md", "Through an identity provider", provider.login)
			t.Run("a privileged pod is refused", u.podSecurity)
			t.Run("Secrets are encrypted", func(t *testing.T) { u.secrets(t, "cp-2") })
			u.follow(t, "certificates.md", "A host does not renew its certificates", unblockRenewal)
			<-expired
			return nil
		})
	})
	if t.Logf("writes: %v", outages); failed != "" || len(outages) != 1 || len(outages[0].Failed) > 0 {
		t.Errorf("requests have failed: %s", failed)
	}
	for _, m := range machines {
		if diff := difference(before[m], u.on(t, m, started)); diff != "" {
			t.Errorf("%s has restarted services:\n%s", m, diff)
		}
		if log := u.on(t, m, "journalctl -q -o cat -u muster-renew"); !strings.Contains(log, "is renewed") {
			t.Errorf("%s has renewed nothing:\n%s", m, log)
		}
	}
	t.Log(u.muster(t, "certs", "status"))
	// Connections that are open outlive their certificates.
	u.on(t, "cp-1", "systemctl restart kube-apiserver")
	u.runsAgain(t, time.Minute)
	u.kubectl(t, "rollout", "restart", "deployment/hello")
	u.kubectl(t, "rollout", "status", "deployment/hello", "--timeout=3m")
	u.kubectl(t, "logs", u.pods(t, "app=hello")[0].name)
	u.sampleAnswers(t, "w-1", "10.77.0.11")
	u.muster(t, "backup", "create")
}

func unblockRenewal(r *runbook) {
	eventually(r.t, 90*time.Second, "a renewal fails", func() error {
		time.Sleep(3 * time.Second)
		_, err := r.hosts.Run(r.t.Context(), "w-1", "journalctl -q -u muster-renew | grep -q 7445")
		return err
	})
	// While a host renews, the restarts that are still pending count as drift.
	for _, host := range []string{"cp-1", "cp-2"} {
		eventually(r.t, 2*time.Minute, host+" completes its renewal", func() error {
			_, err := r.hosts.Run(r.t.Context(), host, "journalctl -q -u muster-renew | grep -q 'is renewed' && systemctl is-active muster-renew | grep -qx inactive")
			return err
		})
	}
	r.shows("muster status", "7445")
	if status := r.run(r.t, "muster", "", "status").stdout; strings.Contains(status, "differs from the inventory") {
		r.t.Errorf("certificates that are due count as drift:\n%s", status)
	}
	r.on(r.t, "w-1", "nft delete table ip blocked && systemctl start muster-renew")
	r.do("muster certs status", "status", "status w-1")
}
