// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"context"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// TestInitKilled kills `muster init` 50 times with SIGKILL at random moments, and starts it again each time. Whenever an
// install ends, the cluster has to be as after an undisturbed one, and a reset has to leave nothing.
//
//verify:release
func TestInitKilled(t *testing.T) {
	const kills = 50
	u := newUser(t, lab.Spec{Name: "e2e-killed", Machines: lab.Standard(1, 1, 0, 1536)})
	machines := []string{"cp-1", "w-1"}
	bare := u.states(t, machines...)
	install := u.muster(t, "init").took
	want := u.installed(t, machines...)
	repeat := u.muster(t, "init").took
	t.Logf("an install takes %v, and its repetition %v", install, repeat)
	for killed := 0; killed < kills; {
		u.reset(t, bare)
		// A moment later than a repetition takes reaches steps that are still to do. Hosts continue without
		// muster, so that a wider range would let few kills hit each install.
		for killed < kills && u.killInit(t, rand.N(repeat+install/5)) {
			killed++
		}
		u.muster(t, "init")
		if diff := difference(want, u.installed(t, machines...)); diff != "" {
			t.Errorf("after %d kills the cluster differs from an undisturbed one:\n%s", killed, diff)
		}
		u.applyNothing(t, machines...)
		u.muster(t, "status")
	}
	u.reset(t, bare)
}

// killInit runs `muster init`, and reports whether it was killed before it had succeeded.
func (u *user) killInit(t *testing.T, after time.Duration) bool {
	t.Helper()
	ctx, kill := context.WithTimeout(t.Context(), after)
	defer kill()
	r := u.runIn(ctx, t, "", nil, "muster", "init")
	if r.code > 0 {
		t.Fatalf("muster init after a kill: %s", r)
	}
	lines := strings.Split(strings.TrimSpace(r.stderr), "\n")
	t.Logf("exit %d after %.1fs: %s", r.code, r.took.Seconds(), lines[len(lines)-1])
	return r.code < 0
}

// installedFiles describes what an install leaves on a machine. It has only the attributes of keys, certificates and the
// CNI's file, whose subnet depends on which node was first, and nothing of the records of runs.
const installedFiles = unitsFunction + `
find /etc /opt /var/lib/muster /var/lib/kubelet/config.yaml -xdev \( -path '/var/lib/muster/history' -o -path '/var/lib/muster/undo' -o -path '/var/lib/muster/written' \) -prune -o ! -name '*-' -printf '%p %M %u %l\n'
find /etc /opt /var/lib/kubelet/config.yaml -xdev -type f ! -name '*-' ! -name 10-muster.conflist -print0 | xargs -0 grep -LE 'BEGIN .*(CERTIFICATE|KEY)|LS0tLS1CRUdJTi|secret"?:' | xargs -d '\n' sha256sum
# With --root, systemctl reads the files itself, and does not depend on a busy systemd.
systemctl --root=/ --no-legend list-unit-files --state=enabled || exit
units list-units --plain --type=service,timer --state=active,failed 'muster*' 'kube*' 'etcd*' 'containerd*' 'flanneld*' | awk '{print $1, $3}'
sysctl net.ipv4.ip_forward net.bridge.bridge-nf-call-iptables
`

// installed describes machines and the objects of their cluster, by tools other than muster.
func (u *user) installed(t *testing.T, machines ...string) string {
	t.Helper()
	var all strings.Builder
	for _, m := range machines {
		for line := range strings.Lines(u.on(t, m, installedFiles) + "\n") {
			all.WriteString(m + ": " + line)
		}
	}
	all.WriteString(u.kubectl(t, "get", "--all-namespaces", "-o", "name",
		"nodes,namespaces,services,deployments,daemonsets,poddisruptionbudgets,configmaps,secrets,serviceaccounts,roles,rolebindings,clusterroles,clusterrolebindings"))
	all.WriteString("\n" + u.kubectl(t, "get", "nodes", "-o", `jsonpath={range .items[*]}{.metadata.labels} {.spec.taints} {.spec.unschedulable}{"\n"}{end}`))
	return all.String() + "\n"
}
