// SPDX-License-Identifier: Apache-2.0

package templates_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

type renderer interface{ Render() ([]byte, error) }

func addr(s string) netip.Addr { return netip.MustParseAddr(s) }

func prefixes(s ...string) []netip.Prefix {
	var out []netip.Prefix
	for _, p := range s {
		out = append(out, netip.MustParsePrefix(p))
	}
	return out
}

var controlPlanes = []templates.VIPHost{{Name: "cp-1", Address: addr("10.0.0.11")}, {Name: "cp-2", Address: addr("10.0.0.12")}}

// outputs is every output of the package with an example input, by golden.
func outputs() map[string]renderer {
	return map[string]renderer{
		"etcd.service": templates.EtcdUnit{},
		"kube-apiserver.service": templates.APIServerUnit{
			AdvertiseAddress: addr("10.0.0.11"), EtcdServers: []string{"https://10.0.0.11:2379", "https://10.0.0.12:2379"},
			ServiceCIDRs: prefixes("10.96.0.0/16", "fd00:96::/112"), Domain: "cluster.local", PodEvictionTimeout: 90 * time.Second,
		},
		"kube-apiserver-large.service": templates.APIServerUnit{
			AdvertiseAddress: addr("10.0.0.11"), EtcdServers: []string{"https://127.0.0.1:2379"}, ServiceCIDRs: prefixes("10.96.0.0/16"), Domain: "cluster.local",
			Nodes: 1000, MemoryMiB: 32_100, OwnEvents: true, Extra: templates.Extra{Arguments: map[string]string{"max-requests-inflight": "999"}},
		},
		"muster-events.service": templates.EventsUnit{Address: addr("10.0.0.12"), Hosts: []netip.Addr{addr("10.0.0.11"), addr("10.0.0.12")}},
		"scheduler-large.yaml":  templates.SchedulerConfig{Nodes: 1000, Fields: map[string]any{"clientConnection": map[string]any{"burst": 999}}},
		"authentication.yaml":   templates.Authentication{},
		"authentication-oidc.yaml": templates.Authentication{Issuer: templates.Issuer{
			URL: "https://login.example.org/realms/a", ClientID: "kubernetes", UsernameClaim: "email", GroupsClaim: "groups", CA: "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
		}},
		"authorization.yaml": templates.Authorization{},
		"authorization-revoked.yaml": templates.Authorization{Revoked: pki.Revoked{
			Names: []string{"muster:proxier:w-1", "system:node:w-1"}, Certificates: []string{strings.Repeat("0a", 32)},
			Reused: []string{"muster:proxier:w-2", "system:node:w-2"},
		}},
		"no-webhook.conf": templates.NoWebhook{},
		"kube-controller-manager.service": templates.ControllerManagerUnit{
			Cluster: "demo", PodCIDRs: prefixes("10.244.0.0/16"), ServiceCIDRs: prefixes("10.96.0.0/16"),
		},
		"kube-controller-manager-dual.service": templates.ControllerManagerUnit{
			Cluster: "two families", PodCIDRs: prefixes("10.244.0.0/16", "fd00:244::/56"), ServiceCIDRs: prefixes("10.96.0.0/16", "fd00:96::/112"),
			NodeMaskIPv4: 25, NodeMaskIPv6: 64, Nodes: 1000, Validity: 10 * time.Minute,
		},
		"kube-scheduler.service": templates.SchedulerUnit{},
		"kube-scheduler-extra.service": templates.SchedulerUnit{Emulate: "1.36", Extra: templates.Extra{
			Arguments: map[string]string{"v": "4", "kube-api-burst": "200"}, FeatureGates: map[string]bool{"B": true, "A": false},
		}},
		"scheduler-fields.yaml": templates.SchedulerConfig{Fields: map[string]any{
			"clientConnection": map[string]any{"qps": 100}, "profiles": []any{map[string]any{"schedulerName": "packed"}},
		}},
		"scheduler.yaml":     templates.SchedulerConfig{},
		"containerd.service": templates.ContainerdUnit{},
		"containerd-proxy.service": templates.ContainerdUnit{
			HTTPSProxy: "http://proxy.example.org:3128", NoProxy: []string{"localhost", "10.96.0.0/16"},
		},
		"muster-shim.service":  templates.ShimUnit{},
		"containerd.toml":      templates.ContainerdConfig{SandboxImage: "muster.local/pause:3.10"},
		"containerd-runc.toml": templates.ContainerdConfig{SandboxImage: "muster.local/pause:3.10", Runc: true},
		"hosts.toml":           templates.RegistryHosts{},
		"hosts-mirrors.toml": templates.RegistryHosts{
			Mirrors: []templates.RegistryHost{
				{URL: "https://harbor.example.org/hub", CA: "/etc/containerd/certs.d/harbor.example.org/ca.pem", User: "robot$cluster", Password: "secret"},
				{URL: "http://[2001:db8::5]:5000"},
			},
			Server: templates.RegistryHost{User: "me", Password: "secret"},
		},
		"hosts-pushed.toml": templates.RegistryHosts{
			Mirrors: []templates.RegistryHost{{URL: "https://10.96.0.11", CA: "/etc/kubernetes/pki/ca.crt", DialTimeout: 2 * time.Second}},
			Server:  templates.RegistryHost{URL: "https://10.96.0.11/refused/v2", CA: "/etc/kubernetes/pki/ca.crt", DialTimeout: 2 * time.Second},
		},
		"hosts-guarded.toml": templates.RegistryHosts{Mirrors: []templates.RegistryHost{
			{URL: "https://10.96.0.11", CA: templates.ImageGuardCAPath, DialTimeout: 2 * time.Second},
			{URL: templates.ImageGuardURL()},
		}},
		"muster-volumes.service":           templates.VolumesUnit{Address: netip.MustParseAddr("10.0.0.21"), Directories: []string{"/data/a b"}},
		"muster-volume-controller.service": templates.VolumeControllerUnit{Every: 6 * time.Hour, Directories: []string{"/mnt/backups"}},
		"muster-image-guard.service":       templates.ImageGuardUnit{},
		"hosts-server.toml":                templates.RegistryHosts{Server: templates.RegistryHost{URL: "https://10.96.0.11", CA: "/etc/kubernetes/pki/ca.crt"}},
		"hosts-refused.toml":               templates.RegistryHosts{Refused: "registries.only does not have this registry"},
		"kubelet.service": templates.KubeletUnit{
			Node: "w-1", NodeIPs: []netip.Addr{addr("10.0.0.21")}, Labels: map[string]string{"disk": "ssd", "a": "100%"},
		},
		"kubelet.yaml": templates.KubeletConfig{
			ClusterDNS: []netip.Addr{addr("10.96.0.10")}, Domain: "cluster.local", Reserved: templates.ReservedOf(1, 980),
		},
		"kubelet-fields.yaml": templates.KubeletConfig{
			ClusterDNS: []netip.Addr{addr("10.96.0.10")}, Domain: "cluster.local", Reserved: templates.ReservedOf(1, 980),
			Fields: map[string]any{
				"maxPods": 200, "clusterDNS": []any{"169.254.20.10"}, "kubeReserved": map[string]any{"memory": "1Gi"}, "evictionHard": map[string]any{"memory.available": "5%"},
			},
		},
		"kubelet-control-plane.yaml": templates.KubeletConfig{
			ClusterDNS: []netip.Addr{addr("10.96.0.10"), addr("fd00:96::a")}, Domain: "cluster.local",
			Taints:     []templates.Taint{templates.ControlPlaneTaint(), {Key: "gpu", Value: `"a: b"`, Effect: "NoExecute"}},
			ResolvConf: "/run/systemd/resolve/resolv.conf", Reserved: templates.ReservedOf(16, 64_000), Nodes: 1000,
		},
		"admission.yaml":            templates.Admission{Enforce: "privileged"},
		"admission-restricted.yaml": templates.Admission{Enforce: "restricted"},
		"audit.yaml":                templates.AuditPolicy{},
		"audit-none.yaml":           templates.AuditPolicy{Off: true},
		"logind.conf":               templates.Logind{},
		"logind-delay.conf":         templates.LogindDelay{},
		"kubeconfig-files.yaml": templates.Kubeconfig{
			Cluster: "demo", Server: "https://10.0.0.11:6443", CAFile: "/etc/kubernetes/pki/ca.crt", User: "system:kube-scheduler",
			ClientCertFile: "/etc/kubernetes/pki/scheduler.crt", ClientKeyFile: "/etc/kubernetes/pki/scheduler.key",
		},
		"kubeconfig-inline.yaml": templates.Kubeconfig{
			Cluster: "demo", Server: "https://10.0.0.11:6443", CA: []byte("ca"), User: "kubelet",
			ClientCertFile: "/var/lib/kubelet/pki/current.pem", ClientKeyFile: "/var/lib/kubelet/pki/current.pem",
		},
		"flanneld.service":       templates.FlanneldUnit{Node: "w-1", Addresses: []netip.Addr{addr("10.0.0.21")}},
		"flanneld-dual.service":  templates.FlanneldUnit{Node: "w-1", Addresses: []netip.Addr{addr("2001:db8::21"), addr("10.0.0.21")}},
		"flannel.json":           templates.FlannelNetConf{Networks: prefixes("10.244.0.0/16")},
		"flannel-dual.json":      templates.FlannelNetConf{Networks: prefixes("10.244.0.0/16", "fd00:244::/56")},
		"containerd-custom.toml": templates.ContainerdConfig{SandboxImage: "registry.k8s.io/pause:3.10.1", CNIConfDir: templates.CNIConfDir},
		"flannel-wireguard.json": templates.FlannelNetConf{Networks: prefixes("10.244.0.0/16"), Backend: "wireguard"},
		"flannel-always.json":    templates.FlannelNetConf{Networks: prefixes("10.244.0.0/16"), AlwaysEncapsulate: true},
		"reconciler.json": templates.Reconciler{
			Node: "w-1", Server: "https://10.0.0.11:6443", Networks: prefixes("10.244.0.0/16"), Settings: templates.Sysctl{}.Settings()[:2],
		},
		"muster-reconciler.service": templates.ReconcilerUnit{},
		"cni.conflist":              templates.CNIConflist{Subnets: prefixes("10.244.1.1/24"), MTU: 1450},
		"muster-approver.service":   templates.ApproverUnit{Server: "https://10.0.0.11:6443"},
		"muster-vip.service":        templates.VIPUnit{},
		"muster-pools.service":      templates.PoolsUnit{},
		"muster-addresses.service":  templates.AddressesUnit{Server: "https://127.0.0.1:6443"},
		"muster-underlay":           templates.UnderlayScript{},
		"underlay.json": templates.Underlay{Own: addr("10.0.0.21"), Network: inventory.Underlay{
			Addresses: []inventory.AddressRange{{First: addr("10.0.0.100"), Last: addr("10.0.0.199")}}, Namespaces: []string{"shop"},
		}},
		"cni-underlay.conflist":           templates.CNIConflist{Subnets: prefixes("10.244.1.1/24"), MTU: 1500, Underlay: true},
		"flanneld-underlay.service":       templates.FlanneldUnit{Node: "w-1", Addresses: []netip.Addr{addr("10.0.0.21")}, Underlay: true},
		"proxier-underlay.yaml":           templates.ProxierConfig{Node: "w-1", PodCIDRs: prefixes("10.244.0.0/16"), ByBridge: true},
		"sysctl-underlay.conf":            templates.Sysctl{IPv6: true, Underlay: true},
		"muster-backup.service":           templates.BackupUnit{Directories: []string{"/mnt/back ups", "/mnt/backup$"}, Reads: []string{"/etc/kubernetes/pki/ca.key", "/etc/s3 key", "/srv/s3"}},
		"muster-backup.timer":             templates.BackupSchedule{First: 10 * time.Minute, Every: 6 * time.Hour},
		"muster-standby.service":          templates.StandbyUnit{},
		"muster-standby.timer":            templates.StandbyTimerUnit{},
		"muster-network-policies.service": templates.NetworkPoliciesUnit{},
		"vip.json":                        templates.VIP{Host: "cp-1", Hosts: controlPlanes, Addresses: []netip.Addr{addr("10.0.0.10"), addr("fd00::10")}},
		"muster-signer.service":           templates.SignerUnit{Listen: netip.MustParseAddrPort("10.0.0.11:7445")},
		"muster-renew.service":            templates.RenewUnit{},
		"muster-renew.timer":              templates.RenewTimerUnit{Validity: pki.LeafValidity},
		"muster-renew-often.timer":        templates.RenewTimerUnit{Validity: 10 * time.Minute},
		"signer-host.json": templates.SignerHost{
			Since: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), Certificates: []pki.Request{pki.Proxier("w-1"), pki.EtcdPeer("w-1", addr("10.0.0.21"))},
		},
		"muster-balancer.service": templates.BalancerUnit{},
		"balancer.json": templates.Balancer{
			Listen:  []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:7443"), netip.MustParseAddrPort("10.0.0.21:7443")},
			Servers: []netip.AddrPort{netip.MustParseAddrPort("10.0.0.11:6443"), netip.MustParseAddrPort("[2001:db8::12]:6443")},
			Clients: prefixes("10.244.0.0/16"),
		},
		"muster-proxier.service": templates.ProxierUnit{NodeIPs: []netip.Addr{addr("10.0.0.21")}},
		"muster-proxier-balanced.service": templates.ProxierUnit{
			NodeIPs: []netip.Addr{addr("10.0.0.21")}, LocalAPIPort: templates.LocalAPIPort, Endpoint: "k8s.example.org:6443",
		},
		"proxier.yaml":            templates.ProxierConfig{Node: "w-1", PodCIDRs: prefixes("10.244.0.0/16")},
		"kube-proxy.service":      templates.KubeProxyUnit{Mode: "nftables"},
		"kube-proxy-ipvs.service": templates.KubeProxyUnit{Mode: "ipvs"},
		"kube-proxy.yaml":         templates.ProxierConfig{Node: "w-1", PodCIDRs: prefixes("10.244.0.0/16", "fd00:244::/56"), Mode: "nftables"},
		"kube-proxy-ipv6.yaml":    templates.ProxierConfig{Node: "w-1", PodCIDRs: prefixes("fd00:244::/56"), Mode: "ipvs"},
		"sysctl.conf":             templates.Sysctl{IPv6: true},
		"sysctl-own.conf":         templates.Sysctl{Own: map[string]string{"vm.swappiness": "1", "fs.inotify.max_user_watches": "1048576"}},
		"modules.conf":            templates.Modules{},
	}
}

