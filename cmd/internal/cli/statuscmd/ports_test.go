// SPDX-License-Identifier: Apache-2.0

package statuscmd

import (
	"bytes"
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/clitest"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/inventory"
)

func TestPrintPorts(t *testing.T) {
	inv, err := inventory.Parse(strings.NewReader(`apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
api: {endpoint: "192.0.2.1:6443"}
shareBundle: always
network: {pods: [10.244.0.0/16, "fd00:244::/48"], services: [10.96.0.0/16, "fd00:96::/112"]}
loadBalancer: {addresses: [192.0.2.200-192.0.2.210], bgp: {asn: 64513, peers: [{address: 192.0.2.254, asn: 64512}]}}
arguments: {kube-apiserver: {service-node-port-range: 20000-32767}}
addons: {ingress: {nodeSelector: [edge=yes]}}
hosts:
- {name: cp-1, address: [192.0.2.1, "2001:db8::1"], roles: [control-plane]}
- {name: db-1, address: [192.0.2.2, "2001:db8::2"], roles: [etcd], ssh: {port: 2222}}
- {name: w-1, address: [192.0.2.3, "2001:db8::3"], roles: [worker], labels: {edge: "yes"}, ssh: {host: 198.51.100.1, port: 2203}}
- {name: w-2, address: [192.0.2.4, "2001:db8::4"], roles: [worker]}
`))
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := printPorts(&out, cluster.PortsOf(inv)); err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "ports.golden", out.Bytes())
	clitest.Fits(t, out.String())
	for _, h := range inv.Hosts[:3] {
		for format, rules := range hostFirewalls {
			golden.Equal(t, "ports-"+h.Name+"."+format+".golden", []byte(rules(inv, h)))
		}
	}
}

func TestPrintPortsOfCustomNetwork(t *testing.T) {
	var inv inventory.Inventory
	inv.Network.CNI = inventory.CustomCNI
	var out bytes.Buffer
	if err := printPorts(&out, cluster.PortsOf(inv)); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "Add the ports that your pod network uses") {
		t.Errorf("the list looks complete:\n%s", &out)
	}
}
