// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/inventory"
)

// clones returns workers that fail each check which compares a host with all others. They have one machine-id,
// a proxy, and host-gw with two subnets, of which the last host has no route to its own.
func clones(n int) (inventory.Inventory, map[string]facts.Facts) {
	inv := cluster()
	inv.Network.Backend = inventory.HostGateway
	all := map[string]facts.Facts{}
	for i := range n {
		h := host(fmt.Sprint("w", i), worker)
		h.Address = netip.AddrFrom4([4]byte{192, 168, byte(i % 2), byte(1 + i/2)})
		f := fit()
		f.Machine = "same"
		f.Boot = h.Name
		f.Addresses = []string{h.Address.String()}
		f.Links = map[string]string{h.Address.String(): "eth0"}
		f.Proxies = []facts.Proxy{{Source: "/etc/environment", Variables: []string{"HTTPS_PROXY"}, Except: fmt.Sprintf("192.168.%d.0/24", i%2)}}
		if i < n-1 {
			f.Routes = []facts.Route{{To: netip.PrefixFrom(h.Address, 24).Masked(), Device: "eth0"}}
		}
		inv.Hosts = append(inv.Hosts, h)
		all[h.Name] = f
	}
	return inv, all
}

func TestFindingsAboutAllOtherHosts(t *testing.T) {
	inv, all := clones(14)
	findings := Check(inv, all, nil)
	list := func(item func(inventory.Host) string, hosts ...int) string {
		var items []string
		for _, i := range hosts {
			items = append(items, item(inv.Hosts[i]))
		}
		return some(items)
	}
	twin := func(h inventory.Host) string { return "the same machine-id as " + h.Name }
	far := func(h inventory.Host) string {
		return fmt.Sprintf("%s (%s) is in no subnet of eth0", h.Name, h.Address)
	}
	address := func(h inventory.Host) string { return h.Address.String() }
	const lacks = "HTTPS_PROXY in /etc/environment, where NO_PROXY lacks "
	for _, want := range []Finding{
		{Host: "w2", Check: "same-machine", Measured: list(twin, 0, 1, 3, 4, 5) + "; and 8 more"},
		{Host: "w13", Check: "same-machine", Measured: list(twin, 0, 1, 2, 3, 4) + "; and 8 more"},
		{Host: "w2", Check: "pod-network", Measured: list(far, 1, 3, 5, 7, 9) + "; and 2 more"},
		{Host: "w3", Check: "pod-network", Measured: list(far, 0, 2, 4, 6, 8) + "; and 2 more"},
		{Host: "w13", Check: "pod-network", Measured: list(far, 0, 1, 2, 3, 4) + "; and 8 more"},
		{Host: "w2", Check: "login-proxies", Measured: lacks + list(address, 1, 3, 5, 7, 9) + "; and 3 more"},
		{Host: "w3", Check: "login-proxies", Measured: lacks + list(address, 0, 2, 4, 6, 8) + "; and 3 more"},
	} {
		i := slices.IndexFunc(findings, func(f Finding) bool { return f.Host == want.Host && f.Check == want.Check })
		if i < 0 {
			t.Errorf("%s passes %s", want.Host, want.Check)
		} else if findings[i].Measured != want.Measured {
			t.Errorf("%s, %s: got %q, want %q", want.Host, want.Check, findings[i].Measured, want.Measured)
		}
	}
}

// Allocations stand for the work here, as they do not depend on the computer's load.
func TestCheckGrowsWithTheNumberOfHosts(t *testing.T) {
	perHost := func(n int) float64 {
		inv, all := clones(n)
		return testing.AllocsPerRun(1, func() { Check(inv, all, nil) }) / float64(n)
	}
	if few, many := perHost(30), perHost(300); many > 1.1*few {
		t.Errorf("%.0f allocations for each of 300 hosts, and %.0f for each of 30", many, few)
	}
}
