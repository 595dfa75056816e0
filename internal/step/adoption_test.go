// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/adoptstep"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/templates"
)

const (
	etcdManifest = "/etc/kubernetes/manifests/etcd.yaml"
	etcdDatabase = "/var/lib/etcd/member/snap/db"
	flannelSet   = "/apis/apps/v1/namespaces/kube-flannel/daemonsets/flannel"
)

func succeeds(context.Context, io.Reader, []string) (string, error) { return "", nil }

// staticEtcd is a host with kubeadm's etcd, whose files are kept. Nothing listens on port 1.
func staticEtcd(w world) adoptstep.Takeover {
	w.Write(etcdManifest, 0o600, "kind: Pod\n")
	w.Write("/etc/kubernetes/etcd.conf", 0o600, "kubeadm's\n")
	w.Write(etcdDatabase, 0o600, "data")
	w.Write("/etc/systemd/system/etcd.service", 0o644, "[Service]\n")
	w.Users.Add(templates.EtcdUser)
	if err := w.Host.Chown(w.Host.Path("/var/lib/etcd"), templates.EtcdUser); err != nil {
		w.T.Fatal(err)
	}
	w.Exec.Programs["systemctl"] = succeeds
	if err := (adoptstep.FilesKept{Paths: []string{"/etc/kubernetes"}}).Do(w.T.Context(), w.Host); err != nil {
		w.T.Fatal(err)
	}
	w.Write("/etc/kubernetes/etcd.conf", 0o644, "muster's\n")
	return adoptstep.Takeover{Pods: []adoptstep.StaticPod{{Manifest: etcdManifest, Port: 1, Files: []string{"/etc/kubernetes/etcd.conf"}, Database: true, Unit: step.Unit{Name: "etcd.service"}}}}
}

func flannelPod(w world) step.Step {
	w.Write("/var/lib/cni/networks/cbr0/10.244.1.7", 0o600, "abc\r\neth0")
	w.Write("/var/lib/cni/results/cbr0-abc-eth0", 0o600, `{"containerId": "abc", "networkName": "cbr0", "config": "e30=", "result": {"cniVersion": "0.3.1", "ips": [{"address": "10.244.1.7/24"}]}}`)
	w.Write("/etc/systemd/system/containerd.service", 0o644, "[Service]\n")
	w.Exec.Programs["systemctl"] = func(_ context.Context, _ io.Reader, argv []string) (string, error) {
		if argv[1] == "stop" && w.Exists("/run/muster-cni") && w.Exists("/var/lib/cni/networks/cbr0") {
			w.T.Error("addresses were copied while the runtime could assign others")
		}
		return "", nil
	}
	return adoptstep.FlannelPods{Networks: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}, Runtime: step.Unit{Name: "containerd.service"}}
}

// hostPorts gives a host rules of portmap for pods of some networks, and returns those that are left.
func hostPorts(w world, networks ...string) *[]string {
	w.Write("/etc/systemd/system/muster-reconciler.service", 0o644, "[Service]\n")
	w.Exec.Programs["iptables"] = func(_ context.Context, _ io.Reader, argv []string) (string, error) {
		if n, err := strconv.Atoi(argv[len(argv)-1]); err == nil {
			if w.Units.Restarts[templates.ReconcilerService] == 0 {
				w.T.Error("a rule was deleted before it had a successor")
			}
			networks = slices.Delete(networks, n-1, n)
		}
		rules := "-N CNI-HOSTPORT-DNAT\n-A OUTPUT -j CNI-HOSTPORT-DNAT\n"
		for _, name := range networks {
			rules += `-A CNI-HOSTPORT-DNAT -p tcp -m comment --comment "dnat name: \"` + name + `\" id: \"abc\"" -j CNI-DN-1` + "\n"
		}
		return rules, nil
	}
	return &networks
}

