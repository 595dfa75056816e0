// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"io"
)

// Units is the service manager of the host.
type Units interface {
	// State returns the state of a unit. A unit that systemd does not know is neither enabled
	// nor active, and no error.
	State(ctx context.Context, name string) (UnitState, error)
	// Restart reloads the unit files, enables the unit, starts or restarts it, and waits
	// until it is ready. A running unit with ExecReload is reloaded instead.
	Restart(ctx context.Context, name string) error
	// Remove stops and disables the unit.
	Remove(ctx context.Context, name string) error
}

// UnitState is the part of a unit's state that steps need.
type UnitState struct {
	Enabled, Active bool
	Sub             string // systemd's SubState: running, failed, auto-restart
}

// Exec runs programs of the host.
type Exec interface {
	// Run waits until the program ends, and returns its standard output.
	Run(ctx context.Context, stdin io.Reader, argv ...string) (stdout []byte, err error)
}
