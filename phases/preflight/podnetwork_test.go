// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"net/netip"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/inventory"
)

func TestPodNetworkNeedsWireGuard(t *testing.T) {
	for _, has := range []bool{false, true} {
		f := fit()
		f.Features["wireguard"] = has
		for backend, fails := range map[string]bool{inventory.WireGuard: !has, inventory.VXLAN: false, inventory.HostGateway: false} {
			if found := findings(inventory.Network{Backend: backend}, f, host("h", worker)); (found["pod-network"] != "") != fails {
				t.Errorf("%s on a kernel with wireguard %v: %q", backend, has, found)
			}
		}
	}
}

// A host behind a router cannot be the gateway to its pods.
func TestHostGatewayNeedsOneSubnet(t *testing.T) {
	at := func(name, address string, role inventory.Role) inventory.Host {
		h := host(name, role)
		h.Address = netip.MustParseAddr(address)
		return h
	}
	hosts := []inventory.Host{host("h", worker), at("near", "192.0.2.7", worker), at("far", "198.51.100.7", worker), at("db", "198.51.100.8", etcd)}
	f := fit()
	f.Links = map[string]string{"192.0.2.1": "eth0"}
	f.Routes = []facts.Route{
		{To: netip.MustParsePrefix("192.0.2.0/24"), Device: "eth0"}, {To: netip.MustParsePrefix("198.51.100.0/24"), Device: "eth0", Via: "192.0.2.254"},
	}
	for backend, want := range map[string]string{inventory.HostGateway: "far (198.51.100.7) is in no subnet of eth0", inventory.VXLAN: ""} {
		if found := findings(inventory.Network{Backend: backend}, f, hosts...); found["pod-network"] != want {
			t.Errorf("%s: %q", backend, found)
		}
	}
}

// Nodes answer for pods only where the machines are that ask.
func TestUnderlayIsInTheSubnetOfNodes(t *testing.T) {
	f := fit()
	f.Routes = []facts.Route{{To: netip.MustParsePrefix("192.0.2.0/24"), Device: "eth0"}}
	for first, want := range map[string]string{
		"192.0.2.100": "", "198.51.100.7": "in no subnet of the host: 198.51.100.7-198.51.100.7",
		"192.0.2.255": "192.0.2.255 is the first or last address of 192.0.2.0/24, which no pod can use",
	} {
		a := netip.MustParseAddr(first)
		n := inventory.Network{CNI: inventory.UnderlayCNI, Underlay: inventory.Underlay{Addresses: []inventory.AddressRange{{First: a, Last: a}}}}
		if found := findings(n, f, host("h", worker)); found["underlay"] != want {
			t.Errorf("%s: %q", first, found)
		}
	}
}

func TestCustomNetwork(t *testing.T) {
	custom := inventory.Network{CNI: inventory.CustomCNI}
	for name, test := range map[string]struct {
		change func(*facts.Facts)
		check  string
		want   string
	}{
		"fits":          {func(*facts.Facts) {}, "ebpf", ""},
		"RHEL 8":        {func(f *facts.Facts) { f.Kernel = "4.18.0-553.el8_10.x86_64" }, "ebpf", ""},
		"an old kernel": {func(f *facts.Facts) { f.Kernel = "5.4.0-200-generic" }, "ebpf", "Linux 5.4.0-200-generic"},
		"nothing": {func(f *facts.Facts) { f.NoBPF, f.Features["bpffs"] = []string{"CONFIG_BPF_JIT"}, false }, "ebpf",
			"a kernel without CONFIG_BPF_JIT; /sys/fs/bpf is not mounted"},
		"files of flannel":           {func(f *facts.Facts) { f.CustomCNI = []string{"/etc/cni/net.d/10-flannel.conflist"} }, "cni-config", "/etc/cni/net.d/10-flannel.conflist"},
		"files that are not used":    {func(f *facts.Facts) { f.CNI = []string{"/etc/muster/cni/x.conf"} }, "cni-config", ""},
		"chains of a former one":     {func(f *facts.Facts) { f.Firewall.Left = []string{"cali-FORWARD"} }, "firewall-leftovers", "chains cali-FORWARD"},
		"chains of the cluster's":    {func(f *facts.Facts) { f.Firewall.Left, f.Cluster = []string{"cali-FORWARD"}, "demo" }, "firewall-leftovers", ""},
		"chains of a proxy it lacks": {func(f *facts.Facts) { f.Firewall.Left, f.Cluster = []string{"KUBE-SERVICES"}, "demo" }, "firewall-leftovers", "chains KUBE-SERVICES"},
	} {
		f := fit()
		f.Features["bpffs"] = true
		test.change(&f)
		if found := findings(custom, f, host("h", worker)); found[test.check] != test.want || test.want == "" && len(found) > 0 {
			t.Errorf("%s: %q", name, found)
		}
	}
}

func TestNodePorts(t *testing.T) {
	for text, want := range map[string]string{"": "", "20000-32767": "", "30000": "", "20000-40000": "NodePorts from 20000 to 40000", "32000+1000": "NodePorts from 32000 to 33000"} {
		inv, got := cluster(host("h", worker)), ""
		inv.Settings.Arguments = map[string]map[string]string{inventory.APIServer: {"service-node-port-range": text}}
		for _, f := range Check(inv, map[string]facts.Facts{"h": fit()}, nil) {
			if f.Check == "node-ports" {
				got = f.Measured
			}
		}
		if got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestNetworkManifests(t *testing.T) {
	for _, c := range []struct{ cni, name, env, want string }{
		{inventory.CustomCNI, "calico-node", "# - name: CALICO_IPV4POOL_CIDR", "m has calico-node without CALICO_IPV4POOL_CIDR=10.244.0.0/16"},
		{inventory.CustomCNI, "calico-node", "- name: CALICO_IPV4POOL_CIDR", ""},
		{inventory.CustomCNI, "cilium", "", "m has cilium without k8sServiceHost, which it needs with proxy: none"},
		{inventory.CustomCNI, "cilium", "- name: KUBERNETES_SERVICE_HOST", ""},
		{"flannel", "calico-node", "", "m has calico-node beside flannel"},
		{"flannel", "multus", "", ""},
	} {
		inv := cluster(host("h", worker))
		inv.Network.CNI, inv.Network.Proxy = c.cni, inventory.NoProxy
		inv.Settings.Manifests = []inventory.Attachment{{Path: "m", Text: "apiVersion: apps/v1\nkind: DaemonSet\nmetadata: {name: " + c.name + "}\nenv:\n" + c.env}}
		if got := networkManifests(subject{inventory: inv, host: inv.Hosts[0]}); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
