// SPDX-License-Identifier: Apache-2.0

package diagnose

import "github.com/muster-project/muster/internal/kube"

// Policy has the fields of a NetworkPolicy that show to which pods it applies.
type Policy struct {
	Metadata kube.Meta
	Spec     struct{ PodSelector kube.Selector }
}

// Policies are the NetworkPolicies of one namespace.
type Policies []Policy

// SystemPolicies returns those of kube-system.
func SystemPolicies(get kube.Get) (Policies, error) {
	return kube.List[Policy](get, kube.In(kube.NetworkPolicies, kube.System))
}

// Selecting returns the names of the policies that apply to a pod with these labels.
func (all Policies) Selecting(labels map[string]string) []string {
	var names []string
	for _, p := range all {
		if p.Spec.PodSelector.Matches(labels) {
			names = append(names, p.Metadata.Name)
		}
	}
	return names
}
