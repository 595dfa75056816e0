// SPDX-License-Identifier: Apache-2.0

//go:build kernel

package kernel

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// Rules that other programs of a node write, as they write them, beside ours.

// rules loads rules for nft until the test ends. A table of them is named
// `beside`, or as its author names it.
func (c *cluster) rules(text string, tables ...string) {
	c.Helper()
	nft := exec.Command("nft", "-f", "-")
	nft.Stdin = strings.NewReader(text)
	if out, err := nft.CombinedOutput(); err != nil {
		c.Fatalf("nft: %v\n%s\n%s", err, out, text)
	}
	c.Cleanup(func() {
		for _, table := range tables {
			exec.Command("nft", "delete table "+table).Run()
		}
	})
}

// portmapNFTables are the rules of the CNI plugin portmap (plugins 1.9.1,
// portmap_nftables.go) for a pod that has the same ports on the host.
func (c *cluster) portmapNFTables(family string, pod netip.Addr, ports ...int) {
	c.Helper()
	table := family + " cni_hostport"
	var text strings.Builder
	fmt.Fprintf(&text, `add table %[1]s { comment "CNI portmap plugin" ; }
add chain %[1]s hostports
add chain %[1]s hostip_hostports
add chain %[1]s hostports_all
flush chain %[1]s hostports_all
add rule %[1]s hostports_all jump hostip_hostports
add rule %[1]s hostports_all jump hostports
add chain %[1]s prerouting { type nat hook prerouting priority -100 ; }
flush chain %[1]s prerouting
add rule %[1]s prerouting fib daddr type local jump hostports_all
add chain %[1]s output { type nat hook output priority -100 ; }
flush chain %[1]s output
add rule %[1]s output fib daddr type local jump hostports_all
add chain %[1]s masquerading { type nat hook postrouting priority 100 ; }
add rule %[1]s masquerading %[2]s saddr %[3]s %[2]s daddr %[3]s masquerade comment "id"
`, table, family, pod)
	for _, port := range ports {
		for _, protocol := range []string{"tcp", "udp"} {
			fmt.Fprintf(&text, "add rule %s hostports %s dport %d dnat to %s comment \"id\"\n", table, protocol, port, netip.AddrPortFrom(pod, 8080))
		}
	}
	c.rules(text.String(), table)
}

// portmapIPTables are those of its other backend (portmap_iptables.go).
func (c *cluster) portmapIPTables(pod netip.Addr, ports ...int) {
	c.Helper()
	nat := func(rule string) {
		run(c.T, "iptables", append([]string{"-w", "-t", "nat"}, strings.Fields(rule)...)...)
	}
	c.Cleanup(func() {
		exec.Command("iptables", "-t", "nat", "-F").Run()
		exec.Command("iptables", "-t", "nat", "-X").Run()
	})
	for _, rule := range []string{
		"-N CNI-HOSTPORT-SETMARK", "-A CNI-HOSTPORT-SETMARK -j MARK --set-xmark 0x2000/0x2000",
		"-N CNI-HOSTPORT-MASQ", "-A CNI-HOSTPORT-MASQ -m mark --mark 0x2000/0x2000 -j MASQUERADE", "-I POSTROUTING -j CNI-HOSTPORT-MASQ",
		"-N CNI-HOSTPORT-DNAT", "-A PREROUTING -m addrtype --dst-type LOCAL -j CNI-HOSTPORT-DNAT", "-A OUTPUT -m addrtype --dst-type LOCAL -j CNI-HOSTPORT-DNAT",
		"-N CNI-DN-0123456789abcdef01234",
	} {
		nat(rule)
	}
	for _, port := range ports {
		for _, protocol := range []string{"tcp", "udp"} {
			nat(fmt.Sprintf("-A CNI-HOSTPORT-DNAT -m multiport -p %s --destination-ports %d -j CNI-DN-0123456789abcdef01234", protocol, port))
			ports := fmt.Sprintf("-A CNI-DN-0123456789abcdef01234 -p %s --dport %d ", protocol, port)
			nat(ports + "-s 10.244.0.0/24 -j CNI-HOSTPORT-SETMARK")
			nat(ports + "-s 127.0.0.1 -j CNI-HOSTPORT-SETMARK")
			nat(ports + "-j DNAT --to-destination " + netip.AddrPortFrom(pod, 8080).String())
		}
	}
}

