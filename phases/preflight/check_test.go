// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/inventory"
)

// fit is a host that passes every check in every role.
func fit() facts.Facts {
	return facts.Facts{
		Arch: "amd64", CPUs: 2, MemoryMiB: 4096, Systemd: true, CgroupV2: true, Cgroups: []string{"cpu", "io", "memory", "pids"},
		Disks:     map[string]facts.Disk{"/opt": {TotalMiB: 20000, FreeMiB: 10000}, "/var/lib": {TotalMiB: 20000, FreeMiB: 10000}},
		Addresses: []string{"127.0.0.1", "192.0.2.1"}, Listening: []int{22}, IPVS: true,
		Features: map[string]bool{"overlay": true, "bridge-nf": true, "seccomp": true, "conntrack": true},
		CPUMHz:   true, Resolver: "/etc/resolv.conf",
	}
}

func cluster(hosts ...inventory.Host) inventory.Inventory {
	return inventory.Inventory{Cluster: "demo", Hosts: hosts, Network: inventory.Network{
		Pods: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}, Services: []netip.Prefix{netip.MustParsePrefix("10.96.0.0/16")},
	}}
}

func host(name string, roles ...inventory.Role) inventory.Host {
	return inventory.Host{Name: name, Address: netip.MustParseAddr("192.0.2.1"), Roles: roles}
}

// judge gives "check: measured" of each finding about one host.
func judge(h inventory.Host, f facts.Facts) []string {
	var found []string
	inv := cluster(h)
	inv.API.VIP = []netip.Addr{netip.MustParseAddr("192.0.2.10")}
	inv.LoadBalancer.Addresses = []inventory.AddressRange{{First: netip.MustParseAddr("192.0.2.2"), Last: netip.MustParseAddr("192.0.2.5")}}
	inv.Addons = []inventory.Addon{{Name: catalogue.Ingress}}
	for _, finding := range Check(inv, map[string]facts.Facts{h.Name: f}, nil) {
		found = append(found, finding.Check+": "+finding.Measured)
	}
	return found
}

const (
	cp     = inventory.ControlPlane
	etcd   = inventory.Etcd
	worker = inventory.Worker
)

func TestFitHostsPass(t *testing.T) {
	for _, roles := range [][]inventory.Role{{cp, etcd}, {worker}, {etcd}, {cp, etcd, worker}} {
		if found := judge(host("h", roles...), fit()); found != nil {
			t.Errorf("%v: %q", roles, found)
		}
	}
}

