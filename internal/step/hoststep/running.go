// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
)

// Running waits until the units of a host are active, and the host does not shut down. Its Node
// is no evidence of that: it stays Ready for some time after the kubelet has ended.
type Running struct {
	step.Waits
	// Units that the host does not have are left out.
	Units   []string
	Timeout time.Duration
}

var _ = step.Declare[Running]("running", step.Stays)

func (r Running) String() string        { return "the services of the host run" }
func (r Running) Within() time.Duration { return r.Timeout }

// Done asks systemd once.
func (r Running) Done(ctx context.Context, h *host.Host) (bool, error) {
	if shutsDown(ctx, h) {
		return false, errors.New("the host is shutting down: use --reboot instead of a command that reboots")
	}
	stopped, err := r.stopped(ctx, h)
	if len(stopped) > 0 {
		err = fmt.Errorf("not active: %s", strings.Join(stopped, ", "))
	}
	return err == nil, err
}

// Explain returns the state and the log of each unit that is not active.
func (r Running) Explain(ctx context.Context, h *host.Host) []string {
	stopped, _ := r.stopped(ctx, h) // Done has reported the error
	var lines []string
	for _, unit := range stopped {
		lines = append(lines, step.ExplainUnit(ctx, h, unit)...)
	}
	return lines
}

func (r Running) stopped(ctx context.Context, h *host.Host) ([]string, error) {
	var stopped []string
	for _, unit := range r.Units {
		if _, err := os.Stat(h.Path(step.UnitDir + unit)); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		state, err := h.Units.State(ctx, unit)
		if err != nil {
			return nil, err
		}
		if !state.Active {
			stopped = append(stopped, unit)
		}
	}
	return stopped, nil
}

// shutsDown reports whether logind delays a shutdown, while all units still run
// (org.freedesktop.login1(5)). Without logind there is no delay.
func shutsDown(ctx context.Context, h *host.Host) bool {
	const login = "org.freedesktop.login1"
	out, err := h.Exec.Run(ctx, nil, "busctl", "get-property", login, "/org/freedesktop/login1", login+".Manager", "PreparingForShutdown")
	return err == nil && strings.TrimSpace(string(out)) == "b true"
}
