// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
)

var errStuck = errors.New("the release does not become ready")

// deployWatching is deploy, and reports what helm waits for. If a workload is stuck it stops helm, which leaves a revision for unblock.
func (c Chart) deployWatching(ctx context.Context, h *host.Host, last revision, report func(string)) error {
	const interval = 3 * time.Second
	watched, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watching := watch{host: h, as: c.As, grows: c.Grows}
	begun := h.Now().Truncate(time.Second)
	reported, at := "its pods and hooks", time.Now()
	report(reported)
	stop := poll.Every(interval, func() {
		pending, _ := c.pending(watched, h, last, begun) // helm reports an API server that fails
		waitsFor, err := watching.look(watched, pending)
		if err != nil {
			cancel(fmt.Errorf("%w: %s", errStuck, c.redacted(err.Error())))
		}
		if waitsFor = cmp.Or(c.redacted(waitsFor), reported); waitsFor != reported || time.Since(at) >= step.SignOfLife {
			report(waitsFor)
			reported, at = waitsFor, time.Now()
		}
	})
	err := c.deploy(watched, h, last)
	cause := context.Cause(watched)
	cancel(nil)
	stop()
	if err != nil && errors.Is(cause, errStuck) {
		return cause
	}
	return err
}

// pending returns what helm waits for in the release's namespace: the Jobs of hooks that it has begun, or else the workloads.
func (c Chart) pending(ctx context.Context, h *host.Host, before revision, begun time.Time) (all []workload.Workload, _ error) {
	if now, err := c.last(ctx, h); err != nil || now.number <= before.number {
		return nil, err
	}
	get := kube.Reader(ctx, h.API, c.As)
	err := kube.Each(get, kube.In(kube.Jobs, c.Namespace), func(w workload.Workload) {
		w.Kind = workload.Job
		ended := w.RolledOut() || w.Status.Conditions.True("Failed")
		if w.Metadata.Annotations["helm.sh/hook"] != "" && !w.Metadata.CreationTimestamp.Before(begun) && !ended {
			all = append(all, w)
		}
	})
	if err != nil || len(all) > 0 || c.NoWait {
		return all, err
	}
	err = workload.Each(get, c.Namespace, func(w workload.Workload) {
		if w.Metadata.Annotations["meta.helm.sh/release-name"] == c.Name && !w.RolledOut() {
			all = append(all, w)
		}
	})
	return all, err
}
