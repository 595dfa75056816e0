// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/network/ports"
	"github.com/muster-project/muster/inventory"
)

func TestRemediesHaveTheCommandOfTheSystem(t *testing.T) {
	for like, want := range map[string][2]string{
		"ubuntu debian":     {"run: apt-get install linux-modules-extra-$(uname -r); ", "run: apt-get install nftables passwd"},
		"debian":            {"install a kernel", "run: apt-get install nftables passwd"},
		"rocky rhel fedora": {"run: dnf install kernel-modules-extra-$(uname -r); ", "run: dnf install nftables shadow-utils"},
		"unknown":           {"install a kernel", "install the packages nftables"},
	} {
		f := fit()
		f.System.Like, f.System.NoModules, f.Missing = strings.Fields(like), []string{"vxlan"}, []string{"nft", "useradd", "userdel"}
		inv := cluster(host("h", worker))
		inv.Network.Backend = inventory.VXLAN
		found := Check(inv, map[string]facts.Facts{"h": f}, nil)
		if len(found) != 2 || !strings.HasPrefix(found[0].Remedy, want[0]) || !strings.HasPrefix(found[1].Remedy, want[1]) {
			t.Errorf("%s: %+v", like, found)
		}
	}
}

func TestWhoseFirewallIsManaged(t *testing.T) {
	on, off := true, false
	ufw := facts.System{Firewalls: []string{"ufw"}}
	managed := facts.System{Firewalls: []string{"ufw"}, Managed: true}
	for name, c := range map[string]struct {
		key  *bool
		host facts.Facts
		want bool
	}{
		"new host":             {nil, facts.Facts{System: ufw}, true},
		"no firewall":          {&on, facts.Facts{}, false},
		"switched off":         {&off, facts.Facts{System: ufw}, false},
		"switched off later":   {&off, facts.Facts{Cluster: "demo", System: managed}, false},
		"managed before":       {nil, facts.Facts{Cluster: "demo", System: managed}, true},
		"running cluster":      {nil, facts.Facts{Cluster: "demo", System: ufw}, false},
		"cluster of kubeadm":   {nil, facts.Facts{Kubeadm: &facts.Kubeadm{}, System: ufw}, false},
		"asked for afterwards": {&on, facts.Facts{Cluster: "demo", System: ufw}, true},
	} {
		inv := cluster()
		inv.Network.OpenFirewall = c.key
		if got := managesFirewall(inv, c.host); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

// A port that muster is going to open is no fault. One that stays closed with its rules in place is.
func TestPortsBehindAManagedFirewall(t *testing.T) {
	h := host("h", worker)
	f := fit()
	f.System.Firewalls = []string{"firewalld"}
	f.Blocked = []facts.Way{{From: "cp", To: "h", Port: 10250, Network: "tcp"}}
	if found := Check(cluster(h), map[string]facts.Facts{"h": f}, nil); len(found) != 0 {
		t.Errorf("before the install: %+v", found)
	}
	f.Cluster, f.System.Managed, f.System.Opened = "demo", true, ports.OfHosts(cluster(h)).Added(h).Sum()
	if found := Check(cluster(h), map[string]facts.Facts{"h": f}, nil); len(found) != 1 || found[0].Check != "ports-between-hosts" {
		t.Errorf("with the rules: %+v", found)
	}
}
