// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// ShimUnneeded disables muster's shim service, as pods get another shim. Running containers
// keep theirs, so the service runs until none is left, or until the next reboot.
type ShimUnneeded struct{}

var _ = step.Declare[ShimUnneeded]("shim-unneeded", step.ReasonOther)

func (ShimUnneeded) String() string { return "disable " + templates.ShimService }

// Touches returns the unit.
func (ShimUnneeded) Touches() []step.Touch { return Stopped{Unit: templates.ShimService}.Touches() }

// Done reports whether the unit is disabled and, unless it serves containers, stopped.
func (s ShimUnneeded) Done(ctx context.Context, h *host.Host) (bool, error) {
	state, err := h.Units.State(ctx, templates.ShimService)
	if err != nil || state.Enabled || !state.Active {
		return err == nil && !state.Enabled, err
	}
	serves, err := s.containers(ctx, h)
	return err == nil && serves > 0, err
}

// Do disables the unit, and stops it if it serves no container.
func (s ShimUnneeded) Do(ctx context.Context, h *host.Host) error {
	state, err := h.Units.State(ctx, templates.ShimService)
	if err != nil {
		return err
	}
	serves := 0
	if state.Active {
		if serves, err = s.containers(ctx, h); err != nil {
			return err
		}
	}
	if serves == 0 {
		return h.Units.Remove(ctx, templates.ShimService)
	}
	return step.Absent{Path: step.UnitDir + "multi-user.target.wants/" + templates.ShimService}.Do(ctx, h)
}

// containers returns how many containers the service has.
func (ShimUnneeded) containers(ctx context.Context, h *host.Host) (int, error) {
	out, err := h.Exec.Run(ctx, nil, templates.BinDir+"/containerd-shim-muster-v2", "status")
	if err != nil {
		return 0, err
	}
	var status struct {
		Mode       string
		Containers int
	}
	if err := json.Unmarshal(out, &status); err != nil {
		return 0, fmt.Errorf("read the state of %s: %w", templates.ShimService, err)
	}
	if status.Mode != "node" { // the program had no answer
		return 0, fmt.Errorf("%s runs and does not report its containers: see `journalctl -u %[1]s`", templates.ShimService)
	}
	return status.Containers, nil
}
