// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/outage"
	"github.com/muster-project/muster/internal/lab"
)

// TestAdopt takes over a kubeadm cluster of a control plane and two workers while clients use it. One worker
// has the cgroup driver cgroupfs, and is drained.
func TestAdopt(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-adopt", Machines: lab.Standard(1, 2, 0, 2048)})
	k := kubeadmCluster{machines: []string{"cp-1", "w-1", "w-2"}, client: "w-1", cgroupfs: "w-2"}
	k.install(t, u, u.peerBundle(t))
	k.adopted(t, u)
}

// TestAdoptControlPlanes is the same with three control planes, where no request to the API may fail either.
//
//verify:cores 2
func TestAdoptControlPlanes(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-adopt-planes", Machines: controlPlanesWithPods()})
	k := kubeadmCluster{machines: []string{"cp-1", "cp-2", "cp-3"}, client: "cp-2"}
	k.install(t, u, u.peerBundle(t))
	k.adopted(t, u)
}

func controlPlanesWithPods() []lab.Machine {
	machines := lab.Standard(3, 0, 0, 2560)
	for i := range machines[1:] {
		machines[i+1].Roles = []string{"control-plane", "etcd", "worker"}
	}
	return machines
}

// adopted adopts the cluster, and continues with it until a reset.
func (k kubeadmCluster) adopted(t *testing.T, u *user) {
	u.nameDemo(t)
	k.awaitAnswers(t, u)
	token := u.kubectl(t, "create", "token", "default", "--duration=3h")
	u.follow(t, "import.md", "Adopting a kubeadm cluster", func(r *runbook) {
		k.findings(r)
		k.underTraffic(r)
		r.healthy("")
	})
	for _, part := range []struct {
		name string
		run  func(t *testing.T, u *user)
	}{
		{"undo names the way back", func(t *testing.T, u *user) {
			if r := u.run(t, "muster", "", "undo", "--dry-run"); r.code == 0 || !strings.Contains(r.stderr, "`muster help import return-to-kubeadm` explains how to return to kubeadm") {
				t.Error(r)
			}
		}},
		{"the cluster is the same", func(t *testing.T, u *user) { k.same(t, u, token) }},
		{"second apply writes nothing", func(t *testing.T, u *user) { u.applyNothing(t, k.machines...) }},
		{"pods from before and new ones", k.oldAndNewPods},
		{"a reboot starts nothing of kubeadm", k.reboot},
		{"reset", k.reset},
	} {
		if !t.Run(part.name, func(t *testing.T) { part.run(t, u) }) {
			t.FailNow()
		}
	}
}

// address returns that of a machine.
func (kubeadmCluster) address(machine string) string {
	return map[string]string{"cp-1": "10.77.0.11", "cp-2": "10.77.0.12", "cp-3": "10.77.0.13", "w-1": "10.77.0.21", "w-2": "10.77.0.22"}[machine]
}

// byName is the request that has the client look up the Service and connect to it.
func (k kubeadmCluster) byName() string {
	return "http://" + k.address(k.client) + ":8088/dial?host=hello.default.svc.cluster.local.&port=80&protocol=http&request=hostname&tries=1"
}

// answers returns an error unless all pods are ready, and the client reaches the Service.
func (k kubeadmCluster) answers(t *testing.T, u *user) error {
	if r := u.run(t, "kubectl", "", "wait", "--for=condition=Ready", "pods", "--all", "-A", "--field-selector=status.phase!=Failed,status.phase!=Succeeded", "--timeout=20s"); r.code != 0 {
		return fmt.Errorf("%s", r)
	}
	for range 10 { // so that each pod has answered
		if out, err := u.lab.Run(t.Context(), "cp-1", "curl -sS -m 20 '"+k.byName()+"'"); err != nil || !strings.Contains(out, "hello-") {
			return errors.Join(fmt.Errorf("the client: %s", out), err)
		}
	}
	return nil
}

// findings corrects the inventory by what muster reports.
func (k kubeadmCluster) findings(r *runbook) {
	u, t := r.user, r.t
	contains(t, r.ends(2, "muster adopt --yes"), "network: {services: [10.96.0.0/12]}", "encapsulation: always", "api.example.test", "--event-ttl=3h")
	if got := u.on(t, "cp-1", "ls /etc/muster 2>/dev/null || true"); got != "" {
		t.Errorf("it has written %s", got)
	}
	k.describe(t, u)
}

