// SPDX-License-Identifier: Apache-2.0

package all_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/templates"
)

// Some clouds drop packets with the addresses of pods. flannel and the reconciler
// must agree about the routes.
func TestNetworkIsInAllFiles(t *testing.T) {
	for network, files := range map[string]map[string]string{
		"encapsulation: always": {templates.FlannelNetConfPath: `"DirectRouting": false`, templates.ReconcilerConfigPath: `"AlwaysEncapsulate": true`},
		"backend: wireguard":    {templates.FlannelNetConfPath: `"Type": "wireguard"`, templates.ModulesLoadPath: "\nwireguard\n"},
		"backend: host-gw":      {templates.FlannelNetConfPath: `"Type": "host-gw"`},
		"cni: custom":           {templates.ContainerdConfigPath: `conf_dir = "/etc/cni/net.d"`, templates.ReconcilerConfigPath: `"OnlySettings": true`},
		"cni: underlay, underlay: {addresses: [192.0.2.100-192.0.2.107]}": {
			templates.FlannelNetConfPath: `"Type": "host-gw"`, templates.UnderlayPath: `"First": "192.0.2.100"`, templates.ReconcilerConfigPath: `"Last": "192.0.2.107"`,
			templates.BalancerConfigPath: `"192.0.2.104/30"`, templates.ProxierConfigPath: `bridgeInterface: "cni0"`, templates.SysctlPath: "send_redirects = 0",
		},
	} {
		p := whole(t, phasestest.Cluster(t, append([]string{"network: {" + network + "}"}, phasestest.OneAndTwo()...)...))
		for path, want := range files {
			found := 0
			for _, task := range p.Tasks {
				for _, s := range task.Steps {
					if f, ok := s.(step.File); ok && f.Path == path && strings.Contains(f.Data, want) {
						found++
					}
				}
			}
			if found != 3 {
				t.Errorf("%s: %d of 3 nodes have %s in %s", network, found, want, path)
			}
		}
	}
}

// Nodes are Ready only after their network was applied.
func TestManifestsComeBeforeReadyNodes(t *testing.T) {
	c := phasestest.Cluster(t, append([]string{"network: {cni: custom}"}, phasestest.OneAndTwo()...)...)
	c.Network.Manifests = []inventory.TextFile{{Path: "a.yaml", Text: "{apiVersion: v1, kind: Namespace, metadata: {name: a}}\n---\n{apiVersion: x.org/v1, kind: Net, metadata: {name: b}}"}}
	p := whole(t, c)
	var applied []string
	waiting := 0
	for _, task := range p.Tasks {
		if task.ID() == "cp-1/cni/manifests" {
			for _, s := range task.Steps {
				applied = append(applied, s.String())
			}
		}
		if task.Phase == "cni" && task.Part == "ready" && slices.Contains(task.Needs, "cp-1/cni/manifests") && task.Steps[0].(apistep.NodeReady).Condition == "Ready" {
			waiting++
		}
	}
	if err := p.Check(); err != nil || !slices.Equal(applied, []string{"Namespace a", "Net b"}) || waiting != 3 {
		t.Errorf("applied %q, %d nodes wait for it; %v", applied, waiting, err)
	}
	c.Network.Manifests[0].Text = "a: b"
	if _, err := all.Plan(c); err == nil || !strings.Contains(err.Error(), "a.yaml: document 1") {
		t.Errorf("a file without objects: %v", err)
	}
}
