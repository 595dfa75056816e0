// SPDX-License-Identifier: Apache-2.0

package reconciler_test

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/daemon/reconciler"
	"github.com/muster-project/muster/templates"
)

func TestConflist(t *testing.T) {
	prefix := netip.MustParsePrefix
	cases := []struct {
		name, env string
		want      templates.CNIConflist
		err       string
	}{
		{"IPv4", "FLANNEL_NETWORK=10.244.0.0/16\nFLANNEL_SUBNET=10.244.1.1/24\nFLANNEL_MTU=1450\nFLANNEL_IPMASQ=true\n",
			templates.CNIConflist{Subnets: []netip.Prefix{prefix("10.244.1.0/24")}, MTU: 1450}, ""},
		{"both families", "FLANNEL_SUBNET=10.244.1.1/24\nFLANNEL_IPV6_SUBNET=fd00:0:0:1::1/64\nFLANNEL_MTU=1400",
			templates.CNIConflist{Subnets: []netip.Prefix{prefix("10.244.1.0/24"), prefix("fd00:0:0:1::/64")}, MTU: 1400}, ""},
		{"no MTU", "FLANNEL_SUBNET=10.244.1.1/24\n", templates.CNIConflist{Subnets: []netip.Prefix{prefix("10.244.1.0/24")}}, ""},
		{"empty", "", templates.CNIConflist{}, "no FLANNEL_SUBNET in it"},
		{"half written", "FLANNEL_NETWORK=10.244.0.0/16\nFLANNEL_SUB", templates.CNIConflist{}, "no FLANNEL_SUBNET in it"},
		{"no prefix", "FLANNEL_SUBNET=10.244.1.1\n", templates.CNIConflist{}, "FLANNEL_SUBNET: "},
		{"MTU in words", "FLANNEL_SUBNET=10.244.1.1/24\nFLANNEL_MTU=big\n", templates.CNIConflist{}, "FLANNEL_MTU: "},
	}
	for _, c := range cases {
		got, err := reconciler.Conflist(c.env)
		switch {
		case c.err != "" && (err == nil || !strings.Contains(err.Error(), c.err)):
			t.Errorf("%s: got %v, want %q", c.name, err, c.err)
		case c.err == "" && (err != nil || !reflect.DeepEqual(got, c.want)):
			t.Errorf("%s: got %+v, %v", c.name, got, err)
		}
	}
}

func FuzzConflist(f *testing.F) {
	f.Add("FLANNEL_SUBNET=10.244.1.1/24\nFLANNEL_MTU=1450\n")
	f.Add("FLANNEL_IPV6_SUBNET=fd00::1/64\n=\n")
	f.Fuzz(func(t *testing.T, env string) {
		conf, err := reconciler.Conflist(env)
		if err == nil && len(conf.Subnets) == 0 {
			t.Errorf("%q gives a configuration without a subnet", env)
		}
		for _, s := range conf.Subnets {
			if s != s.Masked() {
				t.Errorf("%q gives the address %s for a subnet", env, s)
			}
		}
	})
}
