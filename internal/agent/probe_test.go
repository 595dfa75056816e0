// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/testutil/netnstest"
)

var probePassword = []byte("0123456789abcdef")

// probesBetween returns probe 1 for IPv4 and probe 2 for IPv6.
func probesBetween(from, to netnstest.Machine) []protocol.Probe {
	a := netip.MustParseAddr
	return []protocol.Probe{
		{ID: 1, From: from.Own[0], To: netip.AddrPortFrom(to.Own[0], 8472), FromPod: a("10.244.255.253"), ToPod: a("10.244.255.254")},
		{ID: 2, From: from.Own[1], To: netip.AddrPortFrom(to.Own[1], 8472), FromPod: a("fd00:244::fd"), ToPod: a("fd00:244::fe")},
	}
}

// drop drops the packets at a hook that have one of the addresses at its offset in the IP header, or all.
func drop(t *testing.T, ns netns.NsHandle, hook *nftables.ChainHook, at map[netip.Addr]uint32) {
	t.Helper()
	c, err := nftables.New(nftables.WithNetNSFd(int(ns)))
	if err != nil {
		t.Fatal(err)
	}
	table := c.AddTable(&nftables.Table{Name: "test", Family: nftables.TableFamilyINet})
	chain := c.AddChain(&nftables.Chain{Name: string(rune('a' + *hook)), Table: table, Type: nftables.ChainTypeFilter, Hooknum: hook, Priority: nftables.ChainPriorityRaw})
	rule := func(match ...expr.Any) {
		c.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: append(match, &expr.Verdict{Kind: expr.VerdictDrop})})
	}
	for a, offset := range at {
		rule(&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: uint32(a.BitLen() / 8)}, &expr.Cmp{Register: 1, Data: a.AsSlice()})
	}
	if at == nil { // UDP only, so that neighbours are found
		rule(&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, &expr.Cmp{Register: 1, Data: []byte{17}})
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
}

// cloud returns two hosts of one subnet with a machine in between, which answers for their addresses and
// forwards all packets, as the network of a cloud does.
func cloud(t *testing.T) (from, to netnstest.Machine, fabric netns.NsHandle) {
	t.Helper()
	a := netip.MustParseAddr
	from = netnstest.Machine{NsHandle: netnstest.New(t), Name: "from", Own: []netip.Addr{a("192.0.2.11"), a("2001:db8::11")}}
	to = netnstest.Machine{NsHandle: netnstest.New(t), Name: "to", Own: []netip.Addr{a("192.0.2.12"), a("2001:db8::12")}}
	fabric = netnstest.New(t)
	mac := map[string]net.HardwareAddr{"fabric": {2, 0, 0, 0, 0, 1}, "host": {2, 0, 0, 0, 0, 2}}
	var errs []error
	must := func(err error) { errs = append(errs, err) }
	up := func(name string) int {
		link, err := netlink.LinkByName(name)
		if must(err); err != nil {
			return 0
		}
		must(netlink.LinkSetUp(link))
		return link.Attrs().Index
	}
	neighbour := func(link int, a netip.Addr, mac net.HardwareAddr) {
		must(netlink.NeighAdd(&netlink.Neigh{LinkIndex: link, IP: a.AsSlice(), HardwareAddr: mac, State: netlink.NUD_PERMANENT}))
	}
	for _, ends := range [][2]netnstest.Machine{{from, to}, {to, from}} {
		m, other := ends[0], ends[1]
		behind := slices.Clone(m.Own)
		if m.Name == to.Name {
			behind = append(behind, probesBetween(from, to)[0].ToPod, probesBetween(from, to)[1].ToPod)
		}
		must(netnstest.In(fabric, func() error {
			must(netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: m.Name, HardwareAddr: mac["fabric"]},
				PeerName: "eth0", PeerHardwareAddr: mac["host"], PeerNamespace: netlink.NsFd(m.NsHandle)}))
			link := up(m.Name)
			for _, a := range behind {
				must(netlink.RouteAdd(&netlink.Route{LinkIndex: link, Dst: netlink.NewIPNet(a.AsSlice())}))
				neighbour(link, a, mac["host"])
			}
			for key, value := range map[string]string{"ipv4/ip_forward": "1", "ipv6/conf/all/forwarding": "1", "ipv4/conf/all/rp_filter": "0", "ipv4/conf/" + m.Name + "/rp_filter": "0"} {
				must(os.WriteFile("/proc/sys/net/"+key, []byte(value), 0))
			}
			return nil
		}))
		must(netnstest.In(m.NsHandle, func() error {
			link := up("eth0")
			for i, a := range m.Own {
				must(netlink.AddrAdd(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: link}}, &netlink.Addr{
					Flags: 2 /* IFA_F_NODAD */, IPNet: &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask([]int{24, 64}[i], a.BitLen())}}))
				neighbour(link, other.Own[i], mac["fabric"])
			}
			return nil
		}))
	}
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	return from, to, fabric
}