func adoptionSamples() []sample {
	apiSilent := func(w world) { w.API.Fail = errSilent }
	set := adoptstep.DaemonSet{Namespace: "kube-flannel", Name: "flannel"}
	return []sample{
		{kind: "inherit", silence: loop(templates.AdoptingPath), make: func(world) step.Step { return adoptstep.Inherit{Directories: []string{"/var/lib/etcd"}} }},
		{kind: "files-kept", silence: loop(templates.KubeadmCopyDir), make: func(w world) step.Step {
			w.Write(etcdManifest, 0o600, "kind: Pod\n")
			return adoptstep.FilesKept{Paths: []string{"/etc/kubernetes", "/etc/missing"}}
		}},
		{kind: "etcd-snapshot", silence: loop(templates.KubeadmSnapshot), make: func(w world) step.Step {
			w.Write("/opt/muster/bin/muster-etcd", 0o755, "ELF")
			w.Exec.Programs["/opt/muster/bin/muster-etcd"] = func(_ context.Context, _ io.Reader, argv []string) (string, error) {
				w.Write(argv[len(argv)-1], 0o600, "data")
				return "", nil
			}
			return adoptstep.EtcdSnapshot{Path: templates.KubeadmSnapshot}
		}},
		{kind: "masked", silence: loop("/etc/systemd/system/kubelet.service.d/10-kubeadm.conf"), make: func(w world) step.Step {
			w.Write("/etc/systemd/system/kubelet.service.d/10-kubeadm.conf", 0o644, "[Service]\nExecStart=\n")
			return adoptstep.Masked{Unit: "kubelet.service", DropIn: "10-kubeadm.conf"}
		}},
		{kind: "imported-keys", silence: loop(encryption.Path), make: func(w world) step.Step {
			w.Write("/etc/keys.yaml", 0o600, "resources: [{resources: [secrets], providers: [{aescbc: {keys: [{name: a, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}]}]")
			return adoptstep.ImportedKeys{From: "/etc/keys.yaml"}
		}},
		{
			kind: "takeover", silence: loop(etcdManifest),
			make: func(w world) step.Step {
				t := staticEtcd(w)
				t.Pods[0].Database = false
				return t
			},
			corrupt: map[string]func(world){
				"the manifest is back": func(w world) { w.Write(etcdManifest, 0o600, "kind: Pod\n") },
				"the unit has ended":   func(w world) { w.Units.Stop("etcd.service") },
				"cut before the start": func(w world) { w.Units.Stop("etcd.service"); w.Units.Disable("etcd.service") },
			},
		},
		{kind: "flannel-pods", make: flannelPod, silence: loop("/var/lib/cni/networks/cbr0")},
		{kind: "flannel-host-ports", silence: func(w world) { w.Exec.Fail = errSilent }, make: func(w world) step.Step {
			hostPorts(w, "cbr0")
			return adoptstep.NoFlannelHostPorts{Programs: []string{"iptables"}}
		}},
		{kind: "daemonset-released", silence: apiSilent, make: func(w world) step.Step {
			w.API.Add(flannelSet, `{"spec": {}}`)
			return adoptstep.DaemonSetReleased{As: admin, DaemonSet: set}
		}},
		{kind: "released-label", silence: apiSilent, make: func(w world) step.Step {
			w.API.Add("/api/v1/nodes/w-1", `{"metadata": {"labels": {"muster/adopted": ""}}}`)
			return adoptstep.ReleasedLabel{As: admin, Node: "w-1"}
		}},
		{
			kind: "no-daemonset-pod", silence: apiSilent,
			make: func(w world) step.Step {
				w.API.Put("/api/v1/pods", `{"items": [{"metadata": {"namespace": "kube-flannel", "ownerReferences": [{"kind": "DaemonSet", "name": "flannel", "controller": true}]}}]}`)
				return adoptstep.NoDaemonSetPod{As: admin, Node: "w-1", Sets: []adoptstep.DaemonSet{set}, Timeout: time.Minute}
			},
			fulfil: func(w world) { w.API.Put("/api/v1/pods", `{"items": [{"metadata": {"namespace": "kube-flannel"}}]}`) },
		},
	}
}

// The unit starts only when the pod has closed its port and its database, also without the operator.
func TestTakeoverWaitsForThePod(t *testing.T) {
	w := steptest.New(t)
	takeover := staticEtcd(w)
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	takeover.Pods[0].Port = port.Addr().(*net.TCPAddr).Port
	database, err := os.Open(w.Host.Path(etcdDatabase))
	if err != nil || syscall.Flock(int(database.Fd()), syscall.LOCK_EX) != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- takeover.Do(ctx, w.Host) }()
	if _, err := port.Accept(); err != nil || w.Exists(etcdManifest) {
		t.Fatalf("the manifest is left: %v", err)
	}
	cancel()
	for _, holds := range []io.Closer{port, database} {
		select {
		case err := <-ended:
			t.Fatalf("it has not waited for %T: %v", holds, err)
		case <-time.After(200 * time.Millisecond):
		}
		_ = holds.Close()
	}
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	done(t, w, takeover, true)
}

