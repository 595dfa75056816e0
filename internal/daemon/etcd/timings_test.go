// SPDX-License-Identifier: Apache-2.0

package etcd_test

import (
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/etcd"
)

func TestTimings(t *testing.T) {
	const ms = time.Millisecond
	for name, test := range map[string]struct{ current, rtt, fsync, heartbeat time.Duration }{
		"not measured":                 {0, 0, 0, etcd.DefaultHeartbeat},
		"one data centre":              {0, 1 * ms, 10 * ms, 100 * ms},
		"slow disk":                    {0, 1 * ms, 150 * ms, 200 * ms},
		"another continent":            {0, 300 * ms, 20 * ms, 400 * ms},
		"more than etcd accepts":       {0, time.Minute, time.Minute, 5 * time.Second},
		"runs, and is not measured":    {400 * ms, 0, 0, 400 * ms},
		"runs, a little slower now":    {100 * ms, 90 * ms, 10 * ms, 100 * ms},
		"runs, and is too short":       {100 * ms, 150 * ms, 20 * ms, 200 * ms},
		"runs, a little faster now":    {400 * ms, 150 * ms, 10 * ms, 400 * ms},
		"runs, and is much too long":   {400 * ms, 1 * ms, 10 * ms, 100 * ms},
		"runs with a value of no step": {150 * ms, 1 * ms, 10 * ms, 150 * ms},
	} {
		heartbeat, election := etcd.Timings(test.current, test.rtt, test.fsync)
		if heartbeat != test.heartbeat || election != 10*heartbeat {
			t.Errorf("%s: got %s and %s, want %s", name, heartbeat, election, test.heartbeat)
		}
		c := example()
		c.Heartbeat, c.Election = heartbeat, election
		if _, err := c.Render(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// What was planned from a measurement stays if the next one is up to a third higher, or
// half of it.
func FuzzTimingsAreStable(f *testing.F) {
	f.Add(uint32(1000), uint32(2000), uint8(0))
	f.Add(uint32(133_000), uint32(1), uint8(255))
	f.Fuzz(func(t *testing.T, rtt, fsync uint32, noise uint8) {
		trip, disk := time.Duration(rtt%5_000_000+1)*time.Microsecond, time.Duration(fsync%5_000_000)*time.Microsecond
		before, _ := etcd.Timings(0, trip, disk)
		percent := 50 + time.Duration(noise)%84
		if after, _ := etcd.Timings(before, max(1, trip*percent/100), disk*percent/100); after != before {
			t.Errorf("round trip %s and fsync %s, then %d %% of that: %s became %s", trip, disk, percent, before, after)
		}
	})
}
