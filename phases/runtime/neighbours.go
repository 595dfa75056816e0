// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// cniDirectory returns where containerd finds the pod network, and the steps that prepare it.
func cniDirectory(c phases.Cluster, h inventory.Host) (dir string, steps step.List) {
	switch f := c.Facts[h.Name]; {
	case c.Network.CNI == inventory.CustomCNI:
	case f.FormerCNIDir && len(f.CNI) > 0: // another program, such as Multus, is configured with it
		return templates.CNIConfDir, nil
	case f.FormerCNIDir:
		for _, name := range f.PrecedingCNI() { // containerd has ignored them so far
			steps = append(steps, hoststep.Aside{Path: name})
		}
		steps = append(steps, etcdstep.Copied{From: templates.CNIConflistPath, To: templates.PodConflistPath})
	case len(f.CustomCNI) > 0 && !c.Installed(h, templates.FlanneldService):
		// Until flannel has a subnet, pods would get the network of a later file, such as Podman's. containerd
		// stops at one without plugins (github.com/containerd/go-cni, loadFromConfDir).
		steps = append(steps, step.File{Path: templates.PodConflistPath, Mode: 0o644, Data: "{}\n", Keep: true})
	}
	return templates.CustomCNIConfDir, steps
}

// tools returns the steps for the programs that administrators and other projects expect in the PATH of a node.
// crictl is an optional artifact.
func tools(c phases.Cluster) phases.Programs {
	names := []string{"containerd", "ctr", "runc"}
	p, missing := c.Programs("crictl")
	if missing == nil {
		names = append(names, "crictl")
	}
	p.Use = append(p.Use, step.File{Path: "/etc/crictl.yaml", Mode: 0o644, Data: "runtime-endpoint: unix://" + templates.ContainerdSocket + "\n", Keep: true})
	for _, name := range names {
		p.Use = append(p.Use, step.InPath{Name: name})
	}
	return p
}
