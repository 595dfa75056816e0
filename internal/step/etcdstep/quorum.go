// SPDX-License-Identifier: Apache-2.0

package etcdstep

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
	"github.com/muster-project/muster/internal/step"
)

// QuorumWithout waits until etcd keeps its quorum while one member is down. One or two members never
// do, so with these it does not wait.
type QuorumWithout struct {
	step.Waits
	Member string
	// Before is the unit of the member, if the condition is only about its restart: it holds if that is not due.
	Before  step.Unit `json:",omitzero"`
	Timeout time.Duration
}

var _ = step.Declare[QuorumWithout]("quorum-without", step.Stays)

func (q QuorumWithout) String() string {
	return fmt.Sprintf("etcd keeps its quorum while %s is down", q.Member)
}
func (q QuorumWithout) Within() time.Duration { return q.Timeout }

// Done lists the members once. The error names those that do not work.
func (q QuorumWithout) Done(ctx context.Context, h *host.Host) (bool, error) {
	const enough = 3 // members, to do without one
	if q.Before.Name != "" {
		if restarts, err := q.Before.Restarts(ctx, h, nil); err != nil || !restarts {
			return err == nil, err
		}
	}
	all, err := members(ctx, h)
	if err != nil {
		return false, err
	}
	voters := 0
	var down []string
	for i, m := range all {
		if !m.Learner {
			voters++
		}
		if m.Name == q.Member {
			all[i].Healthy = false
		} else if !m.Healthy {
			down = append(down, m.Label())
		}
	}
	if voters < enough || membership.Tolerates(all) >= 0 {
		return true, nil
	}
	return false, fmt.Errorf("%s is down already", strings.Join(down, " and "))
}
