// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
)

func TestRepeatKeepsTheCauseBeforeItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*pauseTime)
		defer cancel()
		calls := 0
		err := repeat(ctx, func(ctx context.Context) error {
			if calls++; calls == 1 {
				return syscall.ENETUNREACH
			}
			<-ctx.Done()
			return ctx.Err()
		})
		if !errors.Is(err, syscall.ENETUNREACH) || calls < 2 {
			t.Errorf("%v after %d calls", err, calls)
		}
	})
}
