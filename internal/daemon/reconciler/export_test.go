// SPDX-License-Identifier: Apache-2.0

package reconciler

import (
	"context"
	"errors"
)

// Hear lists the cluster's nodes once, as Run does all the time.
func (r *Reconciler) Hear(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := r.peers.follow(ctx, r.API, r.As, cancel); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}
