// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/plan"
)

// Differences are what a reset could not return to what it was before the install, by
// host.
type Differences map[string][]string

// Event takes the events of a run.
func (d Differences) Event(e plan.Event) {
	if e.Kind == plan.StepReported && e.Step.State != step.Failed && len(e.Step.Evidence) > 0 {
		d[e.Task.Host] = append(d[e.Task.Host], e.Step.Evidence...)
	}
}
