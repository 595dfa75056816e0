// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"context"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
)

// NoSwap turns all swap off until the next boot.
type NoSwap struct{}

var _ = step.Declare[NoSwap]("no-swap", step.Stays)

func (NoSwap) String() string { return "turn swap off" }

// Touches returns nil. A reset finds the step in the journal.
func (NoSwap) Touches() []step.Touch { return nil }

// Done reports whether the kernel lists no swap area below its header.
func (NoSwap) Done(_ context.Context, h *host.Host) (bool, error) {
	list, err := step.ReadIfExists(h, "/proc/swaps")
	return err == nil && strings.Count(list, "\n") < 2, err
}

// Do moves the swapped pages back into memory.
func (s NoSwap) Do(ctx context.Context, h *host.Host) error {
	return s.DoReporting(ctx, h, step.Silently)
}

// DoReporting implements Reporter.
func (NoSwap) DoReporting(ctx context.Context, h *host.Host, report func(string)) error {
	return step.WhileReporting(report, "swapoff", func() error {
		_, err := h.Exec.Run(ctx, nil, "swapoff", "--all")
		return err
	})
}
