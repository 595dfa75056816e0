// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"testing"
	"time"
)

// restartAfter repeats a sample for a day. It returns the time until the first restart, or 0 without one.
func (r *record) restartAfter(s sample) time.Duration {
	for waited := period; waited < 24*time.Hour; waited += period {
		if r.hangs(s) {
			return waited
		}
	}
	return 0
}

func TestWhenAServiceIsRestarted(t *testing.T) {
	for failure, want := range map[sample]time.Duration{
		{invocation: "passed"}:              time.Minute,
		{invocation: "passed", busy: true}:  10 * time.Minute,
		{invocation: "passed", position: 2}: 2 * time.Minute,
		{invocation: "never passed"}:        0,
	} {
		var r record
		r.hangs(sample{invocation: "passed", passed: true})
		if got := r.restartAfter(failure); got != want {
			t.Errorf("%+v: restarted after %s, want %s", failure, got, want)
		}
	}
}

func TestRestartsBackOff(t *testing.T) {
	var r record
	good, bad := sample{invocation: "a", passed: true}, sample{invocation: "a"}
	for _, minutes := range []float64{1, 2, 4, 8, 16, 32, 32} {
		r.hangs(good)
		if got := r.restartAfter(bad); got.Minutes() != minutes {
			t.Errorf("restarted after %s, want %v minutes", got, minutes)
		}
	}
	if r.restartAfter(good) != 0 || r.restartAfter(bad) != time.Minute {
		t.Error("a day without failures has not reset the threshold")
	}
}
