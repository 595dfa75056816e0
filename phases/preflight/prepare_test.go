// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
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
		{"prepare: true", "arch", nil, "[programs error]", `^\[link .* turn swap off\]$`},
		{"prepare: true\nkubelet: {failSwapOn: false}", "debian", []string{"kubelet.service"}, "[programs warning time-service warning]", `^\[packages iptables\]$`},
	} {
		c := phasestest.Cluster(t, append(phasestest.OneAndTwo(), test.keys)...)
		c.Facts = map[string]facts.Facts{"w-1": {
			SwapMiB: 1, Missing: []string{"iptables"}, Installed: test.installed, System: facts.System{Like: []string{test.system}, NoTimeService: true},
		}}
		var found []string
		for _, f := range Check(c.Inventory, c.Facts, nil) {
			if slices.Contains([]string{"programs", "swap", "time-service"}, f.Check) {
				found = append(found, f.Check, string(f.Severity))
				if Preparable(f) == c.Settings.Prepare {
					t.Errorf("%q on %s: %s is preparable: %t", test.keys, test.system, f.Check, Preparable(f))
				}
			}
		}
		steps, err := preparation(c, c.Hosts[1])
		if err != nil || fmt.Sprint(found) != test.findings || !regexp.MustCompile(test.steps).MatchString(fmt.Sprint(steps)) {
			t.Errorf("%q on %s: %v, %v, %v", test.keys, test.system, found, steps, err)
		}
	}
}

// A minimal install of Red Hat 10 has neither the modules nor the types for containers.
func TestPreparationOfKernelAndPolicy(t *testing.T) {
	const modules = "kernel-modules-extra-6.12.0-55.el10.x86_64"
	for _, test := range []struct {
		keys, packages    string
		refused, confined bool
	}{
		{"", "", true, false},
		{"packages: [container-selinux]", "container-selinux", true, true},
		{"prepare: true", modules + " container-selinux", false, true},
	} {
		c := phasestest.Cluster(t, append(phasestest.OneAndTwo(), test.keys)...)
		s := subject{inventory: c.Inventory, host: c.Hosts[1], facts: facts.Facts{
			Kernel: "6.12.0-55.el10.x86_64", Features: map[string]bool{"overlay": true, "seccomp": true, "conntrack": true},
			System: facts.System{Like: []string{"rhel"}, SELinux: true, NoModules: []string{"br_netfilter", "ip_vs", "veth"}},
		}}
		found := slices.DeleteFunc(Check(c.Inventory, map[string]facts.Facts{"w-1": s.facts}, nil), func(f Finding) bool {
			return !slices.Contains([]string{"kernel-features", "kernel-modules", "ipvs"}, f.Check)
		})
		if (len(found) == 3) != test.refused || slices.ContainsFunc(found, func(f Finding) bool { return !Preparable(f) }) {
			t.Errorf("%q: %v", test.keys, found)
		}
		if got, confined := strings.Join(s.packages(), " "), Confines(c.Inventory, s.host, s.facts); got != test.packages || confined != test.confined {
			t.Errorf("%q: packages %q, confined %t", test.keys, got, confined)
		}
	}
}
