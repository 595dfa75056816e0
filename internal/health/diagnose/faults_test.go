// SPDX-License-Identifier: Apache-2.0

package diagnose_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/diagnosetest"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/testutil/golden"
)

// A row is a state of a host and what muster says of it. Every fault of the
// table has one.
type row struct {
	fault    string
	find     func(w *world) *diagnose.Finding
	evidence string // a part of it, if the case is about that
}

var timeout = &net.OpError{Op: "dial", Net: "tcp", Err: os.ErrDeadlineExceeded}

func rows() []row {
	peer, api, dns := netip.MustParseAddr("10.244.1.7"), netip.MustParseAddrPort("10.96.0.1:443"), netip.MustParseAddrPort("10.96.0.10:53")
	return append(slices.Concat(hostRows(), balancerRows()), []row{
		{fault: "host-unreachable", find: func(*world) *diagnose.Finding {
			return diagnose.Unreachable(errors.New("reach 192.0.2.12:22: no answer"))
		}},
		{fault: "node-lost", find: func(*world) *diagnose.Finding {
			return parseNode(`{"conditions": [{"type": "Ready", "status": "Unknown", "lastTransitionTime": "2027-03-01T12:00:00Z"}]}`, "{}").Lost()
		}},
		{fault: "node-out-of-service", find: func(*world) *diagnose.Finding {
			return node(`{"conditions": [{"type": "Ready", "status": "True"}]}`, `{"taints": [{"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"}]}`)
		}},
		{fault: "not-installed", find: func(*world) *diagnose.Finding { return diagnose.NotInstalled() }},
		{fault: "node-absent", find: func(*world) *diagnose.Finding { return diagnose.Absent("w-1") }},
		{fault: "kubelet-unreached", find: func(*world) *diagnose.Finding {
			return diagnose.KubeletUnreached([]string{"from cp-1: dial tcp 192.0.2.12:10250: connect: no route to host"})
		}},
		{fault: "other-release", find: func(*world) *diagnose.Finding { return diagnose.OtherRelease() }},
		{fault: "other-version", find: func(w *world) *diagnose.Finding {
			w.API.Put("/api/v1/nodes/w-2", `{"status": {"nodeInfo": {"kubeletVersion": "v1.36.8"}}}`)
			w.Write(w.as.Cert, 0o644, "certificate")
			return w.wait(apistep.NodeReady{As: w.as, Node: "w-2", Condition: "Ready", Version: "1.37.3", Timeout: time.Minute})
		}},
		{fault: "version-skew", find: func(*world) *diagnose.Finding {
			return diagnose.VersionSkew(errors.New("kubelet on w-1 has 1.37.3, and may not be newer than 1.36.8 of cp-1"))
		}},
		{fault: "workload-not-ready", find: func(w *world) *diagnose.Finding {
			w.API.Put("/apis/apps/v1/deployments", `{"items": [{"metadata": {"namespace": "shop", "name": "cart"}, "spec": {"replicas": 2}, "status": {"replicas": 1}}]}`)
			return w.wait(apistep.Settled{As: w.as, Before: workload.Levels{"Deployment shop/cart": {Ready: 2}}, Timeout: time.Minute})
		}},
		{fault: "certificates-end", find: func(*world) *diagnose.Finding {
			end := time.Date(2027, 12, 20, 9, 0, 0, 0, time.UTC)
			return diagnose.Ending([]string{"/etc/kubernetes/pki/flannel.crt"}, end, end.AddDate(0, 0, -12))
		}},
		{fault: "renewal", find: func(*world) *diagnose.Finding {
			return diagnose.NotRenewed([]string{"certificate /etc/kubernetes/pki/flannel.crt: sign by the kubernetes CA: no control plane has renewed it",
				"192.0.2.11:7445: dial tcp 192.0.2.11:7445: i/o timeout"})
		}},
		{fault: "etcd-full", find: func(*world) *diagnose.Finding {
			return diagnose.Database(etcd.Member{Alarms: []string{etcd.NoSpace}, DBSize: 8 << 30, DBQuota: 8 << 30})
		}},
		{fault: "writes-fail", find: func(*world) *diagnose.Finding {
			return diagnose.NotCreated("ReplicaSet", &kube.StatusError{Code: 500, Message: "etcdserver: request timed out"})
		}},
		{fault: "webhook-down", find: func(*world) *diagnose.Finding {
			return diagnose.NotCreated("pod", &kube.StatusError{Code: 500, Message: `failed calling webhook "policy.example.org": service "policy" not found`})
		}},
		{fault: "program-idle", find: func(*world) *diagnose.Finding {
			return diagnose.Idle("kube-scheduler", errors.New("not within 45s: a new pod gets no status"))
		}},
		{fault: "other-mark", find: func(*world) *diagnose.Finding {
			return diagnose.OtherMark(errors.New("w-1 belongs to cluster demo, not to prod"))
		}},
		{fault: "work-untested", find: func(*world) *diagnose.Finding {
			return diagnose.TestDenied("kube-scheduler", &kube.StatusError{Code: 400, Message: `admission webhook "policy.example.org" denied the request`})
		}},
		{fault: "backup-fails", find: func(*world) *diagnose.Finding {
			return diagnose.NoBackup("the latest backup is not complete", "copy to nas.example.org: i/o timeout")
		}},
		{fault: "object-refused", find: func(w *world) *diagnose.Finding {
			w.API.Webhook = errors.New(`failed calling webhook "webhook.cert-manager.io": context deadline exceeded`)
			return w.wait(apistep.Admitted{Object: step.Object{As: w.as, Path: "/apis/cert-manager.io/v1/namespaces/cert-manager/issuers", Name: "muster-probe"}})
		}},
		{fault: "object-not-ready", find: func(w *world) *diagnose.Finding {
			const apis = "/apis/apiregistration.k8s.io/v1/apiservices"
			w.API.Put(apis+"/v1beta1.metrics.k8s.io", `{"status": {"conditions": [{"type": "Available", "status": "False", "reason": "MissingEndpoints",
				"message": "endpoints for service/metrics-server in \"kube-system\" have no addresses with port name \"https\""}]}}`)
			return w.wait(apistep.ObjectReady{As: w.as, Path: apis, Name: "v1beta1.metrics.k8s.io", Condition: "Available", Timeout: time.Minute})
		}},
		{fault: "node-pressure", find: func(*world) *diagnose.Finding {
			return node(`{"conditions": [{"type": "MemoryPressure", "status": "True", "message": "kubelet has insufficient memory available"}]}`, "{}")
		}},
		{fault: "disk-full", find: func(*world) *diagnose.Finding {
			return node(`{"conditions": [{"type": "DiskPressure", "status": "True", "message": "kubelet has disk pressure"}]}`, "{}")
		}},
		{fault: "node-cordoned", find: func(*world) *diagnose.Finding {
			return node(`{"conditions": [{"type": "Ready", "status": "True"}]}`, `{"unschedulable": true}`)
		}},
		{fault: "node-uninitialized", find: func(*world) *diagnose.Finding {
			return node(`{"conditions": [{"type": "Ready", "status": "True"}]}`, `{"taints": [{"key": "node.cloudprovider.kubernetes.io/uninitialized"}]}`)
		}},
		{fault: "pods-untested", find: func(*world) *diagnose.Finding { return diagnose.Untested("calico") }},
		{fault: "cni-broken", find: func(*world) *diagnose.Finding {
			return diagnose.Start(`no pod starts here: failed to setup network for sandbox "ab12": plugin type="bridge" failed (add): ` +
				`failed to set bridge addr: "cni0" already has an IP address different from 10.244.0.1/24`)
		}},
		{fault: "pod-sandbox", find: func(*world) *diagnose.Finding {
			return diagnose.Start(`no pod starts here: runtime "runc" binary not installed`)
		}},
		{fault: "network-changed", find: func(*world) *diagnose.Finding {
			return diagnose.Unmended([]string{"sysctls: write net.ipv4.ip_forward: read-only file system"})
		}},
		{fault: "hosts-apart", find: func(*world) *diagnose.Finding {
			return diagnose.Faults().Found("hosts-apart", "this host and w-1 do not reach each other", "from w-2 to w-1 (192.0.2.3): no answer")
		}},
		{fault: "pods-stray", find: func(*world) *diagnose.Finding {
			return diagnose.Stray([]hoststep.StrayPod{{Name: "shop/cart-0", Address: peer}})
		}},
		{fault: "pods-apart", find: func(*world) *diagnose.Finding {
			return diagnose.Apart("w-1", peer, timeout, "this host's route to it: 10.244.1.7 via 192.0.2.254 dev eth0")
		}},
		{fault: "pods-mtu", find: func(*world) *diagnose.Finding { return diagnose.Narrow("w-1", peer, timeout) }},
		{fault: "pod-api", find: func(*world) *diagnose.Finding { return diagnose.NoAPI(api, timeout) }},
		{fault: "pod-dns", find: func(*world) *diagnose.Finding {
			return diagnose.NoName("kubernetes.default.svc.cluster.local.", dns, 2, 4, timeout)
		}},
	}...)
}

