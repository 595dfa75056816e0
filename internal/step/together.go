// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
)

// Together restarts services of which each needs the one before it, at once. systemd stops
// them in the reverse order, and starts them in this one (systemd.unit(5), After=). So an API
// server completes its requests before its member of etcd stops.
//
// Only the first unit decides. The others need a Unit of their own, after the steps that write their files: until
// then these may be edited by hand.
type Together struct {
	Units []Unit `json:"Units"` // at least one
}

var _ = Declare[Together]("together", Inverted)

func (t Together) Changes(context.Context, *host.Host) ([]Change, error) {
	return []Change{{Target: Target{TargetUnit, strings.Join(t.UnitNames(), " and ")}, back: t}}, nil
}

func (t Together) UnitNames() []string {
	names := make([]string, len(t.Units))
	for i, u := range t.Units {
		names[i] = u.Name
	}
	return names
}

func (t Together) String() string { return "units " + strings.Join(t.UnitNames(), " and ") }

// Touches returns those of all units.
func (t Together) Touches() []Touch {
	var all []Touch
	for _, u := range t.Units {
		all = append(all, u.Touches()...)
	}
	return all
}

// Done reports whether the first unit runs on its current inputs.
func (t Together) Done(ctx context.Context, h *host.Host) (bool, error) {
	return t.Units[0].Done(ctx, h)
}

// Restarts reports whether the first unit would be started or restarted, and one of the units is running.
func (t Together) Restarts(ctx context.Context, h *host.Host, planned []Touch) (bool, error) {
	if done, err := t.Done(ctx, h); err != nil || done && !t.Units[0].affectedBy(planned) {
		return false, err
	}
	for _, u := range t.Units {
		if state, err := h.Units.State(ctx, u.Name); err != nil || state.Active {
			return err == nil, err
		}
	}
	return false, nil
}

// Do restarts the units. Those that do not run are only started, one after the other.
func (t Together) Do(ctx context.Context, h *host.Host) error {
	if done, err := t.Done(ctx, h); err != nil || done {
		return err
	}
	var names, stamps []string
	for _, u := range t.Units {
		state, err := h.Units.State(ctx, u.Name)
		if err != nil {
			return err
		}
		if !state.Active || !state.Enabled {
			return StartEach(ctx, h, t.Units)
		}
		stamp, err := u.stamp(h)
		if err != nil {
			return fmt.Errorf("hash inputs: %w", err)
		}
		names, stamps = append(names, u.Name), append(stamps, stamp)
	}
	if err := MustRestart(h, names...); err != nil { // see Unit.Do
		return err
	}
	slices.Reverse(names) // the one that stops first is named first, as systemctl sends one request for each
	if _, err := h.Exec.Run(ctx, nil, "systemctl", "daemon-reload"); err != nil {
		return err
	}
	if _, err := h.Exec.Run(ctx, nil, append([]string{"systemctl", "restart"}, names...)...); err != nil {
		return err
	}
	for i, u := range t.Units {
		if err := h.WriteFile(StampDir+u.Name, 0o644, "", strings.NewReader(stamps[i])); err != nil {
			return err
		}
	}
	return nil
}

// StartEach starts the units that do not run on their present inputs.
func StartEach(ctx context.Context, h *host.Host, units []Unit) error {
	for _, u := range units {
		if err := u.Do(ctx, h); err != nil {
			return fmt.Errorf("%s: %w", u.Name, err)
		}
	}
	return nil
}

// Explain returns the states of the units and their last log lines.
func (t Together) Explain(ctx context.Context, h *host.Host) []string {
	var lines []string
	for _, u := range t.Units {
		lines = append(lines, u.Explain(ctx, h)...)
	}
	return lines
}

var _ Restarter = Together{}