// tried are hosts that fail a check, and hosts near the limit that pass it.
var tried = []struct {
	name   string
	role   inventory.Role
	change func(*facts.Facts)
	want   string // empty: passes
}{
	{"systemd", worker, func(f *facts.Facts) { f.Systemd = false }, "systemd does not run"},
	{"arch", worker, func(f *facts.Facts) { f.Arch = "riscv64" }, "riscv64"},
	{"cluster", worker, func(f *facts.Facts) { f.Cluster = "other" }, "belongs to cluster other"},
	{"cluster", worker, func(f *facts.Facts) { f.Cluster = "demo" }, ""},
	{"unchangeable", worker, func(f *facts.Facts) {
		f.Cluster, f.Mark = "demo", "cluster: demo\nhost: h\naddress: 192.0.2.1\ncontrol plane: \netcd: h\n"
	}, `it has "etcd: h", the file "etcd: "`},
	{"unchangeable", worker, func(f *facts.Facts) { f.Cluster, f.Mark = "demo", Mark(cluster(host("h", worker)), host("h", worker)) }, ""},
	{"foreign-kubernetes", worker, func(f *facts.Facts) { f.Foreign = []string{"k3s.service", "docker.service"} }, "k3s.service, docker.service"},
	{"data", etcd, func(f *facts.Facts) {
		f.Left = []facts.Data{{Path: "/var/lib/etcd", Holds: []string{"member"}, What: "the database of another etcd"}}
	}, "/var/lib/etcd holds member (the database of another etcd)"},
	{"data", worker, func(f *facts.Facts) { f.Left = []facts.Data{{Path: "/var/lib/etcd", Holds: []string{"member"}}} }, ""},
	{"data", worker, func(f *facts.Facts) {
		f.Left = []facts.Data{{Path: "/var/lib/kubelet", Holds: []string{"pki", "pods"}}, {Path: "/etc/kubernetes", Holds: []string{"pki"}}}
	}, "/var/lib/kubelet holds pki, pods; /etc/kubernetes holds pki"},
	{"leftovers", worker, func(f *facts.Facts) { f.Left = []facts.Data{{Path: "/var/lib/rancher/k3s", Holds: []string{"server"}}} }, "k3s (/var/lib/rancher/k3s)"},
	{"cni-config", worker, func(f *facts.Facts) { f.CustomCNI = []string{"/etc/cni/net.d/10-flannel.conflist"} }, "/etc/cni/net.d/10-flannel.conflist"},
	{"pod-links", worker, func(f *facts.Facts) {
		f.Devices, f.Addresses = []string{"cni0", "eth0"}, []string{"10.244.77.1", "192.0.2.1"}
		f.Links = map[string]string{"10.244.77.1": "cni0", "192.0.2.1": "eth0"}
		f.Routes = []facts.Route{{To: netip.MustParsePrefix("10.244.77.0/24"), Device: "cni0"}}
	}, "cni0 10.244.77.1"},
	{"pod-links", worker, func(f *facts.Facts) { f.Devices, f.Cluster = []string{"cni0"}, "demo" }, ""},
	{"unit-overrides", worker, func(f *facts.Facts) {
		f.DropIns = []facts.DropIn{{Path: "/etc/systemd/system/kubelet.service.d/10-kubeadm.conf", Keys: []string{"ExecStart"}}}
	}, "/etc/systemd/system/kubelet.service.d/10-kubeadm.conf sets ExecStart"},
	{"firewall-leftovers", worker, func(f *facts.Facts) { f.Firewall.Left = []string{"cali-FORWARD"} }, "chains cali-FORWARD"},
	{"forwarding", worker, func(f *facts.Facts) { f.Firewall.Drops = []string{"ip filter FORWARD"} }, "policy drop: ip filter FORWARD"},
	{"forwarding", etcd, func(f *facts.Facts) { f.Firewall.Drops = []string{"ip filter FORWARD"} }, ""},
	{"unit-drop-ins", worker, func(f *facts.Facts) { f.DropIns = []facts.DropIn{{Path: "/etc/a.conf"}} }, "/etc/a.conf"},
	{"vip", cp, func(f *facts.Facts) {
		f.Links = map[string]string{"192.0.2.1": "eth0"}
		f.Routes = []facts.Route{{To: netip.MustParsePrefix("192.0.2.0/29"), Device: "eth0"}, {To: netip.MustParsePrefix("192.0.2.0/24"), Device: "eth0", Via: "192.0.2.2"}}
	}, "192.0.2.10 is in no subnet of eth0"},
	{"vip", cp, func(f *facts.Facts) {
		f.Links = map[string]string{"192.0.2.1": "eth0"}
		f.Routes = []facts.Route{{To: netip.MustParsePrefix("192.0.2.0/24"), Device: "eth0"}}
	}, ""},
	{"load-balancer", worker, func(f *facts.Facts) {
		f.Routes = []facts.Route{{To: netip.MustParsePrefix("192.0.2.0/30"), Device: "eth0"}, {To: netip.MustParsePrefix("0.0.0.0/0"), Device: "eth0", Via: "192.0.2.2"}}
	}, "in no subnet of the host: 192.0.2.2-192.0.2.5"},
	{"load-balancer", worker, func(f *facts.Facts) {
		f.Routes = []facts.Route{{To: netip.MustParsePrefix("192.0.2.0/24"), Device: "eth1"}}
	}, ""},
	{"networks", worker, func(f *facts.Facts) {
		f.Routes = []facts.Route{{To: netip.MustParsePrefix("10.96.5.0/24"), Device: "eth0", Via: "192.0.2.254"}, {To: netip.MustParsePrefix("192.0.2.0/24"), Device: "eth0"}}
	}, "route 10.96.5.0/24 via 192.0.2.254 dev eth0 lies in the services' 10.96.0.0/16"},
	{"networks", worker, func(f *facts.Facts) { f.Servers, f.Client = []string{"10.244.0.53"}, "10.244.9.9" },
		"name server 10.244.0.53 lies in the pods' 10.244.0.0/16; this computer, as the host sees it: 10.244.9.9 lies in the pods' 10.244.0.0/16"},
	{"networks", worker, func(f *facts.Facts) {
		f.Routes, f.Cluster = []facts.Route{{To: netip.MustParsePrefix("10.244.1.0/24"), Device: "cni0"}}, "demo"
	}, ""},
	{"wide-routes", worker, func(f *facts.Facts) {
		f.Routes = []facts.Route{{To: netip.MustParsePrefix("10.96.0.0/12"), Device: "tun0"}}
	},
		"route 10.96.0.0/12 dev tun0 holds the services' 10.96.0.0/16"},
	{"wide-routes", worker, func(f *facts.Facts) {
		f.Routes = []facts.Route{{To: netip.MustParsePrefix("0.0.0.0/1"), Device: "tun0"}}
	}, ""},
	{"name-servers", worker, func(f *facts.Facts) { f.Servers = []string{"127.0.0.1", "192.0.2.53"} }, "nameserver 127.0.0.1 in /etc/resolv.conf"},
	{"name-servers", worker, func(f *facts.Facts) { f.Servers = []string{"::1"} }, "nameserver ::1 in /etc/resolv.conf"},
	{"name-servers", etcd, func(f *facts.Facts) { f.Servers = []string{"127.0.0.1"} }, ""},
	{"ports-between-hosts", worker, func(f *facts.Facts) {
		f.Blocked = []facts.Way{{From: "cp-1", To: "h", Port: 10250, Network: "tcp", For: "kubelet", Cause: "no answer"}}
	}, "cp-1 to h: 10250/tcp (kubelet): no answer"},
	{"packets-between-hosts", worker, func(f *facts.Facts) {
		f.Blocked = []facts.Way{{From: "cp-1", To: "h", Port: 8472, Network: facts.Large, Spare: true, Cause: "packets of 1400 bytes arrive, of 1500 not"}}
	}, "cp-1 to h: packets of 1400 bytes arrive, of 1500 not"},
	{"proxies", worker, func(f *facts.Facts) {
		f.Proxies = []facts.Proxy{{Source: "/etc/systemd/system.conf", Variables: []string{"HTTPS_PROXY"}, Except: "localhost,10.96.0.0/16"}}
	}, "HTTPS_PROXY in /etc/systemd/system.conf, where NO_PROXY lacks 192.0.2.1"},
	{"proxies", worker, func(f *facts.Facts) {
		f.Proxies = []facts.Proxy{{Source: "/etc/systemd/system.conf", Variables: []string{"HTTPS_PROXY"}, Except: "192.0.2.0/24, 10.0.0.0/8"}}
	}, ""},
	{"login-proxies", worker, func(f *facts.Facts) {
		f.Proxies = []facts.Proxy{{Source: "/etc/environment", Variables: []string{"http_proxy"}}}
	},
		"http_proxy in /etc/environment, where NO_PROXY lacks 192.0.2.1; 10.96.0.1"},
	{"mounts", worker, func(f *facts.Facts) {
		f.Disks = map[string]facts.Disk{"/opt": {FreeMiB: 9999, NoExec: true}, "/var/lib/kubelet": {FreeMiB: 9999, ReadOnly: true}}
	}, "/var/lib/kubelet is read-only, /opt is mounted noexec"},
	{"links", worker, func(f *facts.Facts) {
		l := facts.Disk{FreeMiB: 9999, Link: "/var -> /data/var"}
		f.Disks = map[string]facts.Disk{"/opt": {FreeMiB: 9999, Link: "/opt -> /var/opt"}, "/var/lib/kubelet": l, facts.ContainerdDir: l}
	}, "/var -> /data/var"},
	{"volumes-noexec", worker, func(f *facts.Facts) {
		f.Disks = map[string]facts.Disk{"/var/lib/kubelet": {FreeMiB: 9999, NoExec: true}}
	},
		"/var/lib/kubelet is mounted noexec"},
	{"sysctl", worker, func(f *facts.Facts) {
		f.Sysctls = []facts.Setting{{File: "/etc/sysctl.d/99-cis.conf", Key: "net.ipv4.ip_forward", Value: "0"}, {File: "/etc/sysctl.conf", Key: "kernel.panic", Value: "10"}}
	}, "net.ipv4.ip_forward = 0 in /etc/sysctl.d/99-cis.conf, needed is 1"},
	{"selinux", worker, func(f *facts.Facts) { f.SELinux = true }, "pods are not confined: the policy has no types of container-selinux"},
	{"selinux", worker, func(f *facts.Facts) { f.SELinux, f.System.ContainerTypes = true, true }, ""},
	{"selinux", worker, func(f *facts.Facts) { f.SELinux, f.System.ContainerTypes, f.Cluster = true, true, "demo" }, "pods are not confined: the host joined without the types for containers"},
	{"sandbox", etcd, func(f *facts.Facts) { f.SandboxFailure = "status 226/NAMESPACE" }, "status 226/NAMESPACE"},
	{"fapolicyd", worker, func(f *facts.Facts) { f.System.Untrusted = []string{"/opt/muster/", "/opt/cni/"} }, "no rule for /opt/muster/, /opt/cni/"},
	{"fapolicyd", etcd, func(f *facts.Facts) { f.System.Untrusted = []string{"/opt/muster/", "/opt/cni/"} }, "no rule for /opt/muster/"},
	{"apparmor", worker, func(f *facts.Facts) { f.System.NoParser = true }, "pods are not confined: missing apparmor_parser"},
	{"systemd-version", etcd, func(f *facts.Facts) { f.System.Systemd = 239 }, "systemd 239"},
	{"systemd-version", etcd, func(f *facts.Facts) { f.System.Systemd = 247 }, ""},
	{"nft-version", worker, func(f *facts.Facts) { f.System.Nft = "0.9.8" }, "nft 0.9.8"},
	{"nft-version", worker, func(f *facts.Facts) { f.System.Nft = "1.0.1" }, ""},
	{"kernel-modules", worker, func(f *facts.Facts) { f.System.NoModules = []string{"veth"} }, "missing veth"},
	{"kernel-modules", etcd, func(f *facts.Facts) { f.System.NoModules = []string{"veth"} }, ""},
	{"denied-modules", worker, func(f *facts.Facts) { f.System.Denied = []string{"overlay"} }, "may not be loaded: overlay"},
	{"firewall", worker, func(f *facts.Facts) { f.System.Firewalls, f.Cluster = []string{"firewalld"}, "demo" }, "muster adds no rules to firewalld"},
	{"firewall", worker, func(f *facts.Facts) {
		f.System.Firewalls, f.Firewall.Drops = []string{"ufw"}, []string{"ip filter FORWARD", "ip6 filter FORWARD"}
	}, ""},
	{"forwarding", worker, func(f *facts.Facts) {
		f.Firewall.Drops = []string{"ip filter FORWARD", "ip6 filter FORWARD"}
		f.Firewall.Accepts = map[string][]netip.Prefix{"ip filter FORWARD": {netip.MustParsePrefix("10.0.0.0/8")}}
	}, ""},
	{"address", worker, func(f *facts.Facts) { f.Addresses = []string{"127.0.0.1", "192.0.2.11"} }, "192.0.2.1 is none of 127.0.0.1, 192.0.2.11"},
	{"cgroup-v2", worker, func(f *facts.Facts) { f.CgroupV2 = false }, "cgroup v1"},
	{"cgroup-controllers", worker, func(f *facts.Facts) { f.Cgroups = []string{"cpu", "io"} }, "missing memory, pids"},
	{"kernel-features", worker, func(f *facts.Facts) { f.Features = map[string]bool{"overlay": true, "seccomp": true} }, "missing bridge-nf, conntrack"},
	{"kernel-features", etcd, func(f *facts.Facts) { f.Features = nil }, ""},
	{"ipvs", worker, func(f *facts.Facts) { f.IPVS = false }, "the kernel has no ip_vs"},
	{"ipvs", etcd, func(f *facts.Facts) { f.IPVS = false }, ""},
	{"programs", worker, func(f *facts.Facts) { f.Missing = []string{"nft", "mount"} }, "missing nft, mount"},
	{"swap", worker, func(f *facts.Facts) { f.SwapMiB = 512 }, "512 MiB of swap"},
	{"memory", cp, func(f *facts.Facts) { f.MemoryMiB = minMemoryControlPlane - 1 }, fmt.Sprintf("%d MiB", minMemoryControlPlane-1)},
	{"memory", cp, func(f *facts.Facts) { f.MemoryMiB = minMemoryControlPlane }, ""},
	{"memory", worker, func(f *facts.Facts) { f.MemoryMiB = minMemoryWorker - 1 }, fmt.Sprintf("%d MiB", minMemoryWorker-1)},
	{"memory", worker, func(f *facts.Facts) { f.MemoryMiB = minMemoryWorker }, ""},
	{"memory", etcd, func(f *facts.Facts) { f.MemoryMiB = minMemoryWorker - 1 }, ""},
	{"disk", worker, func(f *facts.Facts) {
		f.Disks = map[string]facts.Disk{"/opt": {FreeMiB: 1023}, facts.ContainerdDir: {FreeMiB: 2047}}
	},
		"1023 MiB free in /opt, 2047 MiB free in /var/lib/containerd"},
	{"disk", worker, func(f *facts.Facts) {
		f.Disks = map[string]facts.Disk{"/opt": {FreeMiB: 1024}, facts.ContainerdDir: {FreeMiB: 2048, Inodes: 9000, FreeInodes: 5000}}
	}, ""},
	{"disk", worker, func(f *facts.Facts) {
		f.Disks = map[string]facts.Disk{"/var/lib/kubelet": {FreeMiB: 9000, Inodes: 65536, FreeInodes: 12}}
	}, "room for 12 more files (inodes) in /var/lib/kubelet"},
	{"disk", worker, func(f *facts.Facts) { f.Disks = map[string]facts.Disk{"/var/lib/etcd": {}} }, ""},
	{"disk", etcd, func(f *facts.Facts) { f.Disks = map[string]facts.Disk{"/var/lib/etcd": {}} }, "0 MiB free in /var/lib/etcd"},
	{"disk", worker, func(f *facts.Facts) { f.Disks, f.Cluster = nil, "demo" }, ""},
	{"ports", worker, func(f *facts.Facts) { f.Listening = []int{22, 6443, 10250} }, "in use: 10250"},
	{"ports", cp, func(f *facts.Facts) { f.Listening = []int{22, 6443, 10250} }, "in use: 6443, 10250"},
	{"ports", etcd, func(f *facts.Facts) { f.Listening = []int{2379, 10250} }, "in use: 2379"},
	{"ports", cp, func(f *facts.Facts) { f.Listening, f.Cluster = []int{6443}, "demo" }, ""},
	{"ingress-ports", worker, func(f *facts.Facts) { f.Listening, f.Cluster = []int{22, 80, 443}, "demo" }, "in use: 80, 443"},
	{"ingress-ports", cp, func(f *facts.Facts) { f.Listening = []int{80} }, ""},
	{"container", worker, func(f *facts.Facts) { f.Container = "lxc" }, "the host is a container of lxc"},
	{"cpu-mhz", worker, func(f *facts.Facts) { f.CPUMHz = false }, "/proc/cpuinfo has no cpu MHz"},
	{"cpu-mhz", etcd, func(f *facts.Facts) { f.CPUMHz = false }, ""},
	{"resolv-conf", worker, func(f *facts.Facts) { f.Resolver = "" }, "none"},
	{"resolv-conf", etcd, func(f *facts.Facts) { f.Resolver = "" }, ""},
	{"cpus", cp, func(f *facts.Facts) { f.CPUs = 1 }, "1 CPU"},
	{"cpus", worker, func(f *facts.Facts) { f.CPUs = 1 }, ""},
	{"facts", worker, func(f *facts.Facts) { f.Problems = []string{"read a: no", "read b: no"} }, "read a: no; read b: no"},
}

