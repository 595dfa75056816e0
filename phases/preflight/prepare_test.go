// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/testutil/phasestest"
)

func TestPreparation(t *testing.T) {
	for _, test := range []struct {
		keys, system string
		installed    []string
		findings     string
		steps        string
	}{
		{"", "debian", nil, "[programs error swap error]", `^\[\]$`},
		{"packages: [nfs-utils]", "rhel", nil, "[programs error swap error]", `^\[packages nfs-utils\]$`},
		{"prepare: true", "rhel", nil, "[]", `^\[packages iptables-nft packages chrony .* turn swap off\]$`},
		{"prepare: true", "arch", nil, "[programs error]", `^\[remove .* turn swap off\]$`},
		{"prepare: true\nkubelet: {failSwapOn: false}", "debian", []string{"kubelet.service"}, "[programs warning time-service warning]", `^\[packages iptables\]$`},
	} {
		c := phasestest.Cluster(t, append(phasestest.OneAndTwo(), test.keys)...)
		c.Facts = map[string]facts.Facts{"w-1": {
			SwapMiB: 1, Missing: []string{"iptables"}, Installed: test.installed, System: facts.System{Like: []string{test.system}, NoTimeService: true},
		}}
		var found []string
		for _, f := range Check(c.Inventory, c.Facts, nil) {
			if Preparable(f) || f.Check == "time-service" {
				found = append(found, f.Check, string(f.Severity))
			}
		}
		steps, err := preparation(c, c.Hosts[1])
		if err != nil || fmt.Sprint(found) != test.findings || !regexp.MustCompile(test.steps).MatchString(fmt.Sprint(steps)) {
			t.Errorf("%q on %s: %v, %v, %v", test.keys, test.system, found, steps, err)
		}
	}
}