// A pod that has port 80 of the host, as an ingress controller has, gets what
// is for the host and nothing that is for a Service. Neither does Docker, whose
// rules have the same condition.
func TestHostPorts(t *testing.T) {
	hostPorts := []int{80, 8443, 30080}
	for name, publish := range map[string]func(*cluster){
		"nftables": func(c *cluster) { c.portmapNFTables("ip", podB.Addr, hostPorts...) },
		"iptables": func(c *cluster) { c.portmapIPTables(podB.Addr, hostPorts...) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			must(t, os.WriteFile("/proc/sys/net/ipv4/icmp_ratelimit", []byte("0"), 0o644))
			c.defaultRoute()
			// A load balancer may give its address to the node.
			virtual := whole(netip.MustParseAddr(external))
			must(t, netlink.AddrReplace(link(t, "lo"), virtual))
			t.Cleanup(func() { netlink.AddrDel(link(t, "lo"), virtual) })
			publish(c)
			for _, local := range []bool{false, true} {
				c.service(func(s *proxier.Service) { balanced(s); s.ExternalLocal = local }, podA)
				for _, network := range []string{"tcp", "udp"} {
					for _, from := range []*host{c.client, c.node, c.outside, c.a} {
						for _, to := range []string{byClusterIP, byNodePort, byExternal} {
							c.wants(from, network, to, "a")
						}
						c.refused(from, network, "10.96.0.7:8443")  // a port the Service does not have
						c.refused(from, network, "10.96.99.9:8443") // an address no Service has
					}
					for _, from := range []*host{c.client, c.node, c.outside} {
						c.wants(from, network, "192.0.2.1:80", "b")
					}
				}
			}
		})
	}
}

func TestHostPortsIPv6(t *testing.T) {
	c := newCluster(t)
	must(t, os.WriteFile("/proc/sys/net/ipv6/conf/all/forwarding", []byte("1"), 0o644))
	side, a, b, client := netip.MustParseAddr("fd00:244::1"), netip.MustParseAddr("fd00:244::2"), netip.MustParseAddr("fd00:244::3"), netip.MustParseAddr("fd00:244::9")
	c.a.connectAgain(t, side, a)
	c.b.connectAgain(t, side, b)
	c.client.connectAgain(t, side, client)
	c.portmapNFTables("ip6", b, 80)
	c.service(func(s *proxier.Service) { s.ClusterIPs = []netip.Addr{netip.MustParseAddr("fd00:96::7")} }, pod(a.String(), "node"))
	for _, network := range []string{"tcp", "udp"} {
		for _, from := range []*host{c.client, c.node} {
			c.wants(from, network, "[fd00:96::7]:80", "a")
			c.wants(from, network, "[2001:db8::1]:80", "b")
		}
	}
}

// wg-quick writes the whole mark of UDP packets at the usual priority. Who has
// to be masqueraded still is.
func TestOthersWriteTheMark(t *testing.T) {
	c := newCluster(t)
	c.defaultRoute()
	c.rules(`table inet beside {
	chain premangle { type filter hook prerouting priority mangle; policy accept; meta mark set ct mark; }
}`, "inet beside")
	c.service(balanced, podRemote)
	for _, network := range []string{"tcp", "udp"} {
		for _, from := range []*host{c.client, c.node, c.outside} {
			c.wants(from, network, byNodePort, "remote", nodeTo)
			c.wants(from, network, byExternal, "remote", nodeTo)
		}
	}
}

// The way back to a client may be looked up with the mark of its packet: by
// the kernel where src_valid_mark is set (Tailscale, NetBird, wg-quick), and by
// firewalld.
func TestReversePathWithMark(t *testing.T) {
	for _, name := range []string{"all", "default"} {
		file := "/proc/sys/net/ipv4/conf/" + name + "/src_valid_mark"
		must(t, os.WriteFile(file, []byte("1"), 0o644))
		t.Cleanup(func() { os.WriteFile(file, []byte("0"), 0o644) })
	}
	c := newCluster(t)
	c.defaultRoute()
	must(t, os.WriteFile("/proc/sys/net/ipv6/conf/all/forwarding", []byte("1"), 0o644))
	a, outside := netip.MustParseAddr("fd00:244::2"), netip.MustParseAddr("2001:db8:9::9")
	c.a.connectAgain(t, netip.MustParseAddr("fd00:244::1"), a)
	c.outside.connectAgain(t, netip.MustParseAddr("2001:db8:9::1"), outside)
	c.rules(`table inet beside {
	chain rpfilter { type filter hook prerouting priority filter; policy accept; meta iifname != "lo" fib saddr . mark . iif oif missing drop; }
}`, "inet beside")
	for _, mode := range []string{"0", "1"} {
		for _, name := range []string{"all", "default", "to-outside", "to-client"} {
			must(t, os.WriteFile("/proc/sys/net/ipv4/conf/"+name+"/rp_filter", []byte(mode), 0o644))
		}
		c.service(balanced, podA)
		for _, from := range []*host{c.outside, c.client, c.node} {
			c.wants(from, "tcp", byExternal, "a")
			c.wants(from, "udp", byExternal, "a")
		}
	}
	c.service(func(s *proxier.Service) {
		s.ClusterIPs, s.BalancerIPs = []netip.Addr{netip.MustParseAddr("fd00:96::7")}, []netip.Addr{netip.MustParseAddr("2001:db8:77::7")}
	}, pod(a.String(), "node"))
	c.wants(c.outside, "tcp", "[2001:db8:77::7]:80", "a")
}