func TestChecks(t *testing.T) {
	for _, tt := range tried {
		f := fit()
		tt.change(&f)
		var want []string
		if tt.want != "" {
			want = []string{tt.name + ": " + tt.want}
		}
		if found := judge(host("h", tt.role), f); !slices.Equal(found, want) {
			t.Errorf("%s on %s: found %q, want %q", tt.name, tt.role, found, want)
		}
	}
}

func TestAddressAsName(t *testing.T) {
	if got := judge(host("203.0.113.5", inventory.Worker), fit()); len(got) != 1 || !strings.Contains(got[0], "is named 203.0.113.5") {
		t.Errorf("got %q", got)
	}
}

func TestTwoAddresses(t *testing.T) {
	h := host("h", worker)
	h.Second = netip.MustParseAddr("2001:db8::1")
	f := fit()
	f.Addresses = []string{"192.0.2.1", "2001:db8::1"}
	if found := judge(h, f); found != nil {
		t.Errorf("a host with both: %q", found)
	}
	f.Addresses = []string{"192.0.2.1"}
	if found := judge(h, f); !slices.Equal(found, []string{"address: 2001:db8::1 is none of 192.0.2.1"}) {
		t.Errorf("a host without the second: %q", found)
	}
	f.Addresses, f.Links = []string{"192.0.2.1", "2001:db8::1"}, map[string]string{"192.0.2.1": "eth0", "2001:db8::1": "eth1"}
	if found := judge(h, f); !slices.Equal(found, []string{"address: 192.0.2.1 is on eth0, 2001:db8::1 on eth1"}) {
		t.Errorf("a host with one on each interface: %q", found)
	}
	if h := (inventory.Host{Name: "h", Address: h.Address, Second: h.Second, Roles: []inventory.Role{etcd}}); judge(h, f) != nil {
		t.Errorf("a host without pods has no flannel: %q", judge(h, f))
	}
	f.Links = nil
	f.Addresses, f.Cluster, f.Mark = []string{"192.0.2.1", "2001:db8::1"}, "demo", Mark(cluster(host("h", worker)), host("h", worker))
	if found := judge(h, f); found != nil {
		t.Errorf("a worker whose addresses have changed: %q", found)
	}
	h.Roles = []inventory.Role{etcd}
	f.Mark = Mark(cluster(host("h", etcd)), host("h", etcd))
	if found := judge(h, f); found != nil {
		t.Errorf("a member of etcd whose addresses have changed: %q", found)
	}
}

