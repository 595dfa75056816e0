// SPDX-License-Identifier: Apache-2.0

package contact

import (
	"strconv"
	"testing"
	"time"
)

func TestVerdictsAreHeld(t *testing.T) {
	const forever = 3600
	for _, test := range []struct {
		name            string
		workers, silent int
		shared, stall   bool
		outage          int // seconds
		// from and to limit the second after the start of the outage in which a verdict first passes.
		from, to int
	}{
		{name: "one of two workers dies", workers: 2, silent: 1, outage: forever, from: 14, to: 14},
		{name: "the only worker dies, and a control plane has pods", workers: 1, silent: 1, shared: true, outage: forever, from: 14, to: 14},
		{name: "there are no workers", shared: true, from: 14, to: 14},
		{name: "the only worker dies", workers: 1, silent: 1, outage: forever, from: 45, to: 52},
		{name: "all workers die, and a control plane has pods", workers: 2, silent: 2, shared: true, outage: forever, from: 45, to: 52},
		{name: "cut off briefly", workers: 2, silent: 2, outage: 25, from: 55, to: 65},
		{name: "cut off for 15 minutes", workers: 50, silent: 50, outage: 900, from: 930, to: 940},
		{name: "etcd elects a leader", shared: true, stall: true, outage: 5, from: 14, to: 14},
		{name: "etcd stalls for 15 minutes", shared: true, stall: true, outage: 900, from: 930, to: 940},
	} {
		s := state{workers: map[string]time.Time{}, shared: test.shared}
		var lease time.Time
		second := -100
		for ; second < forever; second++ {
			now := time.Unix(int64(second), 0)
			away := second >= 0 && second < test.outage
			for i := range test.workers {
				if (second+i)%2 == 0 && (!away || i >= test.silent) {
					s.workers[strconv.Itoa(i)] = now
				}
			}
			if second%3 == 0 && (!away || !test.stall) {
				if at, ok := s.confirmed(now); ok {
					lease = at
				}
				s.served(now)
			}
			if second >= 14 && now.Sub(lease) <= 10*time.Second {
				break
			}
		}
		if second < test.from || second > test.to {
			t.Errorf("%s: a verdict passes after %d s, want %d to %d", test.name, second, test.from, test.to)
		}
	}
}
