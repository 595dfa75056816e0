// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"slices"

	"github.com/muster-project/muster/internal/kube/objects"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/manifeststep"
)

// Admit appends the step with which the pods of an object of the inventory pass Pod Security, if they need one
// and no earlier step has labelled their namespace.
func (c Cluster) Admit(steps step.List, o objects.Object) step.List {
	if !c.PodSecurity.LabelsNamespaces() {
		return steps
	}
	label, needed := manifeststep.PrivilegedFor(c.AsAdmin(), o, "default")
	labelled := func(s step.Step) bool {
		earlier, is := s.(manifeststep.PrivilegedNamespace)
		return is && earlier.Name == label.Name
	}
	if !needed || slices.ContainsFunc(steps, labelled) {
		return steps
	}
	return append(steps, label)
}
