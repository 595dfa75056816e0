// SPDX-License-Identifier: Apache-2.0

//go:build kernel

package kernel

import (
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// healing bounds the wait for what should take tenths of a second: machines
// that emulate a processor are slow, and so are those that share one with many.
const healing = 5 * time.Minute

// harm is what another program does to the kernel.
type harm struct {
	name string
	do   func() error
}

func sh(command string) func() error {
	return func() error {
		argv := strings.Fields(command)
		if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", command, err, out)
		}
		return nil
	}
}

func harms(chains []chain) []harm {
	list := []harm{
		{"nft flush ruleset", sh("nft flush ruleset")},
		{"ipvsadm -C", sh("ipvsadm -C")},
		{"one virtual server deleted", sh("ipvsadm -D -t 10.96.0.7:80")},
		{"the service route deleted", func() error { return netlink.RouteDel(localRoute(clusterIP, nodeIP)) }},
		{"the rule of captured packets deleted", func() error { return netlink.RuleDel(captureRule(netlink.FAMILY_V4)) }},
		{"the same of IPv6", func() error { return netlink.RuleDel(captureRule(netlink.FAMILY_V6)) }},
		{"the route of captured packets deleted", func() error { return netlink.RouteDel(captureRoute(netip.MustParseAddr(external))) }},
		{"every element deleted", sh("nft " + strings.Join(flushes(), ";"))},
	}
	for _, ch := range chains {
		list = append(list, harm{"rules of " + ch.name + " deleted", sh("nft flush chain inet " + TableName + " " + ch.name)})
	}
	return append(list, harm{"everything at once", func() error {
		for _, h := range list[:4] {
			if err := h.do(); err != nil && h.name != "one virtual server deleted" {
				return err
			}
		}
		return nil
	}})
}

// flushes are nft's words to empty each of our sets and maps.
func flushes() []string {
	var all []string
	for _, s := range proxier.Sets() {
		kind := "set"
		if s == proxier.SetSplit {
			kind = "map"
		}
		for _, v4 := range []bool{true, false} {
			all = append(all, fmt.Sprintf("flush %s inet %s %s", kind, TableName, setName(s, v4)))
		}
	}
	return all
}

// rough is a cluster whose proxier is allowed to meet errors, and says how
// often it looked at everything.
type rough struct {
	*cluster
	reader *Kernel // for the test itself
	full   atomic.Int64
}

func newRough(t *testing.T) *rough {
	t.Helper()
	c := &rough{cluster: newCluster(t)}
	c.endpoints() // the first pass is done
	c.cluster.stop()
	var kernels [2]*Kernel
	for i := range kernels {
		var err error
		kernels[i], err = Open(Options{StateDir: t.TempDir()})
		must(t, err)
		t.Cleanup(func() { kernels[i].Close() })
	}
	c.reader = kernels[0]
	c.start(kernels[1])
	return c
}

// start runs a proxier with a watcher, as the program does.
func (c *rough) start(k proxier.Kernel) {
	p := newProxier(k, nil)
	c.inbox = p.Inbox
	p.Report = func(r proxier.Report) {
		if r.Full {
			c.full.Add(1)
		}
		if r.Err != nil {
			c.Logf("pass: %v", r.Err)
			return
		}
		c.slices.Add(int64(r.Slices))
	}
	c.cluster.stop = runWatched(c.T, p)
}

// TestDriftHeals does harm and waits until the kernel is as it was, rules
// included.
func TestDriftHeals(t *testing.T) {
	c := newRough(t)
	c.service(balanced, podA, podB)
	before := c.settled()
	state, err := c.reader.Read(t.Context())
	must(t, err)
	for _, h := range harms(usedBy(state.Elements).needed(newRules(Options{}).chains())) {
		must(t, h.do())
		c.heals(h.name, before)
		c.answersFromAll(h.name, "a", "b")
	}
}

// settled is everything as soon as it holds still. What follows is compared
// with it, so it must hold nothing of a change that is under way.
func (c *rough) settled() string {
	c.Helper()
	last, passes := "", int64(0)
	eventually(c.T, "the kernel holds still", healing, func() bool {
		before, full := last, passes
		time.Sleep(100 * time.Millisecond)
		last, passes = c.everything(), c.full.Load()
		return last == before && passes == full
	})
	return last
}

