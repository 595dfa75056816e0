// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/inventory"
)

// findings returns what was measured on a host of a cluster with some network, by check.
func findings(n inventory.Network, f facts.Facts, hosts ...inventory.Host) map[string]string {
	inv := cluster(hosts...)
	n.Pods, n.Services = inv.Network.Pods, inv.Network.Services
	inv.Network = n
	found := map[string]string{}
	for _, one := range Check(inv, map[string]facts.Facts{hosts[0].Name: f}, nil) {
		found[one.Check] = one.Measured
	}
	return found
}

func TestKubeProxy(t *testing.T) {
	for _, test := range []struct {
		mode, kernel string
		missing      []string
		want         string
	}{
		{inventory.NFTables, "5.13.0", []string{"ipset"}, ""},
		{inventory.NFTables, "6.1.0-42-amd64", nil, ""},
		{inventory.NFTables, "5.10.0-38-amd64", nil, "Linux 5.10.0-38-amd64"},
		{inventory.NFTables, "4.18.0-553.el8_10.x86_64", nil, "Linux 4.18.0-553.el8_10.x86_64"},
		{inventory.IPTables, "5.10.0", []string{"ipset"}, ""},
		{inventory.IPVS, "6.1.0", []string{"ipset"}, "missing ipset"},
		{inventory.IPVS, "6.1.0", nil, ""},
	} {
		f := fit()
		f.Kernel, f.Missing = test.kernel, test.missing
		found := findings(inventory.Network{Proxy: inventory.KubeProxy, KubeProxyMode: test.mode}, f, host("h", worker))
		if found["kube-proxy"] != test.want || len(found) > 1 || test.want == "" && len(found) > 0 {
			t.Errorf("%s on Linux %s: %q", test.mode, test.kernel, found)
		}
	}
}

// Only the proxies that use IPVS need it.
func TestIPVSIsNeeded(t *testing.T) {
	f := fit()
	f.IPVS = false
	for _, test := range []struct {
		network inventory.Network
		needed  bool
	}{
		{inventory.Network{Proxy: inventory.MusterProxy}, true},
		{inventory.Network{Proxy: inventory.KubeProxy, KubeProxyMode: inventory.IPVS}, true},
		{inventory.Network{Proxy: inventory.KubeProxy, KubeProxyMode: inventory.NFTables}, false},
		{inventory.Network{Proxy: inventory.NoProxy}, false},
	} {
		if found := findings(test.network, f, host("h", worker)); (found["ipvs"] != "") != test.needed {
			t.Errorf("%+v: %q", test.network, found)
		}
	}
}