func TestMovedMembers(t *testing.T) {
	inv := cluster(host("a", etcd), host("b", etcd), host("c", etcd))
	for n, want := range []int{0, 0, 2, 3} {
		all := map[string]facts.Facts{}
		for i, h := range inv.WithRole(etcd) {
			if i < n {
				h.Address = netip.MustParseAddr("198.51.100.1")
			}
			all[h.Name] = facts.Facts{Database: true, Mark: Mark(inv, h)}
		}
		if got := MovedMembers(inv, all); len(got) != want {
			t.Errorf("%d of 3 have moved: %q", n, got)
		}
	}
}

// Some settings may change in a running cluster: control planes and members of etcd come and go.
func TestChangeable(t *testing.T) {
	marked := func(h inventory.Host, inv inventory.Inventory) facts.Facts {
		f := fit()
		f.Cluster, f.Mark = "demo", Mark(inv, h)
		return f
	}
	one, two, w := host("a", cp, etcd), host("b", cp, etcd), host("w", worker)
	with := func(cni string) inventory.Inventory {
		inv := cluster(one, w)
		inv.Network.CNI = cni
		return inv
	}
	pods := func(cidrs ...string) inventory.Inventory {
		inv := cluster(one, w)
		inv.Network.Pods = nil
		for _, c := range cidrs {
			inv.Network.Pods = append(inv.Network.Pods, netip.MustParsePrefix(c))
		}
		return inv
	}
	for name, test := range map[string]struct {
		host     inventory.Host
		had, has inventory.Inventory
		fits     bool
	}{
		"grown":                          {one, cluster(one, w), cluster(one, two, w), true},
		"grown, seen by a worker":        {w, cluster(one, w), cluster(one, two, w), true},
		"shrunk":                         {two, cluster(one, two, w), cluster(two, w), true},
		"another control plane and etcd": {w, cluster(one, w), cluster(two, w), false},
		"a worker that becomes a member": {host("w", worker, etcd), cluster(one, w), cluster(one, host("w", worker, etcd)), true},
		"a member that becomes a worker": {host("b", worker), cluster(one, two), cluster(one, host("b", worker)), true},
		"pods get other addresses":       {w, with(inventory.Flannel), with(inventory.UnderlayCNI), true},
		"and previous ones again":        {w, with(inventory.UnderlayCNI), with(inventory.Flannel), false},
		"another pod network":            {w, with(inventory.Flannel), with(inventory.CustomCNI), false},
		"more addresses for pods":        {w, pods("10.244.0.0/16"), pods("10.240.0.0/12"), true},
		"other addresses for pods":       {w, pods("10.244.0.0/16"), pods("10.128.0.0/12"), false},
		"fewer addresses for pods":       {w, pods("10.240.0.0/12"), pods("10.240.0.0/16"), false},
		"a second family":                {w, pods("10.244.0.0/16"), pods("10.244.0.0/16", "fd00::/48"), false},
	} {
		s := subject{inventory: test.has, mark: Mark(test.has, test.host), host: test.host, facts: marked(test.host, test.had)}
		if found := changed(s); (found == "") != test.fits {
			t.Errorf("%s: %q", name, found)
		}
	}
}