func TestGoldens(t *testing.T) {
	for name, in := range outputs() {
		out, err := in.Render()
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		golden.Equal(t, name+".golden", out)
		if strings.Contains(string(out), "<no value>") || !strings.HasSuffix(string(out), "\n") || strings.HasSuffix(string(out), "\n\n") {
			t.Errorf("%s: has a hole, or does not end with one line break", name)
		}
	}
}

func TestEmptyInputs(t *testing.T) {
	for name, test := range map[string]struct {
		in   renderer
		want []string
	}{
		"apiserver":   {templates.APIServerUnit{}, []string{"kube-apiserver.service", "AdvertiseAddress", "EtcdServers", "ServiceCIDRs", "Domain"}},
		"issuer":      {templates.Authentication{Issuer: templates.Issuer{URL: "https://x"}}, []string{"ClientID", "UsernameClaim", "GroupsClaim"}},
		"kcm":         {templates.ControllerManagerUnit{}, []string{"Cluster", "PodCIDRs", "ServiceCIDRs"}},
		"containerd":  {templates.ContainerdConfig{}, []string{"SandboxImage"}},
		"kubelet":     {templates.KubeletUnit{}, []string{"Node", "NodeIPs"}},
		"kubelet.yml": {templates.KubeletConfig{}, []string{"ClusterDNS", "Domain"}},
		"kubeconfig":  {templates.Kubeconfig{}, []string{"Cluster", "Server", "User", "CAFile and CA"}},
		"half a pair": {templates.Kubeconfig{Cluster: "c", Server: "s", User: "u", CAFile: "f", ClientCertFile: "x"}, []string{"needs its key"}},
		"flanneld":    {templates.FlanneldUnit{}, []string{"Node", "Addresses"}},
		"flannel":     {templates.FlannelNetConf{}, []string{"Networks"}},
		"cni":         {templates.CNIConflist{}, []string{"Subnets"}},
		"reconciler":  {templates.Reconciler{}, []string{"Node", "Server", "Networks", "Settings"}},
		"approver":    {templates.ApproverUnit{}, []string{"Server"}},
		"underlay":    {templates.Underlay{}, []string{"Addresses"}},
		"addresses":   {templates.AddressesUnit{}, []string{"Server"}},
		"vip":         {templates.VIP{}, []string{"Host is empty", "Hosts", "Addresses"}},
		"balancer":    {templates.Balancer{}, []string{"Listen", "Servers"}},
		"signer":      {templates.SignerUnit{}, []string{"Listen"}},
		"signer host": {templates.SignerHost{}, []string{"Certificates is empty"}},
		"timer":       {templates.RenewTimerUnit{}, []string{"Validity is 0s"}},
		"proxier":     {templates.ProxierUnit{}, []string{"NodeIPs"}},
		"proxier.yml": {templates.ProxierConfig{}, []string{"Node", "PodCIDRs"}},
		"kube-proxy":  {templates.KubeProxyUnit{}, []string{"Mode"}},
		"line break":  {templates.KubeletUnit{Node: "a\nExecStartPre=evil", NodeIPs: []netip.Addr{addr("10.0.0.1")}}, []string{"line break"}},
	} {
		_, err := test.in.Render()
		for _, want := range test.want {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q in it", name, err, want)
			}
		}
	}
}