// arrivals sends the probes, and returns the IDs of those that have arrived with the addresses of pods when both
// have with those of the hosts. The receiver has a strict rp_filter, and a firewall that drops all of them.
func arrivals(t *testing.T, from, to netnstest.Machine) (pods []uint32) {
	t.Helper()
	drop(t, to.NsHandle, nftables.ChainHookPrerouting, nil)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	hosts := 0
	err := netnstest.In(to.NsHandle, func() error {
		return errors.Join(os.WriteFile("/proc/sys/net/ipv4/conf/all/rp_filter", []byte("1"), 0), agent.CaptureProbes(ctx, probePassword, func(a protocol.Arrival) error {
			switch {
			case a.ID == 0:
				return netnstest.In(from.NsHandle, func() error {
					_, another := agent.SendProbes(ctx, probesBetween(from, to), []byte("0123 of another!"))
					_, err := agent.SendProbes(ctx, probesBetween(from, to), probePassword)
					return errors.Join(another, err)
				})
			case a.Pods:
				pods = append(pods, a.ID)
			default:
				if hosts++; hosts == 2 {
					cancel()
				}
			}
			return nil
		}))
	})
	if err != nil || hosts != 2 {
		t.Fatalf("%d probes with the hosts' addresses have arrived: %v", hosts, err)
	}
	slices.Sort(pods)
	return pods
}

func TestProbesPassASwitch(t *testing.T) {
	_, m := netnstest.NewSwitch(t, "a", "b")
	if got := arrivals(t, m[0], m[1]); !slices.Equal(got, []uint32{1, 2}) {
		t.Errorf("with addresses of pods: %v", got)
	}
}

func TestProbesFindANetworkThatChecksAddresses(t *testing.T) {
	for _, checks := range []string{"nothing", "source", "destination"} {
		t.Run(checks, func(t *testing.T) {
			from, to, fabric := cloud(t)
			p := probesBetween(from, to)
			want := []uint32{1, 2}
			if at, ok := map[string]map[netip.Addr]uint32{
				"source": {p[0].FromPod: 12, p[1].FromPod: 8}, "destination": {p[0].ToPod: 16, p[1].ToPod: 24},
			}[checks]; ok {
				drop(t, fabric, nftables.ChainHookForward, at)
				want = nil
			}
			if got := arrivals(t, from, to); !slices.Equal(got, want) {
				t.Errorf("with addresses of pods: %v, want %v", got, want)
			}
		})
	}
}

// Networks drop packets with a wrong checksum, as a socket does.
func TestProbesAreValidDatagrams(t *testing.T) {
	_, m := netnstest.NewSwitch(t, "a", "b")
	for _, p := range probesBetween(m[0], m[1]) {
		var conn *net.UDPConn
		if err := netnstest.In(m[1].NsHandle, func() (err error) {
			conn, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(p.To))
			return err
		}); err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		err := errors.Join(conn.SetDeadline(time.Now().Add(time.Minute)), netnstest.In(m[0].NsHandle, func() error {
			_, err := agent.SendProbes(t.Context(), []protocol.Probe{p}, probePassword)
			return err
		}))
		if _, unread := conn.Read(make([]byte, 100)); err != nil || unread != nil {
			t.Errorf("to %s: %v, %v", p.To, err, unread)
		}
	}
}

// Neither shows anything about the network between hosts of one subnet.
func TestProbesAreNotSentThroughARouterOrAgainstTheFirewall(t *testing.T) {
	_, m := netnstest.NewSwitch(t, "a", "b")
	probes := probesBetween(m[0], m[1])
	routed := probes[0]
	routed.ID, routed.To = 3, netip.MustParseAddrPort("198.51.100.1:8472")
	drop(t, m[0].NsHandle, nftables.ChainHookOutput, map[netip.Addr]uint32{probes[1].FromPod: 8})
	var sent []uint32
	err := netnstest.In(m[0].NsHandle, func() (err error) {
		if err := netlink.RouteAdd(&netlink.Route{Gw: m[1].Own[0].AsSlice()}); err != nil {
			return err
		}
		sent, err = agent.SendProbes(t.Context(), append(probes, routed), probePassword)
		return err
	})
	if err != nil || !slices.Equal(sent, []uint32{1}) {
		t.Errorf("sent %v: %v", sent, err)
	}
}