// TestFaults has muster find each fault, and makes the document that explains
// them from what it said.
func TestFaults(t *testing.T) {
	said := map[string]*diagnose.Finding{}
	for _, r := range rows() {
		t.Run(r.fault, func(t *testing.T) {
			w := newWorld(t)
			f := r.find(w)
			if f == nil || string(f.Fault) != r.fault || !strings.Contains(strings.Join(f.Evidence, "\n"), r.evidence) {
				t.Fatalf("found %+v, want %s with %q", f, r.fault, r.evidence)
			}
			// The page shows the addresses and years of a real cluster, in place of those of the mocks.
			f.Says = strings.NewReplacer(strings.TrimPrefix(w.as.Server, "https://"), "192.0.2.11:6443", "127.0.0.1:1/", "127.0.0.1:10248/healthz",
				"127.0.0.1:1:", "10.96.0.10:53:", "1969-", "2020-", "1970-", "2027-").Replace(f.Says)
			if said[r.fault] == nil {
				said[r.fault] = f
			}
		})
	}
	if !t.Failed() {
		page := append(diagnosetest.Document(t, preface, diagnose.ChainFaults, said), "\n## Further findings of muster status\n\nSUBJECT stands for the unit, directory or node that the finding names.\n"...)
		for _, f := range diagnose.ProbeFaults {
			page = fmt.Appendf(page, "\n### %s\n\n**You see:** %s.\n\n**Do:** %s.\n", string(f.Code), f.Symptom, f.Remedy)
		}
		golden.Equal(t, "../../../../docs/troubleshooting.md", page)
	}
}

