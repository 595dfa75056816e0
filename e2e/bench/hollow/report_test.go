// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
)

func TestRender(t *testing.T) {
	latencies := []time.Duration{time.Millisecond, 2 * time.Millisecond, 3 * time.Millisecond, probeTimeout}
	got := string(renderCurve(document.Place{}, options{}, []point{
		{100, sample{latencies: latencies, failed: 1, plane: 0.2, serverMiB: 400, othersMiB: 210}},
		{200, sample{plane: 0.3, serverMiB: 500, othersMiB: 220}},
	}))
	flood := failure{name: "flood", sample: sample{latencies: latencies[:3:3]}, evicted: map[string]int{ordinary: 7, early: 9}}
	flood.add(time.Millisecond, false)
	flood.add(probeTimeout, false)
	got += string(renderFailures(document.Place{}, options{}, []failure{flood}))
	for _, want := range []string{
		"| 100 | 2 | 5000 | 1 | 0.20 | 400 | 210 |", "| *1000, extrapolated* | | | | *1.1* | *1300* | *300* |", "| flood | Kubernetes' | 2 of 5 | 1 | 3 | 5000 | 7 | 9 | 0 |",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}

func TestNodesGrowWhileTheyAreCarried(t *testing.T) {
	o := options{rack: 10, most: 100}
	for name, c := range map[string]struct {
		busy [2]float64 // with 20 and with 40 nodes
		want int
	}{
		"idle": {[2]float64{0.1, 0.2}, 8}, "nearly full": {[2]float64{0.25, 0.5}, 6}, "full": {[2]float64{0.4, 0.79}, 4}, "overloaded": {[2]float64{1, 0.9}, 4},
	} {
		if got := next([]point{{20, sample{plane: c.busy[0]}}, {40, sample{computer: c.busy[1]}}}, o); got != c.want {
			t.Errorf("%s: %d racks, want %d", name, got, c.want)
		}
	}
}