func TestAdvertisedRoutes(t *testing.T) {
	f := fit()
	f.Addresses, f.Advertised = []string{"192.0.2.1", "2001:db8::1"}, []string{"eth0", "eth1"}
	both := host("h", worker)
	both.Second = netip.MustParseAddr("2001:db8::1")
	want := []string{"router-advertisements: accept_ra is not 2, with a default route from it, on eth0, eth1"}
	if found := judge(both, f); !slices.Equal(found, want) {
		t.Errorf("found %q", found)
	}
	both.Roles = []inventory.Role{etcd}
	for _, h := range []inventory.Host{both, host("h", worker)} {
		if found := judge(h, f); found != nil {
			t.Errorf("%v does not forward IPv6: %q", h, found)
		}
	}
}

// A new check comes with a host that fails it.
func TestEachCheckIsTried(t *testing.T) {
	failed := map[string]bool{"address-as-name": true, "clock": true, "time-service": true, "router-advertisements": true, "same-machine": true, "same-name": true, "kube-proxy": true, "pod-network": true, "ebpf": true, "network-manifests": true, "underlay": true, "node-ports": true, "size": true, "etcd-spread": true} // have tests of their own: they take other hosts
	for _, tt := range tried {
		failed[tt.name] = failed[tt.name] || tt.want != ""
	}
	seen := map[string]bool{}
	for _, c := range checks {
		if !failed[c.name] {
			t.Errorf("check %s fails on no host of the table", c.name)
		}
		if seen[c.name] || c.wanted == "" || c.remedy == "" || strings.ToLower(c.name) != c.name {
			t.Errorf("check %s: named twice, or without what is wanted or what to do", c.name)
		}
		seen[c.name] = true
	}
	if len(Names()) != len(checks) {
		t.Errorf("%d names of %d checks", len(Names()), len(checks))
	}
}

