// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"context"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
)

// Stopped stops and disables a unit.
type Stopped struct{ Unit string }

var _ = step.Declare[Stopped]("stopped", step.ReasonOther)

func (s Stopped) String() string { return "stop " + s.Unit }

// Touches returns the unit.
func (s Stopped) Touches() []step.Touch { return []step.Touch{{Kind: step.TouchUnit, Name: s.Unit}} }

// Done reports whether the unit is neither active nor enabled.
func (s Stopped) Done(ctx context.Context, h *host.Host) (bool, error) {
	state, err := h.Units.State(ctx, s.Unit)
	return err == nil && !state.Active && !state.Enabled, err
}

// Do stops and disables the unit.
func (s Stopped) Do(ctx context.Context, h *host.Host) error { return h.Units.Remove(ctx, s.Unit) }
