// SPDX-License-Identifier: Apache-2.0

package kubelet

import (
	"maps"

	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

func configuration(c phases.Cluster, h inventory.Host) (templates.KubeletConfig, error) {
	dns, err := c.ServiceIP(phases.DNSIndex)
	f := c.Facts[h.Name]
	registered := taints(h)
	if h.Pool != "" {
		registered = append(registered, templates.Taint{Key: workerpool.StartupTaint, Effect: "NoSchedule"})
	}
	return templates.KubeletConfig{
		ClusterDNS: dns, Domain: c.Network.Domain, Taints: registered, ResolvConf: f.Resolver,
		Reserved: reserved(c, h), Nodes: c.Planned(), MaxPods: c.Network.MaxPods(),
		Fields: c.Settings.KubeletOf(h),
	}, err
}

// Allocatable returns what the inventory leaves to the pods of a node with some capacity.
func Allocatable(c phases.Cluster, h inventory.Host, capacity workload.Resources) (workload.Resources, error) {
	config, err := configuration(c, h)
	if err != nil {
		return nil, err
	}
	return config.Allocatable(capacity)
}

// reserved returns what pods cannot use of a host. A kubelet that starts ends the pods that no longer fit, so the
// reservation of a control plane that has run grows only with the cluster, and only if the host is not a worker.
func reserved(c phases.Cluster, h inventory.Host) templates.Reserved {
	f := c.Facts[h.Name]
	usual := templates.ReservedOf(f.CPUs, f.MemoryMiB)
	if !h.Has(inventory.ControlPlane) {
		return usual
	}
	wanted := max(c.Size().ControlPlaneMiB, templates.SmallControlPlaneMiB)
	if f.KubeletRuns || f.Kubeadm != nil || c.Installed(h, templates.KubeletService) {
		wanted = min(wanted, f.ReservedMiB)
	}
	if !h.Has(inventory.Worker) {
		wanted = max(wanted, c.Size().ControlPlaneMiB)
	}
	return usual.AtLeast(wanted, f.MemoryMiB)
}

// extra returns the arguments of the inventory file. The feature gates are in the configuration.
// An argument overrides its field (cmd/kubelet/app/server.go, kubeletConfigFlagPrecedence), so a host that sets the field does not get it.
func extra(c phases.Cluster, h inventory.Host) templates.Extra {
	arguments := c.Settings.ArgumentsOf(inventory.Kubelet)
	maps.DeleteFunc(arguments, func(name, _ string) bool { return h.Kubelet[fieldOf[name]] != nil })
	return templates.Extra{Arguments: arguments}
}

// fieldOf has the fields of arguments that the inventory accepts because their names differ
// (cmd/kubelet/app/options/options.go, AddKubeletConfigFlags). It lacks staticPodPath, which an adoption sets for hosts.
var fieldOf = map[string]string{
	"contention-profiling":       "enableContentionProfiling",
	"event-qps":                  "eventRecordQPS",
	"image-gc-high-threshold":    "imageGCHighThresholdPercent",
	"image-gc-low-threshold":     "imageGCLowThresholdPercent",
	"kube-api-content-type":      "contentType",
	"manifest-url":               "staticPodURL",
	"manifest-url-header":        "staticPodURLHeader",
	"minimum-image-ttl-duration": "imageMinimumGCAge",
	"pod-max-pids":               "podPidsLimit",
	"registry-qps":               "registryPullQPS",
	"reserved-cpus":              "reservedSystemCPUs",
}

// stage returns the steps that upload the programs and have the new kubelet check the settings of the inventory file, if
// there are some or if the version changes.
func stage(c phases.Cluster, h inventory.Host, programs phases.Programs) (step.List, error) {
	config, err := configuration(c, h)
	if err != nil || len(config.Fields)+len(extra(c, h).Arguments) == 0 && !c.Changes(c.Facts[h.Name].Kubelet) {
		return programs.Stage, err
	}
	text, err := config.Render()
	if err != nil {
		return nil, err
	}
	// Of an unknown feature gate in the file, it panics. After the checks it finds that the last argument lacks
	// another one (cmd/kubelet/app/server.go, run), before it changes anything.
	const file = "kubelet.yaml"
	args := append(templates.Extra{FeatureGates: gates(config.Fields)}.Args(), extra(c, h).Args()...)
	args = append(args, "--config="+hoststep.CheckDir+"/"+file, "--exit-on-lock-contention")
	return append(programs.Stage, hoststep.Accepted{
		Name: inventory.Kubelet, Settings: args, Argv: programs.Argv(inventory.Kubelet, args...), Files: map[string]string{file: string(text)}, Ends: "no lock file specified",
	}), nil
}

func gates(fields map[string]any) map[string]bool {
	all := make(map[string]bool)
	set, _ := fields["featureGates"].(map[string]any)
	for name, value := range set {
		all[name], _ = value.(bool)
	}
	return all
}
