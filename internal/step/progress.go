// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/poll"
)

// Reporter is a step whose Do may wait, as for pods to end or for a disruption budget.
// The agent calls DoReporting instead of Do, and reports the reasons to wait.
type Reporter interface {
	Step
	// DoReporting is Do; it calls report with each new reason to wait.
	DoReporting(ctx context.Context, h *host.Host, report func(waitsFor string)) error
}

// Installer is a step for something that the user has named, or has to know about.
type Installer interface {
	// Installs names that, as in "Helm release shop/cart". Several steps may return the same text.
	Installs() string
}

// Silently is the report function of a plain Do.
func Silently(string) {}

// SignOfLife is how long no report may be made.
const SignOfLife = time.Minute

// WhileReporting calls a function that may take longer than a host may be silent.
func WhileReporting(report func(string), waitsFor string, wait func() error) error {
	report(waitsFor)
	defer poll.Every(SignOfLife, func() { report(waitsFor) })()
	return wait()
}
