// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"

	"github.com/muster-project/muster/internal/agent/host"
)

// Reporter is a step whose Do may wait, as for pods to end or for a disruption budget.
// The agent calls DoReporting instead of Do, and reports the reasons to wait.
type Reporter interface {
	Step
	// DoReporting is Do; it calls report with each new reason to wait.
	DoReporting(ctx context.Context, h *host.Host, report func(waitsFor string)) error
}

// silently is the report function of a plain Do.
func silently(string) {}
