// SPDX-License-Identifier: Apache-2.0

package addons

import (
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/kubelet"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// hold plans the unit that holds connections of pods after a boot. It holds none if it is installed while the kubelet
// runs. On a worker that joins it precedes the kubelet, as policies may select its first pods. Without the add-on it is removed, and with it all rules of policies.
func (p Phase) hold(c phases.Cluster, h inventory.Host) (plan.Task, error) {
	t := plan.Task{Host: h.Name, Phase: p.Name(), Part: kubelet.HoldPart, Needs: []plan.ID{kubelet.Task(h.Name)}}
	if _, on := c.Addon(catalogue.NetworkPolicies); !on {
		t.Steps = step.List{hoststep.Retired{As: c.AsKubelet(), Node: h.Name, Unit: templates.NetworkPoliciesService, Pods: "k8s-app=kube-network-policies"}}
		return t, nil
	}
	if c.Joins(h) {
		t.Needs = []plan.ID{preflight.Task(h.Name)}
	}
	files, err := phases.Files(phases.PathAndTemplate{Path: phases.Unit(templates.NetworkPoliciesService), Template: templates.NetworkPoliciesUnit{}})
	t.Steps = append(files, units.NetworkPolicies().Step())
	return t, err
}
