// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

// A caller that loses interest must not make a host fail for all others. One that gives up on the host must.
func TestOnceForgetsOnlyACanceledAttempt(t *testing.T) {
	for cause, want := range map[error]error{context.Canceled: nil, context.DeadlineExceeded: context.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			var o once[int]
			ctx, cancel := context.WithCancelCause(t.Context())
			go func() {
				_, _ = o.get(ctx, func() (int, error) {
					<-ctx.Done()
					return 0, context.Cause(ctx)
				})
			}()
			synctest.Wait()
			waited := make(chan error)
			go func() {
				_, err := o.get(t.Context(), func() (int, error) { return 1, nil })
				waited <- err
			}()
			synctest.Wait()
			cancel(cause)
			if err := <-waited; !errors.Is(err, want) {
				t.Errorf("after %q the second caller got %v, want %v", cause, err, want)
			}
		})
	}
}
