// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"time"

	"github.com/muster-project/muster/internal/step"
)

// reading is the time that the host has reported in its facts, which the operator has compared with those of
// the others.
type reading struct {
	wall      time.Time
	monotonic time.Time
}

// maxStep is by how much the clock may be set during a run. It is well below pki.Backdate.
const maxStep = time.Minute

// steadyClock returns an error if the clock was set since the facts were read. Certificates that are valid
// would be replaced by ones with the wrong time, which no other host accepts.
func (a *Agent) steadyClock() error {
	read := a.clock.Load()
	if read == nil {
		return nil
	}
	by := a.Host.Now().Round(0).Sub(read.wall) - time.Since(read.monotonic) // Round removes the monotonic reading
	if by.Abs() <= maxStep {
		return nil
	}
	return fmt.Errorf("the clock of this host was set by %s during the run: check its time service, and run the same command again", by.Round(time.Second))
}

// steadyFor is steadyClock for steps that depend on the time, and nil for others.
func (a *Agent) steadyFor(s step.Step) error {
	if _, dated := s.(step.Dated); dated {
		return a.steadyClock()
	}
	return nil
}
