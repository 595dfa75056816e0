// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// TestPressure takes the control plane away and freezes services, while clients use a Service and DNS.
func TestPressure(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-pressure", Machines: lab.Standard(1, 2, 0, 1536)})
	if r := u.muster(t, "init"); strings.Contains(r.stderr, "FailedNodeAllocatableEnforcement") {
		t.Error(r)
	}
	t.Run("pods are limited", u.podsAreLimited)
	u.muster(t, "sample")
	u.hello(t)
	t.Run("a stalled shim keeps its containers", u.stalledShim)
	t.Run("the control plane is cut off", func(t *testing.T) {
		u.ridesOut(t, func() {
			must(t, u.lab.Cut(t.Context(), "cp-1"))
			time.Sleep(*outageLength) // the length of the fault
			must(t, u.lab.Mend(t.Context(), "cp-1"))
		})
	})
	t.Run("etcd stalls", func(t *testing.T) {
		u.ridesOut(t, func() {
			u.on(t, "cp-1", "systemctl freeze etcd")
			time.Sleep(*outageLength) // the length of the fault
			u.on(t, "cp-1", "systemctl thaw etcd")
		})
		u.restartedNothing(t, "cp-1")
	})
	t.Run("a dead worker is lost at once", u.deadWorkerIsLost)
	t.Run("what hangs is restarted", u.hungServices)
}

var outageLength = flag.Duration("outage", 80*time.Second, "how long TestPressure and TestControlPlanes take the control planes away")

func (u *user) restartedNothing(t *testing.T, machine string) {
	if log := u.on(t, machine, "journalctl -u muster-reconciler"); strings.Contains(log, "which hangs") {
		t.Errorf("%s has restarted a service that only lacked etcd:\n%s", machine, log)
	}
}

func (u *user) podsAreLimited(t *testing.T) {
	got := u.on(t, "cp-1", "cd /sys/fs/cgroup; cat system.slice/memory.min system.slice/memory.low kubepods.slice/memory.max")
	var hard, soft, pods int
	if _, err := fmt.Sscan(got, &hard, &soft, &pods); err != nil || hard != 384<<20 || soft != 768<<20 || pods > 1536<<20-hard {
		t.Errorf("the protected memory and the limit of pods are %q", got)
	}
}

// awaitContact returns when the control plane renews its Lease, so that it would mark silent nodes as lost.
func (u *user) awaitContact(t *testing.T) {
	renewed := func() string {
		return u.run(t, "kubectl", "", "get", kubeSystem, "lease/muster-contact", "-o", "jsonpath={.spec.renewTime}").stdout
	}
	eventually(t, 20*time.Second, "a fresh Lease", func() error {
		at, err := time.Parse(time.RFC3339, renewed())
		if err == nil && time.Since(at) > 6*time.Second {
			return fmt.Errorf("it was renewed at %s", at)
		}
		return err
	})
}

// ridesOut has a pod call its Service by name during an outage and the recovery. No request may fail, and no pod or node change its state.
func (u *user) ridesOut(t *testing.T, outage func()) {
	transitions := func() string {
		return u.kubectl(t, "get", "nodes,pods", "-o", `jsonpath={range .items[*]}{.metadata.name} {.status.conditions[?(@.type=="Ready")].lastTransitionTime}{"\n"}{end}`)
	}
	u.awaitContact(t)
	before, client := transitions(), u.hello(t)[0]
	u.on(t, client.node, `systemd-run --collect --unit=client --property=RuntimeMaxSec=30min sh -c `+
		`'while sleep 0.2; do curl -s -m 5 "`+client.ip+`:8080/dial?host=hello&port=80&request=hostname"; echo; done >/run/answers'`)
	outage()
	u.awaitContact(t)
	answers := strings.Split(u.on(t, client.node, "systemctl stop client; cat /run/answers; echo end"), "\n")
	total := len(answers) - 1
	failed := slices.DeleteFunc(answers[:total], func(line string) bool { return strings.Contains(line, `"responses":["hello-`) })
	t.Logf("%d of %d requests failed", len(failed), total)
	if len(failed) > 0 || total == 0 {
		t.Errorf("failed requests: %q", failed)
	}
	if changed := difference(before, transitions()); changed != "" {
		t.Errorf("the readiness has changed:\n%s", changed)
	}
}

func (u *user) deadWorkerIsLost(t *testing.T) {
	u.awaitContact(t)
	must(t, u.lab.Kill(t.Context(), "w-2"))
	begun := time.Now()
	u.kubectl(t, "wait", "node/w-2", "--for=condition=Ready=Unknown", "--timeout=2m")
	t.Logf("lost after %s", time.Since(begun))
	if log := u.on(t, "cp-1", fmt.Sprint("journalctl -u kube-controller-manager --since=@", begun.Unix())); strings.Contains(log, "out of contact") {
		t.Errorf("the verdict was held back:\n%s", log)
	}
}

func (u *user) stalledShim(t *testing.T) {
	const tasks = "/opt/muster/bin/ctr -n k8s.io tasks list | grep RUNNING | sort"
	before := u.on(t, "w-1", tasks)
	u.on(t, "w-1", "systemctl freeze muster-shim; systemctl restart --no-block containerd; sleep 20; systemctl thaw muster-shim; systemctl start containerd")
	if after := u.on(t, "w-1", tasks); after != before || before == "" {
		t.Errorf("containers before:\n%s\nafter:\n%s", before, after)
	}
}

func (u *user) hungServices(t *testing.T) {
	frozen := map[string]string{"cp-1": "etcd kube-apiserver kube-controller-manager kube-scheduler", "w-1": "kubelet containerd muster-balancer"}
	pids := map[string]string{}
	for host, units := range frozen {
		pids[host] = strings.Join(strings.Fields(u.on(t, host, "systemctl show --value -p MainPID "+units)), " ")
		u.on(t, host, "kill -STOP "+pids[host])
	}
	begun := time.Now()
	for host, units := range frozen {
		eventually(t, 30*time.Second, "new processes on "+host, func() error {
			_, err := u.hosts.Run(t.Context(), host, "sleep 3; ! ps "+pids[host]+" && for unit in "+units+"; do systemctl is-active $unit || exit; done")
			return err
		})
	}
	t.Logf("restarted after %s", time.Since(begun))
	u.sampleAnswers(t, "cp-1", "10.77.0.21")
}