// The limits are said in the text as they are in the code.
func TestLimitsInText(t *testing.T) {
	limits := map[string][]int{"memory": {minMemoryControlPlane, minMemoryWorker}, "disk": {minDiskOpt, minDiskImages, minDiskEtcd, minDiskPods, minDiskSmall, minFiles}, "clock": {int(maxSkew / time.Second)}}
	for _, c := range checks {
		for _, limit := range limits[c.name] {
			if !strings.Contains(c.wanted, fmt.Sprint(limit)) {
				t.Errorf("%s: %q does not say %d", c.name, c.wanted, limit)
			}
		}
	}
}

func TestClock(t *testing.T) {
	h := []inventory.Host{host("a", worker), host("b", worker), host("c", worker), host("d", worker)}
	for _, tt := range []struct {
		offsets []time.Duration
		want    map[string]string
	}{
		{[]time.Duration{0, 0, 0, 0}, map[string]string{}},
		{[]time.Duration{0, 4 * time.Second, -time.Second, 0}, map[string]string{}},
		// The operator's own clock is wrong: all hosts agree.
		{[]time.Duration{time.Hour, time.Hour, time.Hour + time.Second, time.Hour}, map[string]string{}},
		{[]time.Duration{0, 0, time.Minute, 0}, map[string]string{"c": "1m0s ahead"}},
		{[]time.Duration{0, -5001 * time.Millisecond, 0, 0}, map[string]string{"b": "5.001s behind"}},
		{[]time.Duration{time.Hour, time.Hour - 6*time.Second, time.Hour, time.Hour}, map[string]string{"b": "6s behind"}},
		// Of two hosts the operator's clock says which one is wrong.
		{[]time.Duration{0, time.Minute}, map[string]string{"b": "1m0s ahead"}},
		{[]time.Duration{-time.Minute, 0}, map[string]string{"a": "1m0s behind"}},
		{[]time.Duration{time.Minute, time.Minute}, map[string]string{}},
		{[]time.Duration{-time.Hour}, map[string]string{"a": "1h0m0s behind"}},
	} {
		all := map[string]facts.Facts{}
		for i, o := range tt.offsets {
			f := fit()
			f.Offset = o
			all[h[i].Name] = f
		}
		found := map[string]string{}
		for _, f := range Check(cluster(h...), all, nil) {
			found[f.Host] = f.Measured
			if f.Check != "clock" {
				t.Errorf("%v: %+v", tt.offsets, f)
			}
		}
		if !reflect.DeepEqual(found, tt.want) {
			t.Errorf("%v: found %v, want %v", tt.offsets, found, tt.want)
		}
	}
}

