// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/system/pressure"
)

const (
	// maxTimeouts is how often the timeout of a wait may pass on an overloaded host.
	maxTimeouts = 3
	// A timeout below shortestWait is that of a question, which is not extended.
	shortestWait = 30 * time.Second
)

// within is poll.Within, and waits longer while the services of the host lack a resource. It does not do that for a change that
// can be taken back, which may be the cause.
func (a *Agent) within(ctx context.Context, timeout time.Duration, report func(string), attempt func(context.Context) (string, error)) error {
	for round := 1; ; round++ {
		err := poll.Within(ctx, timeout, report, attempt)
		late, is := errors.AsType[*poll.TimeoutError](err)
		if !is || timeout < shortestWait {
			return err
		}
		late.After = time.Duration(round) * timeout
		stalls := pressure.Of(a.Host.Path(pressure.Services))
		if !stalls.High() {
			return err
		}
		if round == maxTimeouts || a.beforeTrial() != nil {
			return fmt.Errorf("%w; the host is overloaded: its services wait %s", err, stalls)
		}
	}
}
