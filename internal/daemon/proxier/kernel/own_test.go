// SPDX-License-Identifier: Apache-2.0

//go:build kernel

package kernel

import (
	"net/netip"
	"os"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// ownWay is an endpoint of what the node itself asks for.
type ownWay struct {
	proxier.Endpoint
	name string
	seen netip.Addr // what it takes the node for, other than by the ClusterIP; zero is any address of the node
}

// asksItself has the node ask a Service on all its addresses, under both
// external policies.
func (c *cluster) asksItself(cluster, port, external string, ways ...ownWay) {
	c.Helper()
	for _, local := range []bool{false, true} {
		for _, to := range ways {
			c.service(func(s *proxier.Service) {
				s.ClusterIPs = []netip.Addr{netip.MustParseAddrPort(cluster).Addr()}
				s.BalancerIPs = []netip.Addr{netip.MustParseAddrPort(external).Addr()}
				s.ExternalLocal = local
			}, to.Endpoint)
			var seen []netip.Addr
			if to.seen.IsValid() {
				seen = append(seen, to.seen)
			}
			before := c.Failed()
			for _, network := range []string{"tcp", "udp"} {
				c.wants(c.node, network, cluster, to.name)
				c.wants(c.node, network, port, to.name, seen...)
				c.wants(c.node, network, external, to.name, seen...)
			}
			c.stream(c.node, external, func() { c.endpoints() })
			if c.Failed() && !before {
				c.Errorf("that was for endpoint %s, external policy Local %t", to.Addr, local)
			}
		}
	}
}

// What the node itself asks reaches every kind of endpoint by every kind of
// address. The way to an external address has nothing to do with that to the
// endpoint, which need not know the way to the source that was chosen for it.
func TestTheNodeItself(t *testing.T) {
	c := newCluster(t)
	c.defaultRoute()
	neighbour, toNeighbour := netip.MustParseAddr("192.0.2.77"), netip.MustParseAddr("192.0.2.70")
	other := newHost(t, "other") // another node of the LAN
	other.connect(t, toNeighbour, neighbour)
	other.forgetEverything(t, toNeighbour)
	other.serve(t, 8080)
	c.node.serveAt(t, netip.AddrPortFrom(nodeIP, 8080).String())
	c.asksItself(byClusterIP, byNodePort, byExternal,
		ownWay{podA, "a", podSide},
		ownWay{podRemote, "remote", nodeTo},
		ownWay{pod(nodeIP.String(), "node"), "node", netip.Addr{}},
	)
	// It knows one address of this node, as pods know the node's address.
	for _, local := range []bool{false, true} {
		c.service(func(s *proxier.Service) { balanced(s); s.ExternalLocal = local }, pod(neighbour.String(), "elsewhere"))
		for _, network := range []string{"tcp", "udp"} {
			c.wants(c.node, network, byNodePort, "other", toNeighbour)
			c.wants(c.node, network, byExternal, "other", toNeighbour)
		}
	}
}

// A load balancer may give its address to a node, which then speaks from it;
// answers would go to whichever node has it by then.
func TestNodeWithBalancerAddress(t *testing.T) {
	c := newCluster(t)
	lo := link(t, "lo")
	virtual := whole(netip.MustParseAddr(external))
	must(t, netlink.AddrReplace(lo, virtual))
	t.Cleanup(func() { netlink.AddrDel(lo, virtual) })
	for _, local := range []bool{false, true} {
		c.service(func(s *proxier.Service) { balanced(s); s.ExternalLocal = local }, podRemote)
		for _, network := range []string{"tcp", "udp"} {
			c.wants(c.node, network, byExternal, "remote", nodeTo)
		}
	}
}

func TestTheNodeItselfIPv6(t *testing.T) {
	c := newCluster(t)
	must(t, os.WriteFile("/proc/sys/net/ipv6/conf/all/forwarding", []byte("1"), 0o644))
	addr := netip.MustParseAddr
	side, toRemote := addr("fd00:244::1"), addr("2001:db8:5::1")
	c.a.connectAgain(t, side, addr("fd00:244::2"))
	c.remote.connectAgain(t, toRemote, addr("2001:db8:5::77"))
	c.outside.connectAgain(t, addr("2001:db8:9::1"), addr("2001:db8:9::9"))
	c.defaultRouteBy(addr("2001:db8:9::9"))
	c.node.serveAt(t, netip.AddrPortFrom(nodeIP6, 8080).String())
	c.asksItself("[fd00:96::7]:80", "[2001:db8::1]:30080", "[2001:db8:77::7]:80",
		ownWay{pod("fd00:244::2", "node"), "a", side},
		ownWay{pod("2001:db8:5::77", "elsewhere"), "remote", toRemote},
		ownWay{pod(nodeIP6.String(), "node"), "node", netip.Addr{}},
	)
}
