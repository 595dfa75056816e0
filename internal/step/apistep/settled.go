// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/templates"
)

// Settled waits until the workloads have as many ready pods as before. After a node was drained, its pods
// run elsewhere then, and another node may be drained.
type Settled struct {
	step.Waits
	As      kube.Credentials
	Before  workload.Levels `json:",omitempty"`
	Timeout time.Duration
}

var _ = step.Declare[Settled]("settled", step.Stays)

func (s Settled) Depends(on Dependencies) (unit string) {
	on.API(s.As)
	on.Workloads(s)
	return templates.ControllerManagerService
}

func (s Settled) String() string        { return "the pods of all workloads are ready" }
func (s Settled) Within() time.Duration { return s.Timeout }

// Reviewed leaves out the workloads, which change all the time.
func (s Settled) Reviewed() step.Step {
	s.Before = nil
	return s
}

// Done returns an error that names the workloads which lack pods, and why.
func (s Settled) Done(ctx context.Context, h *host.Host) (bool, error) {
	running, err := workload.ReadRunning(kube.Reader(ctx, h.API, s.As))
	if err != nil {
		return false, err
	}
	if waiting := running.Below(s.Before); len(waiting) > 0 {
		return false, errors.New("not ready: " + strings.Join(prose.FirstLines(waiting, 3), "; "))
	}
	return true, nil
}
