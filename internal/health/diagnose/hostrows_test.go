// SPDX-License-Identifier: Apache-2.0

package diagnose_test

import (
	"errors"
	"net/netip"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/step/apistep"
)

var nowhere = netip.MustParseAddrPort("127.0.0.1:1")

// hostRows are states in which a wait on a host ends.
func hostRows() []row {
	return append(apiRows(), []row{
		{fault: "kubelet-proxy", find: func(w *world) *diagnose.Finding {
			w.Write("/sys/fs/cgroup/system.slice/kubelet.service/cgroup.procs", 0o444, "812\n")
			w.Write("/proc/812/environ", 0o400, "HTTPS_PROXY=http://proxy.example:3128\x00NO_PROXY=.example\x00")
			w.as.Server = "https://192.0.2.11:6443"
			return w.node("")
		}},
		{fault: "kubelet-silent", find: func(w *world) *diagnose.Finding {
			w.Exec.Journal["kubelet.service"] = "I0301 12:00:00.000001     812 server.go:1] \"Starting\"\n" +
				"E0301 12:00:01.000001     812 kubelet_node_status.go:106] \"Unable to register node\" err=\"nodes is forbidden\"\n"
			return w.node("")
		}, evidence: "nodes is forbidden"},
		{fault: "cri-silent", find: func(w *world) *diagnose.Finding {
			w.Remove("/run/containerd/containerd.sock")
			return w.node("")
		}},
		{fault: "cni-missing", find: func(w *world) *diagnose.Finding {
			w.runtime.Network = "Network plugin returns error: cni plugin not initialized"
			w.Exec.Journal["flanneld.service"] = "E0301 12:00:01.000001     901 main.go:359] Error registering network: node \"w-1\" pod cidr not assigned\n"
			return w.node("Ready")
		}, evidence: "pod cidr not assigned"},
		{fault: "pod-waiting", find: func(w *world) *diagnose.Finding {
			w.API.Put("/api/v1/namespaces/kube-system/events", `{"items": []}`)
			return w.dns(nowhere, `{"phase": "Pending", "conditions": [{"type": "PodScheduled", "status": "False",
				"message": "0/1 nodes are available: 1 node(s) had untolerated taint {example.com/gpu: }."}]}`)
		}},
		{fault: "cni-broken", find: func(w *world) *diagnose.Finding {
			w.API.Put("/api/v1/namespaces/kube-system/events", `{"items": [{"reason": "FailedCreatePodSandBox",
				"message": "Failed to create pod sandbox: plugin type=\"flannel\" failed (add): failed to find plugin \"flannel\""}]}`)
			return w.dns(nowhere, `{"phase": "Pending", "containerStatuses": [{"name": "coredns", "state": {"waiting": {"reason": "ContainerCreating"}}}]}`)
		}, evidence: `failed to find plugin "flannel"`},
		{fault: "pod-crashing", find: func(w *world) *diagnose.Finding {
			w.log("[ERROR] plugin/errors: Corefile:3 - unknown property")
			return w.dns(nowhere, crashing)
		}, evidence: "unknown property"},
		{fault: "dns-loop", find: func(w *world) *diagnose.Finding {
			w.log(`[FATAL] plugin/loop: Loop (127.0.0.1:37413 -> :53) detected for zone ".", see https://coredns.io/plugins/loop#troubleshooting.`)
			return w.dns(nowhere, crashing)
		}, evidence: "Loop (127.0.0.1"},
		{fault: "dns-pod", find: func(w *world) *diagnose.Finding {
			return w.dns(nowhere, `{"phase": "Running", "podIP": "127.1.2.3", "containerStatuses": [{"name": "coredns", "ready": true}]}`)
		}},
		{fault: "dns-policy", find: func(w *world) *diagnose.Finding {
			w.API.Put("/apis/networking.k8s.io/v1/namespaces/kube-system/networkpolicies", `{"items": [
				{"metadata": {"name": "other"}, "spec": {"podSelector": {"matchLabels": {"app": "other"}}}},
				{"metadata": {"name": "default-deny"}, "spec": {"podSelector": {}}}]}`)
			return w.dns(nowhere, `{"phase": "Running", "podIP": "127.1.2.3", "containerStatuses": [{"name": "coredns", "ready": true}]}`)
		}, evidence: "select it: default-deny"},
		{fault: "dns-service", find: func(w *world) *diagnose.Finding {
			return w.dns(nowhere, `{"phase": "Running", "containerStatuses": [{"name": "coredns", "ready": true}]}`)
		}},
		{fault: "slow", find: func(w *world) *diagnose.Finding {
			return w.wait(apistep.Settled{As: w.as, Timeout: time.Minute})
		}},
		{fault: "not-met", find: func(w *world) *diagnose.Finding {
			return w.wait(apistep.Answers{URL: "http://127.0.0.1:1/", Timeout: time.Minute})
		}},
	}...)
}

// apiRows are states in which the API server is not ready, or not reached.
func apiRows() []row {
	return []row{
		{fault: "unit-down", find: func(w *world) *diagnose.Finding {
			w.stop("etcd.service", `{"level":"info","msg":"starting"}`+"\n"+`{"level":"fatal","msg":"discovery failed","error":"member has already been bootstrapped"}`)
			return w.ready()
		}, evidence: "already been bootstrapped"},
		{fault: "unit-down", find: func(w *world) *diagnose.Finding {
			const attempt = "containerd.service: Failed to load environment files: No such file or directory\n" +
				"containerd.service: Failed with result 'resources'.\nFailed to start containerd.service - containerd container runtime.\n"
			w.stop("containerd.service", "Started containerd.service\nlevel=error msg=\"from before the fault\"\n"+strings.Repeat(attempt, 3))
			return w.node("Ready")
		}, evidence: "Failed to load environment files"},
		{fault: "disk-full", find: func(w *world) *diagnose.Finding {
			w.stop("containerd.service", "level=fatal msg=\"write /var/lib/containerd/x: no space left on device\"\n")
			return w.node("Ready")
		}, evidence: "/var/lib/containerd"},
		{fault: "api-socket", find: func(w *world) *diagnose.Finding {
			w.as.Server = "https://" + closedPort(w.T)
			return w.ready()
		}},
		{fault: "api-tls", find: func(w *world) *diagnose.Finding {
			w.Clock = time.Date(1969, 1, 1, 0, 0, 0, 0, time.UTC)
			return w.ready()
		}, evidence: "1969-01-01"},
		{fault: "api-checks", find: func(w *world) *diagnose.Finding {
			w.API.Fail = errors.New("API server: 500: [+]ping ok\n[-]etcd failed: reason withheld\nreadyz check failed")
			return w.ready()
		}, evidence: "[-]etcd failed"},
	}
}
