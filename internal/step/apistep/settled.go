// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/eviction"
	"github.com/muster-project/muster/templates"
)

// Settled waits until the pods of all workloads exist and are ready. After a node was drained, its pods
// run elsewhere then, and another node may be drained.
type Settled struct {
	step.Waits
	As kube.Credentials
	// Except are workloads that lacked pods before, or had some which were not ready: they are not waited for.
	// The names are those of eviction.Pod.Workload.
	Except  []string `json:",omitempty"`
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

// Done lists the workloads and then the pods, so that it misses no pod that is created in between. The
// error names those that are not ready.
func (s Settled) Done(ctx context.Context, h *host.Host) (bool, error) {
	incomplete, err := eviction.ListIncomplete(kube.Reader(ctx, h.API, s.As))
	if err != nil {
		return false, err
	}
	pods, err := eviction.ListPods(kube.Reader(ctx, h.API, s.As), kube.Pods)
	if err != nil {
		return false, err
	}
	var waiting []string
	for _, w := range incomplete {
		if !slices.Contains(s.Except, w.Workload) {
			waiting = append(waiting, w.String())
		}
	}
	for _, p := range pods {
		if p.Unsettled() && !slices.Contains(s.Except, p.Workload()) {
			waiting = append(waiting, p.String()+" on "+cmp.Or(p.Spec.NodeName, "no node"))
		}
	}
	if len(waiting) == 0 {
		return true, nil
	}
	const most = 5
	more := ""
	if n := len(waiting) - most; n > 0 {
		waiting, more = waiting[:most], fmt.Sprintf(" and %d more", n)
	}
	return false, fmt.Errorf("not ready: %s%s", strings.Join(waiting, ", "), more)
}
