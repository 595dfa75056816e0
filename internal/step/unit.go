// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/templates"
)

// Unit enables and starts a systemd unit, and restarts it if one of its inputs has
// changed: its unit file, configuration, certificates or program. A stamp below /run
// has the hashes of the inputs with which the unit was last started. So a restart that
// was missed because of a lost connection is made up for, and a reboot, which restarts
// all units, deletes the stamp.
//
// Of a file of several certificates the first one counts. The others are those of a CA that is
// replaced, and no service has to read them: certificates of the new CA come with one that the
// former CA has signed (pki.CA.Bridge).
type Unit struct {
	Name   string   `json:"Name"`
	Inputs []string `json:"Inputs"` // paths
	// Leaves are the files and directories that the service creates. A reset deletes those
	// that did not exist before the install.
	Leaves []string `json:"Leaves,omitempty"`
}

var _ = Declare[Unit]("unit", Inverted)

func (u Unit) UnitNames() []string { return []string{u.Name} }

func (u Unit) Changes(context.Context, *host.Host) ([]Change, error) {
	return []Change{{Target: Target{TargetUnit, u.Name}, back: u}}, nil
}

// UnitDir has the files of muster's units.
const UnitDir = "/etc/systemd/system/"

func (u Unit) String() string { return "unit " + u.Name }

// Touches returns the unit and the files that the service creates.
func (u Unit) Touches() []Touch {
	// This link enables the unit.
	touches := []Touch{{Kind: TouchUnit, Name: u.Name}, {Kind: TouchPath, Name: UnitDir + "multi-user.target.wants/" + u.Name}}
	for _, path := range u.Leaves {
		touches = append(touches, Touch{Kind: TouchPath, Name: path, Whole: true})
	}
	return touches
}

// Done reports whether the unit is enabled, active, and was started with the current
// inputs. After a reboot there is no stamp: then no input may be newer than the boot.
func (u Unit) Done(ctx context.Context, h *host.Host) (bool, error) {
	state, err := h.Units.State(ctx, u.Name)
	if err != nil || !state.Enabled || !state.Active {
		return false, err
	}
	want, err := u.stamp(h)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	got, err := os.ReadFile(h.Path(StampDir + u.Name))
	if errors.Is(err, fs.ErrNotExist) {
		return u.startedAfterInputs(ctx, h)
	}
	return err == nil && string(got) == want, err
}

// Restarts reports whether the unit is running and would be restarted, because its
// inputs have changed since it was started, or are going to, or an earlier step touches its stamp; see mustRestart.
func (u Unit) Restarts(ctx context.Context, h *host.Host, planned []Touch) (bool, error) {
	state, err := h.Units.State(ctx, u.Name)
	if err != nil || !state.Active {
		return false, err
	}
	if u.affectedBy(planned) {
		return true, nil
	}
	done, err := u.Done(ctx, h)
	return err == nil && !done, err
}

func (u Unit) affectedBy(touches []Touch) bool {
	return slices.ContainsFunc(touches, func(t Touch) bool {
		return t.Kind == TouchPath && (slices.Contains(u.inputs(), t.Name) || t.Name == StampDir+u.Name)
	})
}

// startedAfterInputs reports whether no input has changed since the boot. The unit then
// runs with the current inputs, although there is no stamp.
func (u Unit) startedAfterInputs(_ context.Context, h *host.Host) (bool, error) {
	boot, err := bootTime(h)
	if err != nil {
		return false, err
	}
	for _, p := range u.inputs() {
		if onlyReformatted(h, p, boot) {
			continue
		}
		// A program is a link to the version in use, and another version may be an old file.
		link, err := os.Lstat(h.Path(p))
		if err != nil {
			return false, err
		}
		file, err := os.Stat(h.Target(p))
		if err != nil || link.ModTime().After(boot) || file.ModTime().After(boot) {
			return false, err
		}
	}
	return true, nil
}

// Do restarts the unit, and then writes the stamp. After an interruption in between,
// the next run restarts the unit again, also if that run returns to the former inputs.
func (u Unit) Do(ctx context.Context, h *host.Host) error {
	want, err := u.stamp(h)
	if err != nil {
		return fmt.Errorf("hash inputs: %w", err)
	}
	if err := MustRestart(h, u.Name); err != nil {
		return err
	}
	if u.Name == templates.KubeletService {
		stop := keepNodeReady(ctx, h)
		defer stop()
	}
	if err := h.Units.Restart(ctx, u.Name); err != nil {
		return err
	}
	return h.WriteFile(StampDir+u.Name, 0o644, "", strings.NewReader(want))
}

// Explain returns the unit's state and its last log lines.
func (u Unit) Explain(ctx context.Context, h *host.Host) []string { return ExplainUnit(ctx, h, u.Name) }

func (u Unit) inputs() []string { return append([]string{UnitDir + u.Name}, u.Inputs...) }

// ExplainUnit returns the state of a unit and the last lines of its journal.
func ExplainUnit(ctx context.Context, h *host.Host, name string) []string {
	var lines []string
	if state, err := h.Units.State(ctx, name); err == nil {
		lines = append(lines, fmt.Sprintf("%s: enabled=%t active=%t sub=%s", name, state.Enabled, state.Active, state.Sub))
	}
	out, err := h.Exec.Run(ctx, nil, "journalctl", "-u", name, "-n", "5", "-o", "cat", "--no-pager")
	if err != nil {
		return append(lines, fmt.Sprintf("its log cannot be read: %v", err))
	}
	for line := range strings.Lines(string(out)) {
		lines = append(lines, name+": "+strings.TrimRight(line, "\n"))
	}
	return lines
}
