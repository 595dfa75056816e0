// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
)

// Dependent is a condition that knows what it depends on.
type Dependent interface {
	step.Condition
	// Depends names that, from the bottom up, and returns the unit whose log is the evidence if all of it works.
	Depends(on Dependencies) (unit string)
}

// Dependencies are what package diagnose can examine.
type Dependencies interface {
	Unit(name string)
	API(as kube.Credentials)
	Version(of step.Condition)
	Node(NodeReady)
	Workloads(Settled)
	Pods(Rollout)
	Object(ObjectReady)
	Webhook(Admitted)
	DNS(Resolves) (proxy string) // the unit of the service proxy
	Services() (proxy string)
}