// heals waits until everything is as it was.
func (c *rough) heals(what, before string) {
	c.Helper()
	begin, now := time.Now(), ""
	for now = c.everything(); now != before; now = c.everything() {
		if time.Since(begin) > healing {
			c.Fatalf("%s: not healed within %s:\n%s", what, healing, differences(now, before))
		}
		time.Sleep(10 * time.Millisecond)
	}
	c.Logf("%s: healed after %s", what, time.Since(begin).Round(time.Millisecond))
}

// answersFromAll asks until every endpoint has answered. Which one is next is
// no promise: a client's kernel may choose a port once more, and IPVS remembers
// where packets from there went.
func (c *rough) answersFromAll(what string, names ...string) {
	c.Helper()
	seen := map[string]bool{}
	for range 50 {
		got, err := c.client.ask("udp", byClusterIP)
		if err != nil {
			c.Errorf("%s: %v", what, err)
			return
		}
		if seen[got.by] = true; len(seen) == len(names) {
			return
		}
	}
	c.Errorf("%s: only %v answered, want %v", what, seen, names)
}

// everything is the state of the kernel, and what states do not tell: the
// table as nft prints it, and how captured packets are led.
func (c *rough) everything() string {
	state, err := c.reader.Read(c.Context())
	if err != nil {
		return err.Error()
	}
	var text strings.Builder
	fmt.Fprintln(&text, state)
	for _, command := range []string{"nft -s list table inet " + TableName, "ip -4 rule", "ip -6 rule",
		fmt.Sprint("ip -4 route show table ", captureTable), fmt.Sprint("ip -6 route show table ", captureTable)} {
		argv := strings.Fields(command)
		out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
		fmt.Fprintln(&text, command, err, sortChains(withoutElements(string(out))))
	}
	return text.String()
}

// sortChains orders the chains of a table by name. nft prints them in the order in which they were first needed.
func sortChains(table string) string {
	parts := strings.Split(strings.TrimSuffix(table, "\n}\n"), "\n\n")
	slices.Sort(parts)
	return strings.Join(parts, "\n\n")
}

// withoutElements drops what nft prints in no certain order.
func withoutElements(table string) string {
	var out []string
	in := false
	for line := range strings.Lines(table) {
		in = in || strings.Contains(line, "elements = {")
		if !in {
			out = append(out, line)
		}
		in = in && !strings.Contains(line, "}")
	}
	return strings.Join(out, "")
}

// TestNodeAddress takes the node's address away, and with it the kernel
// removes the routes that prefer it.
func TestNodeAddress(t *testing.T) {
	c := newRough(t)
	c.service(nil, podA)
	lo := link(t, "lo")
	before := c.settled()
	other := netip.MustParseAddr("192.0.2.99")
	t.Cleanup(func() { netlink.AddrDel(lo, whole(other)) })

	for _, a := range []netip.Addr{nodeIP, nodeIP6} {
		must(t, netlink.AddrDel(lo, whole(a)))
		must(t, netlink.AddrReplace(lo, whole(a)))
		c.heals(a.String()+" again", before)
	}
	c.wants(c.node, "tcp", byClusterIP, "a", nodeIP)

	must(t, netlink.AddrDel(lo, whole(nodeIP)))
	must(t, netlink.AddrReplace(lo, whole(other)))
	c.inbox.Node(proxier.Node{Addrs: []netip.Addr{other, nodeIP6}})
	took := eventually(t, "another address", healing, func() bool {
		got, err := c.node.ask("tcp", byClusterIP)
		return err == nil && got.from == other
	})
	t.Logf("another address: healed after %s", took.Round(time.Millisecond))
	c.wants(c.outside, "tcp", "192.0.2.99:30080", "a")
	must(t, netlink.AddrReplace(lo, whole(nodeIP)))
	c.inbox.Node(proxier.Node{Addrs: []netip.Addr{nodeIP, nodeIP6}})
	c.heals("the first address again", before)
}