// describe adds the settings of the cluster to the inventory.
func (kubeadmCluster) describe(t *testing.T, u *user) {
	u.edit(t, "\napi:\n", "\nnetwork: {services: [10.96.0.0/12], encapsulation: always}\narguments: {kube-apiserver: {event-ttl: 3h}}\napi:\n  names: [api.example.test, 10.77.0.11]\n")
}

// containers returns a line for each pod of the workloads on nodes that are not drained.
func (k kubeadmCluster) containers(t *testing.T, u *user) []string {
	all := u.kubectl(t, "get", "pods", "--field-selector=status.phase=Running,spec.nodeName!="+k.cgroupfs, "-o",
		`jsonpath={range .items[*]}{.metadata.name} {.status.podIP} restarts={.status.containerStatuses[0].restartCount} {.status.containerStatuses[0].containerID}{"\n"}{end}`)
	return strings.Split(all, "\n")
}

// underTraffic counts the requests that fail and the pods that restart, while muster is killed once.
func (k kubeadmCluster) underTraffic(r *runbook) {
	u, t := r.user, r.t
	before := k.containers(t, u)
	writer := u.writer(t, "service", u.tunnel(t, k.client, "10.96.0.1:443"), outage.Ordinary())
	ctx, stop := context.WithCancel(t.Context())
	var loads sync.WaitGroup
	defer loads.Wait()
	defer stop()
	report := func(what string, o outage.Outage, mayFail bool) {
		if t.Logf("%s: %s", what, o); len(o.Failed) > 0 && !mayFail {
			t.Fail()
		}
	}
	for _, m := range k.machines {
		loads.Go(func() { report("the NodePort of "+m, u.load(ctx, k.address(m)+":30080", 3), false) })
	}
	client := &http.Client{Timeout: slowest * 5 * time.Second, Transport: outage.DialErrors{Prefix: "hello-", RoundTripper: &http.Transport{
		DisableKeepAlives: true, DialContext: func(ctx context.Context, _, to string) (net.Conn, error) { return u.lab.Dial(ctx, to) },
	}}}
	loads.Go(func() { report("a pod, to the Service by name", outage.Load(ctx, client, k.byName(), 3), false) })

	outages, err := outage.During(t.Context(), []*outage.Writer{writer}, func() error {
		k.killed(t, u)
		r.do("muster adopt --yes")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	report("writes to the API", outages[0], !slices.Contains(k.machines, "cp-2"))
	u.confirmed(t, []*outage.Writer{writer})
	after := k.containers(t, u)
	restarted := slices.DeleteFunc(slices.Clone(before), func(line string) bool { return slices.Contains(after, line) })
	if t.Logf("%d of %d pods have restarted", len(restarted), len(before)); len(restarted) > 0 || len(before) < 2 {
		t.Errorf("before: %q\nafter: %q", before, after)
	}
}

// killed ends an adoption by SIGKILL in the turn of a node.
func (k kubeadmCluster) killed(t *testing.T, u *user) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	r := u.runUntil(t, "hosts reached", func(p *os.Process) {
		go func() {
			if _, err := u.lab.Run(ctx, k.client, "until [ -e /opt/muster/bin/containerd ]; do sleep 1; done"); err == nil {
				_ = p.Kill()
			}
		}()
	}, "muster", "adopt", "--yes")
	if t.Log(r); r.code != -1 {
		t.Fatal("it has ended before it was killed")
	}
	if r := u.run(t, "muster", "", "apply"); r.code == 0 || !strings.Contains(r.stderr, "run `muster adopt` again") {
		t.Errorf("apply in the middle: %s", r)
	}
}

// same uses kubeadm's kubeconfig, a token and a Secret from before.
func (k kubeadmCluster) same(t *testing.T, u *user, token string) {
	if got := u.kubectl(t, "get", "secret", "before", "-o", "go-template={{.data.text | base64decode}}"); got != "written by kubeadm's API server" {
		t.Errorf("the Secret: %q", got)
	}
	review := u.fileWith(t, "{apiVersion: authentication.k8s.io/v1, kind: TokenReview, spec: {token: "+token+"}}")
	if got := u.kubectl(t, "create", "-f", review, "-o", "jsonpath={.status.user.username}"); got != "system:serviceaccount:default:default" {
		t.Errorf("the token is that of %q", got)
	}
	if got := u.kubectl(t, "exec", "client", "--", "hostname"); got != "client" {
		t.Errorf("exec: %q", got)
	}
	eventually(t, time.Minute, "no pods of kubeadm", func() error { return k.nothingOfKubeadm(t, u) })
}

func (k kubeadmCluster) nothingOfKubeadm(t *testing.T, u *user) error {
	left := u.kubectl(t, "get", "daemonsets,pods", "-A", "-l", "app notin (hello, client), k8s-app notin (kube-dns, kube-network-policies)", "-o", "name")
	for _, m := range k.machines {
		left += u.on(t, m, "ls /etc/kubernetes/manifests; for p in $(pgrep -x 'kubelet|containerd'); do readlink /proc/$p/exe; done | grep -v ^/opt/muster/ || true")
	}
	if left != "" {
		return fmt.Errorf("left: %s", left)
	}
	return nil
}

// oldAndNewPods: new pods get other addresses, and one from before can restart its container and end.
func (k kubeadmCluster) oldAndNewPods(t *testing.T, u *user) {
	u.kubectl(t, "scale", "deployment/hello", "--replicas=5")
	u.kubectl(t, "rollout", "status", "deployment/hello", "--timeout=5m")
	addresses := strings.Fields(u.kubectl(t, "get", "pods", "-A", "--field-selector=status.phase=Running", "-o", "jsonpath={.items[*].status.podIP}"))
	if unique := slices.Compact(slices.Sorted(slices.Values(addresses))); len(unique) != len(addresses) {
		t.Errorf("pods have the same address: %v", addresses)
	}
	u.on(t, "cp-1", "curl -s -m 20 'http://"+k.address(k.client)+":8088/exit?code=1' || true")
	u.kubectl(t, "wait", "--for=jsonpath={.status.containerStatuses[0].state.running}", "pod/client", "--timeout=3m")
	eventually(t, time.Minute, "the client has restarted", func() error {
		if u.kubectl(t, "get", "pod", "client", "-o", "jsonpath={.status.containerStatuses[0].lastState.terminated.exitCode}") != "1" {
			return errors.New("not yet")
		}
		return k.answers(t, u)
	})
	address := u.kubectl(t, "get", "pod", "client", "-o", "jsonpath={.status.podIP}")
	u.kubectl(t, "delete", "pod", "client")
	list := "{ ls /run/muster-cni/muster; nft list table ip cni_hostport; iptables -t nat -S CNI-HOSTPORT-DNAT; } | grep -w -e " + address + " -e cbr0 || true"
	// The reconciler may create the rules once more while the pod ends, and deletes them then.
	eventually(t, 20*time.Second, "its address and its host port are free", func() error {
		if left := u.on(t, k.client, list); left != "" {
			return errors.New(left)
		}
		return nil
	})
}

func (k kubeadmCluster) reboot(t *testing.T, u *user) {
	if err := u.lab.Reboot(t.Context(), "cp-1"); err != nil {
		t.Fatal(err)
	}
	eventually(t, 2*time.Minute, "the cluster is healthy", func() error {
		if r := u.run(t, "muster", "", "status"); r.code != 0 {
			return fmt.Errorf("%s", r)
		}
		return k.nothingOfKubeadm(t, u)
	})
}

// reset leaves neither data nor processes, and says what it leaves.
func (k kubeadmCluster) reset(t *testing.T, u *user) {
	r := u.muster(t, "reset", "--yes")
	if t.Log(r); strings.Count(r.stdout, "it was a node of kubeadm") != len(k.machines) {
		t.Error("it does not say so for each host")
	}
	for _, m := range k.machines {
		const list = `find /etc/kubernetes /var/lib/etcd /var/lib/kubelet /var/lib/containerd -mindepth 1 2>/dev/null; pgrep -l 'kube|etcd|containerd|agnhost|pause'
grep -e kubelet -e containerd /proc/self/mountinfo; systemctl is-enabled kubelet containerd | grep -v disabled || true`
		if left := u.on(t, m, list); left != "" {
			t.Errorf("left on %s: %s", m, left)
		}
	}
}
