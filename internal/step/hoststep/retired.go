// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
)

// Retired removes a unit that belongs to pods of the cluster, when these have ended on the host.
type Retired struct {
	As   kube.Credentials // may list the pods of Node
	Node string
	Unit string
	Pods string // label selector, in the namespace kube-system
}

var _ = step.Declare[Retired]("retired", step.ReasonAddons)

func (r Retired) String() string { return "remove " + r.Unit }

// Touches returns the unit and its file.
func (r Retired) Touches() []step.Touch {
	return append(Stopped{Unit: r.Unit}.Touches(), r.file().Touches()...)
}

func (r Retired) file() step.Absent { return step.Absent{Path: step.UnitDir + r.Unit} }

// Done reports whether the unit has no file: it was never installed, or is removed.
func (r Retired) Done(ctx context.Context, h *host.Host) (bool, error) { return r.file().Done(ctx, h) }

// podsEnd is how long the pods may take to end. Another task deletes what runs them.
const podsEnd = 6 * time.Minute

// Do waits for the pods' end, and removes the unit.
func (r Retired) Do(ctx context.Context, h *host.Host) error {
	query := url.Values{"labelSelector": {r.Pods}, "fieldSelector": {"spec.nodeName=" + r.Node}}
	limited, cancel := context.WithTimeout(ctx, podsEnd)
	defer cancel()
	err := poll.Until(limited, func(ctx context.Context) (bool, error) {
		pods, err := kube.List[struct{}](kube.Reader(ctx, h.API, r.As), kube.In(kube.Pods, kube.System)+"?"+query.Encode())
		return err == nil && len(pods) == 0, err
	})
	if err != nil {
		return fmt.Errorf("wait until the pods with %s have ended: %w", r.Pods, err)
	}
	if err := h.Units.Remove(ctx, r.Unit); err != nil {
		return err
	}
	return r.file().Do(ctx, h)
}
