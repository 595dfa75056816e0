// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestHealing(t *testing.T) {
	f := fault{limit: time.Minute, calm: 10 * time.Second}
	for name, c := range map[string]struct {
		brokenFrom, brokenUntil, want time.Duration
		healed                        bool
	}{
		"at once":                  {want: checkPause, healed: true},
		"late":                     {brokenUntil: 20 * time.Second, want: 20 * time.Second, healed: true},
		"broken after a good time": {brokenFrom: 5 * time.Second, brokenUntil: 30 * time.Second, want: 30 * time.Second, healed: true},
		"never":                    {brokenUntil: time.Hour, want: f.limit},
	} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			after, healed := healing(t.Context(), f, func(context.Context) error {
				if now := time.Since(begun); now >= c.brokenFrom && now < c.brokenUntil {
					return errors.New("broken")
				}
				return nil
			})
			if after != c.want || healed != c.healed {
				t.Errorf("%s: got %s, %t; want %s, %t", name, after, healed, c.want, c.healed)
			}
		})
	}
}
