// SPDX-License-Identifier: Apache-2.0

package units_test

import (
	"net/netip"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// Hosts run what their roles need, each service once.
func TestOn(t *testing.T) {
	etcd := []string{"etcd.service"}
	control := []string{"kube-apiserver.service", "kube-controller-manager.service", "kube-scheduler.service", "muster-approver.service", "muster-backup.timer"}
	node := []string{
		"muster-balancer.service", "muster-shim.service", "containerd.service", "kubelet.service", "flanneld.service", "muster-reconciler.service", "muster-proxier.service",
	}
	signer, renewal := []string{"muster-signer.service"}, []string{"muster-renew.timer"}
	for _, c := range []struct {
		roles []inventory.Role
		want  []string
	}{
		{[]inventory.Role{inventory.Etcd}, slices.Concat(etcd, renewal)},
		{[]inventory.Role{inventory.Worker}, slices.Concat(node, renewal)},
		{[]inventory.Role{inventory.ControlPlane}, slices.Concat(control, node, signer, renewal)},
		{[]inventory.Role{inventory.ControlPlane, inventory.Etcd, inventory.Worker}, slices.Concat(etcd, control, node, signer, renewal)},
	} {
		if got := units.Units(units.On(inventory.Inventory{}, inventory.Host{Roles: c.roles})); !slices.Equal(got, c.want) {
			t.Errorf("%v: got %v, want %v", c.roles, got, c.want)
		}
	}
}

// Two services of a host cannot listen on one port.
func TestPortsAreUnique(t *testing.T) {
	type port struct {
		network string
		number  int
	}
	owner := map[port]string{}
	for _, s := range units.All() {
		if s.Unit == units.KubeProxy().Unit { // which runs instead of muster-proxier, on its ports
			continue
		}
		for _, p := range s.Ports {
			key := port{p.Network, p.Number}
			if owner[key] != "" {
				t.Errorf("%s and %s listen on %d/%s", owner[key], s.Unit, p.Number, p.Network)
			}
			owner[key] = s.Unit
		}
	}
}

// A cluster has at most one service proxy.
func TestChoices(t *testing.T) {
	for proxy, want := range map[string][]string{
		"": {"muster-proxier.service"}, inventory.MusterProxy: {"muster-proxier.service"}, inventory.KubeProxy: {"kube-proxy.service"}, inventory.NoProxy: nil,
	} {
		inv := inventory.Inventory{Shim: inventory.Runc, Network: inventory.Network{Proxy: proxy}}
		units := units.Units(units.Of(inv))
		got := slices.DeleteFunc(slices.Clone(units), func(u string) bool { return u != "muster-proxier.service" && u != "kube-proxy.service" })
		if !slices.Equal(got, want) || slices.Contains(units, "muster-shim.service") {
			t.Errorf("%q: %q", proxy, units)
		}
	}
}

// Firewalls between hosts have to accept what carries the pods' packets.
func TestPortsOfThePodNetwork(t *testing.T) {
	both := []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00:244::/56")}
	for _, c := range []struct {
		network inventory.Network
		want    []int
	}{
		{inventory.Network{Pods: both}, []int{8472}},
		{inventory.Network{Pods: both, Backend: inventory.VXLAN}, []int{8472}},
		{inventory.Network{Pods: both, Backend: inventory.WireGuard}, []int{51820, 51821}},
		{inventory.Network{Pods: both[:1], Backend: inventory.WireGuard}, []int{51820}},
		{inventory.Network{Pods: both[1:], Backend: inventory.WireGuard}, []int{51821}},
		{inventory.Network{Pods: both, Backend: inventory.HostGateway}, nil},
		{inventory.Network{Pods: both, CNI: inventory.CustomCNI}, nil},
	} {
		var got []int
		for _, s := range units.Of(inventory.Inventory{Network: c.network}) {
			for _, p := range s.Ports {
				if p.Network == "udp" {
					got = append(got, p.Number)
				}
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %v, want %v", c.network, got, c.want)
		}
	}
}

// MetalLB's speakers need their port only where there are some.
func TestPortsOfTheLoadBalancer(t *testing.T) {
	for want, addresses := range map[int][]inventory.AddressRange{0: nil, 2: {{}}} {
		got := 0
		for _, s := range units.Of(inventory.Inventory{LoadBalancer: inventory.LoadBalancer{Addresses: addresses}}) {
			for _, p := range s.Ports {
				if p.Number == 7946 {
					got++
				}
			}
		}
		if got != want {
			t.Errorf("with %d ranges: %d ports, want %d", len(addresses), got, want)
		}
	}
}

// Snapshots on existing hosts describe exactly these directories: with another one
// a reset would report a difference.
func TestDataDirs(t *testing.T) {
	want := []string{
		"/var/lib/cni", "/var/lib/containerd", "/var/lib/etcd", "/var/lib/kubelet", "/var/lib/muster-balancer", "/var/lib/muster-events", "/var/lib/muster-image-guard", "/var/lib/muster-proxier",
		"/var/log/containers", "/var/log/kube-apiserver", "/var/log/pods",
	}
	got := units.DataDirs()
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The add-on monitoring reports each service that ends. The others here serve metrics, or have no program that stays.
func TestServicesAreMonitored(t *testing.T) {
	others := []string{"etcd", "kube-apiserver", "containerd", "kubelet", "muster-proxier", "kube-proxy", "muster-network-policies"}
	exporter, err := os.ReadFile("../bundle/modules/node-exporter/services.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range units.All() {
		name, isService := strings.CutSuffix(s.Unit, ".service")
		if isService && slices.Contains(others, name) == strings.Contains(string(exporter), `"`+name+`"`) {
			t.Errorf("%s is not in exactly one of internal/bundle/modules/node-exporter/services.go and the list here", name)
		}
	}
}

// A pod on the host's network may create this directory before flanneld is installed, or without it.
// If its owner came later, a reset would keep it as the host's own.
func TestContainerdOwnsTheResultsOfCNI(t *testing.T) {
	if leaves := units.Containerd().Leaves; !slices.Contains(leaves, path.Dir(templates.CNIResultsDir)) {
		t.Errorf("no parent of %s in %v", templates.CNIResultsDir, leaves)
	}
}