func TestDemotion(t *testing.T) {
	f := fit()
	f.SwapMiB, f.CPUs, f.Systemd = 1, 1, false
	inv, all := cluster(host("h", cp)), map[string]facts.Facts{"h": f}
	if n := Errors(Check(inv, all, nil)); n != 2 {
		t.Errorf("%d errors, want swap and systemd; one CPU only warns", n)
	}
	found := Check(inv, all, []string{"swap", "cpus"})
	if n := Errors(found); n != 1 || len(found) != 3 {
		t.Errorf("%d errors in %+v; want systemd alone", n, found)
	}
}

// Hosts that were not asked, and facts of hosts that are not in the inventory,
// are nobody's fault.
func TestHostsWithoutFacts(t *testing.T) {
	bad := fit()
	bad.Systemd = false
	if found := Check(cluster(host("h", worker)), map[string]facts.Facts{"stranger": bad}, nil); found != nil {
		t.Errorf("%+v", found)
	}
	if found := Check(cluster(host("h", worker)), nil, nil); found != nil {
		t.Errorf("%+v", found)
	}
}

func TestFindingsOrder(t *testing.T) {
	bad := fit()
	bad.Systemd, bad.SwapMiB = false, 1
	var found []string
	for _, f := range Check(cluster(host("a", worker), host("b", worker)), map[string]facts.Facts{"b": bad, "a": bad}, nil) {
		found = append(found, f.Host+" "+f.Check)
	}
	if want := []string{"a systemd", "a swap", "b systemd", "b swap"}; !slices.Equal(found, want) {
		t.Errorf("%q, want %q", found, want)
	}
}

// The bound is a hundred times what it takes, for busy machines.
// fleet returns workers that are fit.
func fleet(n int) ([]inventory.Host, map[string]facts.Facts) {
	var hosts []inventory.Host
	all := map[string]facts.Facts{}
	for i := range n {
		h := host(fmt.Sprintf("w-%d", i), worker)
		hosts, all[h.Name] = append(hosts, h), fit()
	}
	return hosts, all
}

func TestThousandHosts(t *testing.T) {
	hosts, all := fleet(1000)
	if found := Check(cluster(hosts...), all, nil); found != nil {
		t.Errorf("%d findings", len(found))
	}
}

func BenchmarkCheck(b *testing.B) {
	for _, n := range []int{1, 1000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			hosts, all := fleet(n)
			for b.Loop() {
				Check(cluster(hosts...), all, nil)
			}
		})
	}
}