func TestTakeoverRestoresThePod(t *testing.T) {
	w := steptest.New(t)
	takeover := staticEtcd(w)
	w.Units.Broken["etcd.service"] = errSilent
	if err := takeover.Do(t.Context(), w.Host); err == nil || !strings.Contains(err.Error(), "the static pods start again") {
		t.Fatal(err)
	}
	if state, _ := w.Units.State(t.Context(), "etcd.service"); state.Enabled || w.Read(etcdManifest) != "kind: Pod\n" || w.Read("/etc/kubernetes/etcd.conf") != "kubeadm's\n" {
		t.Errorf("%+v\n%s", state, w.Tree())
	}
}

func TestFlannelPodsKeepTheirAddresses(t *testing.T) {
	w := steptest.New(t)
	if err := flannelPod(w).Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	var cached struct {
		NetworkName string
		Config      []byte
		Result      json.RawMessage
	}
	if err := json.Unmarshal([]byte(w.Read("/var/lib/cni/results/muster-abc-eth0")), &cached); err != nil {
		t.Fatal(err)
	}
	if cached.NetworkName != "muster" || !strings.Contains(string(cached.Config), "nftables") || string(cached.Result) != `{"cniVersion":"1.0.0","ips":[{"address":"10.244.1.7/24"}]}` {
		t.Errorf("%s", cached)
	}
	if w.Read("/run/muster-cni/muster/10.244.1.7") != "abc\r\neth0" || w.Exists("/var/lib/cni/results/cbr0-abc-eth0") || len(w.Units.Active()) != 1 {
		t.Error(w.Tree())
	}
}

func TestHostPortsOfOtherNetworksStay(t *testing.T) {
	w := steptest.New(t)
	left := hostPorts(w, "cbr0", "podman", "cbr0", "cbr0", "other")
	if err := (adoptstep.NoFlannelHostPorts{Programs: []string{"iptables"}}).Do(t.Context(), w.Host); err != nil || !reflect.DeepEqual(*left, []string{"podman", "other"}) {
		t.Errorf("%v, %v", *left, err)
	}
}

// A node has to match only one term, so each needs the label; and no pod may be replaced for the change.
func TestDaemonSetReleasedKeepsItsAffinity(t *testing.T) {
	w := steptest.New(t)
	w.API.Add(flannelSet, `{"spec": {"template": {"spec": {"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [
{"matchExpressions": [{"key": "os", "operator": "In", "values": ["linux"]}]}, {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["a"]}]}]}}}}}}}`)
	if err := (adoptstep.DaemonSetReleased{As: admin, DaemonSet: adoptstep.DaemonSet{Namespace: "kube-flannel", Name: "flannel"}}).Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(w.API.Object(flannelSet))
	for want, times := range map[string]int{"key:muster/adopted operator:DoesNotExist": 2, "values:[linux]": 1, "values:[a]": 1, "type:OnDelete": 1} {
		if strings.Count(got, want) != times {
			t.Errorf("want %q %d times in %s", want, times, got)
		}
	}
}

// Of two units the one that has started stays, and the controller manager, which stops with the other one, starts again.
func TestTakeoverRestoresOnlyWhatHasFailed(t *testing.T) {
	const manifest = "/etc/kubernetes/manifests/kube-apiserver.yaml"
	w := steptest.New(t)
	w.Write(manifest, 0o600, "kind: Pod\n")
	takeover := staticEtcd(w)
	takeover.Pods = slices.Insert(takeover.Pods, 0, adoptstep.StaticPod{Manifest: manifest, Port: 1, Unit: step.Unit{Name: templates.APIServerService}})
	w.Write("/etc/systemd/system/"+templates.ControllerManagerService, 0o644, "[Service]\n")
	w.Write("/etc/systemd/system/multi-user.target.wants/"+templates.ControllerManagerService, 0o644, "")
	if err := takeover.Do(t.Context(), w.Host); err == nil || !w.Exists(manifest) || w.Exists(etcdManifest) || len(w.Units.Active()) != 2 {
		t.Fatalf("%v; active: %v", err, w.Units.Active())
	}
	w.Write("/etc/systemd/system/"+templates.APIServerService, 0o644, "[Service]\n")
	if err := takeover.Do(t.Context(), w.Host); err != nil || w.Units.Restarts["etcd.service"] != 1 {
		t.Fatalf("%v; starts: %v", err, w.Units.Restarts)
	}
	done(t, w, takeover, true)
}
