// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"context"
	"fmt"
	"os"
	"path"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
)

// Superseded stops and disables a service that another one replaces. Unlike Stopped it counts
// as a restart, so that the hosts of a cluster change one after the other.
type Superseded struct {
	Unit string
	// Mark is a path that the service creates when it starts, if only a service that has done so
	// is stopped.
	Mark string `json:",omitempty"`
}

var _ = step.Declare[Superseded]("superseded", step.ReasonOther)

func (s Superseded) String() string { return "stop " + s.Unit + ", which is replaced" }

// Touches returns the unit.
func (s Superseded) Touches() []step.Touch { return Stopped{Unit: s.Unit}.Touches() }

// Done reports whether the service is neither active nor enabled, or has not created Mark.
func (s Superseded) Done(ctx context.Context, h *host.Host) (bool, error) {
	if s.Mark != "" {
		if marked, err := step.Exists(h, s.Mark); err != nil || !marked {
			return err == nil, err
		}
	}
	return Stopped{Unit: s.Unit}.Done(ctx, h)
}

// Do stops and disables the unit.
func (s Superseded) Do(ctx context.Context, h *host.Host) error { return h.Units.Remove(ctx, s.Unit) }

// Restarts reports whether the service runs and would be stopped.
func (s Superseded) Restarts(ctx context.Context, h *host.Host, _ []step.Touch) (bool, error) {
	state, err := h.Units.State(ctx, s.Unit)
	if err != nil || !state.Active {
		return false, err
	}
	done, err := s.Done(ctx, h)
	return err == nil && !done, err
}

// Cleared removes from the kernel what a service has left there that no longer runs.
type Cleared struct {
	// Mark is a path below /run that exists from the first start of the service until its state
	// is removed.
	Mark string
	// Argv is the command that removes the state.
	Argv []string
	// Unit is set if the command waits for connections to end. systemd runs it under this name,
	// and the next steps do not wait for it. It removes Mark itself.
	Unit string `json:",omitempty"`
}

var _ = step.Declare[Cleared]("cleared", step.ReasonOther)

func (c Cleared) String() string {
	text := "run " + path.Base(c.Argv[0]) + " " + strings.Join(c.Argv[1:], " ")
	if c.Unit != "" {
		return text + " in the background"
	}
	return text
}

// Touches returns the unit, so that a reset ends the command.
func (c Cleared) Touches() []step.Touch {
	if c.Unit == "" {
		return nil
	}
	return []step.Touch{{Kind: step.TouchUnit, Name: c.Unit}}
}

// Done reports whether there is nothing to remove, or the command is waiting in the background.
func (c Cleared) Done(ctx context.Context, h *host.Host) (bool, error) {
	marked, err := step.Exists(h, c.Mark)
	if err != nil || !marked || c.Unit == "" {
		return err == nil && !marked, err
	}
	state, err := h.Units.State(ctx, c.Unit)
	return err == nil && state.Active, err
}

// Do runs the command.
func (c Cleared) Do(ctx context.Context, h *host.Host) error {
	if c.Unit != "" {
		_, err := h.Exec.Run(ctx, nil, append([]string{"systemd-run", "--quiet", "--collect", "--unit=" + c.Unit}, c.Argv...)...)
		return err
	}
	if _, err := h.Exec.Run(ctx, nil, c.Argv...); err != nil {
		return fmt.Errorf("%w: repeat it on the host, or reboot the host", err)
	}
	return os.RemoveAll(h.Path(c.Mark))
}
