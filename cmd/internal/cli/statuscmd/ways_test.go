// SPDX-License-Identifier: Apache-2.0

package statuscmd

import (
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/inventory"
)

func TestFirewallNote(t *testing.T) {
	inv, err := inventory.Parse(strings.NewReader(`apiVersion: muster/v1
cluster: demo
kubernetes: 1.37.3
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}
- {name: w-1, address: 192.0.2.2, roles: [worker]}
- {name: w-2, address: 192.0.2.3, roles: [worker]}
`))
	if err != nil {
		t.Fatal(err)
	}
	ufw := facts.Facts{System: facts.System{Firewalls: []string{"ufw"}}}
	have := cluster.State{
		Facts:   map[string]facts.Facts{"cp-1": ufw, "w-1": {}, "w-2": ufw},
		Blocked: []facts.Way{{From: "w-1", To: "cp-1"}, {From: "cp-1", To: "w-1"}},
	}
	if got := firewallNote(inv, have); !strings.HasPrefix(got, "ufw or firewalld is active on cp-1: ") {
		t.Errorf("got %q, want a note on cp-1 alone", got)
	}
	inv.Network.OpenFirewall = new(bool)
	if got := firewallNote(inv, have); got != "" {
		t.Errorf("with openFirewall: false, got %q", got)
	}
}
