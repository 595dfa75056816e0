// SPDX-License-Identifier: Apache-2.0

package all_test

import (
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/cni"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/kubelet"
	"github.com/muster-project/muster/phases/proxier"
	"github.com/muster-project/muster/phases/runtime"
	"github.com/muster-project/muster/templates"
)

// plannedFile returns the content of a file on the control plane, which is a node too.
func plannedFile(t *testing.T, c phases.Cluster, path string) string {
	t.Helper()
	for _, phase := range []phases.Phase{controlplane.Phase{}, kubelet.Phase{}, proxier.Phase{}, cni.Phase{}, runtime.Phase{}} {
		tasks, err := phase.Plan(c)
		if err != nil {
			t.Fatal(err)
		}
		for _, task := range tasks {
			for _, s := range task.Steps {
				if f, is := s.(step.File); is && f.Path == path {
					return f.Data
				}
			}
		}
	}
	t.Fatalf("no step writes %s", path)
	return ""
}

func TestSettingsDoWhatTheySay(t *testing.T) {
	server := phases.Unit(templates.APIServerService)
	manager := phases.Unit(templates.ControllerManagerService)
	for _, c := range []struct{ setting, ofHost, path, has, lacks string }{
		{setting: "arguments: {kube-apiserver: {disable-admission-plugins: 'EventRateLimit,NodeRestriction'}}", path: server, has: "--enable-admission-plugins=NodeRestriction,DenyServiceExternalIPs"},
		{setting: "arguments: {kube-controller-manager: {controllers: '-ttl,tokencleaner'}}", path: manager, has: "--controllers=*"},
		{setting: "arguments: {kube-controller-manager: {controllers: 'nodeipam,-ttl'}}", path: manager, lacks: "--controllers=*"},
		{setting: "scheduler: {profiles: [{schedulerName: packed}]}", path: templates.SchedulerConfigPath, has: "- schedulerName: packed\n- schedulerName: default-scheduler\n"},
		{setting: "scheduler: {profiles: [{percentageOfNodesToScore: 10}]}", path: templates.SchedulerConfigPath, lacks: "default-scheduler"},
		{setting: "arguments: {kube-scheduler: {profiling: true}}", path: templates.SchedulerConfigPath, has: "enableProfiling: true"},
		{
			setting: "arguments: {kube-scheduler: {kube-api-qps: 70, kube-api-burst: 80}}\nscheduler: {clientConnection: {burst: 90}}",
			path:    templates.SchedulerConfigPath, has: "  burst: 90\n  qps: 70\n",
		},
		{setting: "kubelet: {nodeStatusUpdateFrequency: 4s}", path: templates.KubeletConfigPath, has: "nodeStatusReportFrequency: 5m0s"},
		{setting: "kubelet: {nodeStatusUpdateFrequency: 4s, nodeStatusReportFrequency: 1m}", path: templates.KubeletConfigPath, has: "nodeStatusReportFrequency: 1m", lacks: "5m0s"},
		{setting: "kubelet: {nodeStatusUpdateFrequency: 4s}\nsize: 1000", path: templates.KubeletConfigPath, has: "nodeStatusReportFrequency: 1h0m0s", lacks: "5m0s"},
		{
			setting: "arguments: {kubelet: {pod-max-pids: 100, event-qps: 7}}", ofHost: "kubelet: {podPidsLimit: 200}",
			path: phases.Unit(templates.KubeletService), has: "--event-qps=7", lacks: "--pod-max-pids",
		},
		{setting: "featureGates: {NodeSwap: true}\nnetwork: {proxy: kube-proxy}", path: templates.KubeProxyConfigPath, has: "\nfeatureGates:\n  \"NodeSwap\": true\n"},
		{setting: "featureGates: {NodeSwap: true}", path: templates.ProxierConfigPath, lacks: "featureGates"},
		{setting: "sysctl: {net.netfilter.nf_conntrack_max: 100000}", path: templates.ProxierConfigPath, has: "\n  maxPerCore: 0\n"},
		{ofHost: "sysctl: {fs.inotify.max_user_instances: 16384}", path: templates.ReconcilerConfigPath, has: `"16384"`, lacks: `"8192"`},
	} {
		cluster := phasestest.Cluster(t, c.setting, "hosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd, worker], "+c.ofHost+"}]")
		got := plannedFile(t, cluster, c.path)
		if !strings.Contains(got, c.has) || c.lacks != "" && strings.Contains(got, c.lacks) {
			t.Errorf("%s %s: %s must have %q and not %q:\n%s", c.setting, c.ofHost, c.path, c.has, c.lacks, got)
		}
	}
}

func TestDropInKeepsTheRegistries(t *testing.T) {
	c := phasestest.Cluster(t, phasestest.OneAndTwo()...)
	c.Settings.Setup.Containerd.DropIns = []inventory.Attachment{{Text: "version = 3\nplugins.'io.containerd.cri.v1.images'.registry.config_path = '/etc/own'"}}
	if got := plannedFile(t, c, templates.InventoryDropInPath); !strings.Contains(got, templates.OwnRegistryHosts+":/etc/own") {
		t.Errorf("got\n%s", got)
	}
}
