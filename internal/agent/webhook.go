// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
)

// webhookTimeout is how long other tasks of a run may take to start the node and the pod of a webhook.
const webhookTimeout = 6 * time.Minute

// admitted repeats a part of a step while an admission webhook does not answer, and returns its last error.
func (e applier) admitted(ctx context.Context, s step.Step, try func() error) error {
	err := try()
	if !kube.IsWebhookDown(err) {
		return err
	}
	_ = e.waiting(ctx, s, func(ctx context.Context, report func(string)) error { // err has the result
		return poll.Within(ctx, webhookTimeout, report, func(context.Context) (string, error) {
			if err = try(); kube.IsWebhookDown(err) {
				return err.Error(), nil
			}
			return "", nil
		})
	})
	return err
}
