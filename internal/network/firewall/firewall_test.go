// SPDX-License-Identifier: Apache-2.0

package firewall_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/network/firewall"
)

func TestMergeContainsExactlyTheAddresses(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		share := random.Float64()
		var all, chosen []netip.Addr
		for a := netip.MustParseAddr("10.0.0.200"); len(all) < 120; a = a.Next() {
			if all = append(all, a); random.Float64() < share {
				chosen = append(chosen, a)
			}
		}
		merged := firewall.Merge(chosen)
		for _, a := range all {
			if slices.ContainsFunc(merged, func(p netip.Prefix) bool { return p.Contains(a) }) != slices.Contains(chosen, a) {
				t.Fatalf("%s: %v became %v", a, chosen, merged)
			}
		}
	}
}

func TestMergeOfAThousandHosts(t *testing.T) {
	var hosts []netip.Addr
	for a := netip.MustParseAddr("10.0.0.8"); len(hosts) < 1000; a = a.Next() {
		hosts = append(hosts, a)
	}
	const want = "[10.0.0.8/29 10.0.0.16/28 10.0.0.32/27 10.0.0.64/26 10.0.0.128/25 10.0.1.0/24 10.0.2.0/24 10.0.3.0/25 10.0.3.128/26 10.0.3.192/27 10.0.3.224/28]"
	if got := fmt.Sprint(firewall.Merge(hosts)); got != want {
		t.Errorf("got %s", got)
	}
}

func TestUFW(t *testing.T) {
	pods := netip.MustParsePrefix("fd00:244::/48")
	rules := firewall.Rules{
		Input: []firewall.Accept{
			{Network: "udp", Ports: "30000-32767", For: "NodePorts"},
			{From: []netip.Prefix{netip.MustParsePrefix("10.0.0.2/32")}, Network: "tcp", Ports: "2380", For: "etcd's peers"},
		},
		Forward: []firewall.Accept{{To: pods, For: "to pods"}},
	}.UFW([]netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("fd00::1")})
	var got []string
	for _, r := range rules {
		got = append(got, strings.Join(r.Add(), " "))
	}
	if want := []string{
		"ufw allow proto udp from 0.0.0.0/0 to 0.0.0.0/0 port 30000:32767 comment muster: NodePorts",
		"ufw allow proto udp from ::/0 to ::/0 port 30000:32767 comment muster: NodePorts",
		"ufw allow proto tcp from 10.0.0.2 to 0.0.0.0/0 port 2380 comment muster: etcds peers",
		"ufw route allow from ::/0 to fd00:244::/48 comment muster: to pods",
	}; !slices.Equal(got, want) {
		t.Errorf("got\n%s", strings.Join(got, "\n"))
	}
	parsed := firewall.ParseUFW(`### RULES ###
### tuple ### allow tcp 22 0.0.0.0/0 any 0.0.0.0/0 OpenSSH - in
### tuple ### allow tcp 2380 0.0.0.0/0 any 10.0.0.2 in_eth1
### tuple ### deny tcp 2380 0.0.0.0/0 any 10.0.0.2 in
-A ufw-user-input -p tcp --dport 2380 -s 10.0.0.2 -j DROP
### tuple ### route:allow any any fd00:244::/48 any ::/0 in comment=6d75737465723a20746f20706f6473
`)
	if len(parsed) != 2 || parsed[0].UFWMatch != rules[2].UFWMatch || parsed[0].Ours() || parsed[1] != rules[3] || !parsed[1].Ours() {
		t.Errorf("parsed %+v", parsed)
	}
}

func TestZoneHasThePodsInHalves(t *testing.T) {
	pods := []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00:244::/47")}
	toPods := firewall.Accept{To: pods[0]}
	zone := firewall.Rules{Forward: []firewall.Accept{{From: pods[:1]}, toPods, {From: pods[1:]}}}.Zone()
	want := `  <source address="10.244.0.0/17"/>
  <source address="10.244.128.0/17"/>
  <source address="fd00:244::/48"/>
  <source address="fd00:244:1::/48"/>
</zone>
`
	if !strings.HasSuffix(zone, "</description>\n"+want) {
		t.Errorf("zone:\n%s", zone)
	}
	if zone := (firewall.Rules{Forward: []firewall.Accept{toPods}}).Zone(); zone != "" {
		t.Errorf("without sources:\n%s", zone)
	}
}
