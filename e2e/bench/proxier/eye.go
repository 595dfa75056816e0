// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"runtime"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/e2e/program"
)

// eye sees in the kernel what a contender has done; what the contender says of
// itself does not count. Both questions are asked over and over, so they cost
// little as long as the answer is no, and the second costs the same at any
// number of Services.
type eye interface {
	// complete tells whether everything of the cluster is there.
	complete(c cluster) (bool, error)
	// serves tells whether a Service sends connections to an endpoint.
	serves(service int, endpoint netip.Addr) (bool, error)
	close() error
}

// openEye opens the eye for a contender.
func openEye(who contender) (eye, error) {
	f, err := openFilter()
	if err != nil {
		return nil, fmt.Errorf("open nftables: %w", err)
	}
	raw, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open netfilter: %w", err), f.CloseLasting())
	}
	base := filterEye{filter: f, netlink: raw}
	if who == kubeNFT {
		return &nftEye{filterEye: base}, nil
	}
	v, err := openIPVS()
	if err != nil {
		return nil, errors.Join(err, base.close())
	}
	return &ipvsEye{who: who, ipvs: v, filterEye: base}, nil
}

// filterEye is the packet filter's part, which every contender has.
type filterEye struct {
	filter
	netlink *netlink.Conn
}

func (e filterEye) close() error { return errors.Join(e.CloseLasting(), e.netlink.Close()) }

// musterFilter looks for a set of muster's table that has every frontend.
func (e filterEye) musterFilter(c cluster) (bool, error) {
	const table = "muster"
	all, err := e.ListTablesOfFamily(nftables.TableFamilyINet)
	if err != nil {
		return false, err
	}
	if !slices.ContainsFunc(all, func(t *nftables.Table) bool { return t.Name == table }) {
		return false, nil
	}
	list, err := e.elements(nftables.TableFamilyINet, table, "frontends-v4")
	return len(list) >= c.frontends(), err
}

// kubeFilter looks for a rule that kube-proxy's ipvs mode writes after its
// virtual servers and ipsets. It creates the chain before them.
func kubeFilter() (bool, error) {
	rules, err := program.Output(exec.Command("iptables", "-t", "nat", "-S", "KUBE-POSTROUTING"))
	return bytes.Contains(rules, []byte("MASQUERADE")), err
}

// ipvsEye looks at the virtual servers and the packet filter of muster, or of
// kube-proxy's ipvs mode.
type ipvsEye struct {
	who contender
	*ipvs
	filterEye
}

func (e *ipvsEye) close() error { return errors.Join(e.ipvs.close(), e.filterEye.close()) }

func (e *ipvsEye) complete(c cluster) (bool, error) {
	count, err := e.servers()
	if err != nil || count < c.frontends() {
		return false, err
	}
	if e.who == kubeIPVS {
		return kubeFilter()
	}
	return e.musterFilter(c) // which muster fills last
}

func (e *ipvsEye) serves(service int, endpoint netip.Addr) (bool, error) {
	list, err := e.endpoints(netip.AddrPortFrom(vip(service), servicePort))
	return slices.Contains(list, netip.AddrPortFrom(endpoint, endpointPort)), err
}

// nftEye looks at kube-proxy's nftables mode: a map leads from a ClusterIP to
// the chain of its Service, whose rule has a map to its endpoints.
type nftEye struct {
	filterEye
	seen   uint32            // generation at the last look
	chains map[string]string // by serviceKey
}

const kubeTable = "kube-proxy"

func (e *nftEye) complete(c cluster) (bool, error) {
	now, err := generation(e.netlink)
	if err != nil || now == e.seen {
		return false, err
	}
	e.seen = now
	list, err := e.elements(nftables.TableFamilyIPv4, kubeTable, "service-ips")
	if err != nil || len(list) < c.services {
		return false, err
	}
	e.chains = map[string]string{}
	for _, element := range list {
		e.chains[string(element.Key)] = target(element)
	}
	last := c.services - 1
	return e.serves(last, podAddr(last, perService-1, 0))
}

func (e *nftEye) serves(service int, endpoint netip.Addr) (bool, error) {
	at := netip.AddrPortFrom(vip(service), servicePort)
	chain, ok := e.chains[serviceKey(at)]
	if !ok {
		return false, fmt.Errorf("no chain for %s is known", at)
	}
	rules, err := e.filter.rules(nftables.TableFamilyIPv4, kubeTable, chain)
	if err != nil {
		return false, err
	}
	want := endpointValue(netip.AddrPortFrom(endpoint, endpointPort))
	for _, r := range rules {
		values, err := e.mapped(r)
		if err != nil || slices.Contains(values, want) {
			return err == nil, err
		}
	}
	return false, nil
}

const (
	// tick is that of the machine's timers: no sleep is shorter.
	tick      = 10 * time.Millisecond
	longPause = 100 * time.Millisecond
)

// await looks until ok is true and returns how long that took, or the error of ctx. Every look takes
// time from the contender on the one core. During the first tick await only yields the core
// between them; then it sleeps for a hundredth of what has passed.
func await(ctx context.Context, since time.Time, ok func() (bool, error)) (time.Duration, error) {
	for looked := time.Duration(0); ; {
		if passed := time.Since(since); passed < tick {
			runtime.Gosched() // for the API server
			_, _, _ = unix.RawSyscall(unix.SYS_SCHED_YIELD, 0, 0, 0)
		} else if err := pause(ctx, max(min(longPause, passed/100), 4*looked)); err != nil {
			return passed, err
		}
		begin := time.Now()
		if there, err := ok(); there || err != nil {
			return time.Since(since), err
		}
		looked = time.Since(begin)
	}
}