const preface = `# Troubleshooting: what you see, what muster says, what to do

This page lists the faults that muster can diagnose. If the cluster is down, start with [Emergencies](emergencies.md). muster reports these faults in three situations:

- ` + "`muster status`" + ` [probes every service and starts a pod on every node](monitoring.md#what-muster-status-tests).
- When a step of ` + "`init`" + `, ` + "`join`" + ` or ` + "`apply`" + ` times out, muster checks what the step depends on, in this order: systemd unit, local API balancer,
  socket, TLS, etcd, API server, kubelet, CRI, CNI, pod, DNS. It reports the first failure as the "first broken link".
  While a step waits, muster also shows restarts of the units that the step depends on, and the nodes' Warning Events.
- ` + "`init`" + ` and ` + "`join`" + ` end by testing pods on the new nodes, and retry for up to three minutes. If the test fails, correct the cause and run the same command again.

The sample messages come from muster's tests. Run ` + "`systemctl`" + ` and ` + "`journalctl`" + ` on the host that the finding names. In a remedy, "above" refers to the lines that muster prints with the finding.

If one Service does not answer, run [` + "`muster diagnose service`" + `](troubleshooting-services.md).
If a pod stays Pending, or a pod, namespace or volume stays Terminating, run [` + "`muster diagnose stuck`" + `](troubleshooting-stuck.md).
To see a node's pods, containers and logs while the API is down, use [crictl on that host](install.md#crictl-on-a-host).
`

// Every condition ends in evidence and a remedy, also when nothing is wrong any
// more.
func TestSlow(t *testing.T) {
	w := newWorld(t)
	w.API.Put("/readyz", "ok")
	f := diagnose.Wait(t.Context(), w.Host, apistep.Ready{As: w.as, Path: "/readyz", Timeout: time.Minute})
	if f.Fault != "slow" || f.Remedy == "" || f.Link != "host" || !strings.HasPrefix(f.Says, "everything works now") {
		t.Errorf("%+v", f)
	}
}

// A server that is too busy for a handshake says nothing of its certificate.
func TestServerThatDoesNotAnswer(t *testing.T) {
	w := newWorld(t)
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0") // the kernel takes connections for it
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	w.as.Server = "https://" + l.Addr().String()
	if f := w.ready(); f.Fault != "api-checks" || !strings.Contains(f.Says, "does not answer") {
		t.Errorf("found %+v", f)
	}
}
