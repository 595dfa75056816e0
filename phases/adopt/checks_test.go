// SPDX-License-Identifier: Apache-2.0

package adopt_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/phases/adopt"
)

func (w *world) findings(t *testing.T, ignore ...string) string {
	t.Helper()
	found, err := adopt.Check(w.cluster(t), w.objects, "3.7.5", ignore)
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, f := range found {
		lines = append(lines, fmt.Sprintf("%s %s %s: %s", f.Severity, f.Host, f.Check, f.Measured))
	}
	return strings.Join(lines, "\n")
}

func (w *world) config(name, key, old, text string) {
	w.objects.ConfigMaps[name][key] = strings.Replace(w.objects.ConfigMaps[name][key], old, text, 1)
}

func TestCheck(t *testing.T) {
	const cri = "plugins.io.containerd.grpc.v1.cri."
	for _, c := range []struct {
		want   string // the beginning of the first finding
		change func(*world)
	}{
		{"", func(*world) {}},
		{"", func(w *world) { w.kubeadm("cp-2").Etcd.Version = "3.6.11" }},
		{"", func(w *world) {
			w.argument(apiServer, "event-ttl", "3h")
			w.edit("hosts:", "arguments: {kube-apiserver: {event-ttl: 3h}}\nhosts:")
		}},
		{"", func(w *world) {
			w.objects.DaemonSets = nil
			w.edit("encapsulation: always", "cni: custom, proxy: none")
		}},
		{"", func(w *world) { w.begun("cp-1", apiServer); w.objects = nil }},
		{"error w-1 kubeadm-node: it was not installed with kubeadm", func(w *world) { w.facts["w-1"] = facts.Facts{} }},
		{"error w-2 kubeadm-node: it is not Ready", func(w *world) { w.objects.Nodes[4].Status.Conditions = nil }},
		{"error w-2 kubeadm-node: its node has another address: write address: [10.77.0.22]", func(w *world) { w.edit("10.77.0.22", "10.77.0.23") }},
		{"error cp-1 other-nodes: w-2 (10.77.0.22)", func(w *world) { w.lines = w.lines[:len(w.lines)-1] }},
		{"error cp-3 roles: its API server uses an external etcd", func(w *world) { delete(w.kubeadm("cp-3").Arguments, facts.Etcd) }},
		{"error cp-1 roles: it is a control plane that takes pods", func(w *world) { w.edit("etcd, worker", "etcd") }},
		{"error w-1 versions: its kubelet has v1.35.2", func(w *world) { w.objects.Nodes[3].Status.NodeInfo.KubeletVersion = "v1.35.2" }},
		{"error cp-2 versions: its API server has v1.37.0", func(w *world) { w.kubeadm("cp-2").APIServerTag = "v1.37.0" }},
		{"error cp-1 identity: write network: {services: [10.96.0.0/12]}", func(w *world) { w.edit("/12", "/16") }},
		{"error cp-1 identity: write network: {domain: corp}", func(w *world) { w.argument(apiServer, "service-account-issuer", "https://kubernetes.default.svc.corp") }},
		{"error cp-1 identity: etcd has --data-dir=/data", func(w *world) { w.argument(facts.Etcd, "data-dir", "/data") }},
		{"error cp-2 keys: ca.crt differs from that of cp-1", func(w *world) { w.kubeadm("cp-2").Authorities[pki.Kubernetes] = "other" }},
		{"error cp-1 keys: ca.key: it is missing", func(w *world) { w.kubeadm("cp-1").Unusable = []string{"ca.key: it is missing"} }},
		{"error cp-2 encryption: its keys differ", func(w *world) { w.kubeadm("cp-2").Encryption.Hash = "other" }},
		{"error cp-1 etcd: it has etcd 3.6.6, and the bundle's 3.7.5 needs 3.6.11", func(w *world) { w.kubeadm("cp-1").Etcd.Version = "3.6.6" }},
		{"error cp-1 etcd: it has etcd 3.8.0, which is newer", func(w *world) { w.kubeadm("cp-1").Etcd.Version = "3.8.0" }},
		{"error cp-1 etcd: the member \"old\"", func(w *world) { w.kubeadm("cp-1").Etcd.Members[0].Name = "old" }},
		{"error w-1 runtime: its runtime is cri-o", func(w *world) { w.objects.Nodes[3].Status.NodeInfo.ContainerRuntimeVersion = "cri-o://1.36.0" }},
		{"error w-1 runtime: root = /data", func(w *world) { w.kubeadm("w-1").Containerd["root"] = "/data" }},
		{"error cp-1 network: the pod network is not flannel", func(w *world) { w.objects.DaemonSets = w.objects.DaemonSets[1:] }},
		{"error cp-1 network: write network: {encapsulation: always}", func(w *world) { w.edit(", encapsulation: always", "") }},
		{"error cp-1 network: flannel has settings", func(w *world) { w.config("kube-flannel-cfg", "net-conf.json", `"vxlan"`, `"vxlan", "VNI": 4096`) }},
		{"error cp-1 network: write network: {kubeProxyMode: iptables}", func(w *world) { w.edit("always", "always, proxy: kube-proxy") }},
		{"error cp-1 certificate-names: write api: {names: [api.example]}", func(w *world) { w.kubeadm("cp-1").Names = []string{"cp-1", "api.example"} }},
		{"error cp-1 arguments: kube-apiserver --enable-admission-plugins=NodeRestriction,AlwaysPullImages", func(w *world) {
			w.argument(apiServer, "enable-admission-plugins", "NodeRestriction,AlwaysPullImages")
		}},
		{"error w-1 kubelet-settings: failSwapOn: false", func(w *world) { w.kubeadm("w-1").Kubelet["failSwapOn"] = "false" }},
		{"error w-1 runtime-settings: the runtime nvidia", func(w *world) { w.kubeadm("w-1").Containerd[cri+"containerd.runtimes.nvidia.runtime_type"] = "x" }},
		{"error w-1 runtime-settings: " + cri + "registry.mirrors", func(w *world) { w.kubeadm("w-1").Containerd[cri+"registry.mirrors.docker.io.endpoint"] = "..." }},
		{"error cp-1 static-pods: kube-vip.yaml", func(w *world) { w.kubeadm("cp-1").OtherPods = []string{"kube-vip.yaml"} }},
		{"error cp-1 corefile: forward . 10.0.0.53", func(w *world) { w.config("coredns", "Corefile", "/etc/resolv.conf", "10.0.0.53") }},
		{"error w-1 reserved: pods need 100m of 150m cpu", func(w *world) { w.objects.Nodes[3].Status.Allocatable.CPU = resource.MustParse("150m") }},
		{"error w-2 reserved: pods need 3500Mi", func(w *world) { w.kubeadm("w-2").PodsMiB = 3500 }},
		{"error w-1 node-network: a pod has the address 192.168.0.1", func(w *world) {
			w.objects.Pods[0].Status.PodIPs = []struct{ IP netip.Addr }{{netip.MustParseAddr("192.168.0.1")}}
		}},
		{"error w-1 node-network: 00-multus.conf has other plugins", func(w *world) { w.kubeadm("w-1").Network = "00-multus.conf" }},
		{"error w-1 node-network: flannel uses the address 10.0.2.15", func(w *world) {
			w.objects.Nodes[3].Metadata.Annotations = map[string]string{"flannel.alpha.coreos.com/public-ip": "10.0.2.15"}
		}},
		{"error w-1 node-network: write network: {nodeMask: 26}", func(w *world) {
			w.objects.Nodes[3].Spec.PodCIDRs = []netip.Prefix{netip.MustParsePrefix("10.244.0.64/26")}
		}},
		{"error w-1 kubelet-certificates", func(w *world) { w.kubeadm("w-1").Kubelet["serverTLSBootstrap"] = "true" }},
		{"error cp-1 other-nodes: w-2", func(w *world) { w.begun("cp-1"); w.lines = w.lines[:len(w.lines)-1] }},
		{"", func(w *world) { w.begun("cp-1"); w.kubeadm("w-1").Kubelet["serverTLSBootstrap"] = "true" }},
		{"warning w-2 cgroup-driver", func(w *world) { w.kubeadm("w-2").Cgroupfs = true }},
		{"warning cp-1 endpoint: the cluster has lb:6443", func(w *world) { w.config("kubeadm-config", "ClusterConfiguration", "10.77.0.11", "lb") }},
	} {
		w := newWorld(t, 3)
		c.change(w)
		if got := w.findings(t); !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("got %q,\nwant %q", got, c.want)
		}
	}
}

func TestOnlyLossesCanBeIgnored(t *testing.T) {
	w := newWorld(t, 1)
	w.argument(apiServer, "etcd-prefix", "/other")
	w.argument(apiServer, "v", "4")
	const want = "error cp-1 identity: kube-apiserver has --etcd-prefix=/other\nwarning cp-1 arguments: kube-apiserver --v=4"
	if got := w.findings(t, "identity", "arguments"); got != want {
		t.Errorf("got %q", got)
	}
}

func TestReadFollowsPages(t *testing.T) {
	o, err := adopt.Read(func(path string) ([]byte, error) {
		switch {
		case strings.HasPrefix(path, "/api/v1/nodes?continue=next"):
			return []byte(`{"items": [{"metadata": {"name": "b"}}]}`), nil
		case strings.HasPrefix(path, "/api/v1/nodes?"):
			return []byte(`{"metadata": {"continue": "next"}, "items": [{"metadata": {"name": "a"}}]}`), nil
		}
		return []byte(`{}`), nil
	})
	if err != nil || len(o.Nodes) != 2 {
		t.Errorf("%+v, %v", o, err)
	}
}
