// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"errors"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
)

// runToEnd runs a program that changes several of the host's own files, and leaves them inconsistent if it is
// killed. Once it has started, it continues when ctx ends, as it does with the connection to the operator.
func runToEnd(ctx context.Context, h *host.Host, argv ...string) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Minute)
	defer cancel()
	_, err := h.Exec.Run(ctx, nil, argv...)
	return err
}

// exitCode returns the code of the program whose failure err reports, and 0 for any other error.
func exitCode(err error) int {
	var exit interface{ ExitCode() int }
	if !errors.As(err, &exit) {
		return 0
	}
	return exit.ExitCode()
}
