// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
)

func TestGrowthHasTheMediansOfEachQuantity(t *testing.T) {
	run := func(wall, cpu int) cost {
		return cost{wall: time.Duration(wall) * time.Second, cpu: time.Duration(cpu) * time.Second, hostsCPU: time.Second, memory: 1e6}
	}
	g := growth{
		series{300, []cost{run(6, 2), run(4, 3), run(5, 1)}},
		series{3000, []cost{run(45, 30), run(60, 21), run(40, 20)}},
	}
	text := string(g.render(document.Place{}))
	for _, want := range []string{
		"| time, s | **5.0** (4.0, 6.0) | **45.0** (40.0, 60.0) | **9.0** |\n",
		"| CPU time of muster, s | **2.0** (1.0, 3.0) | **21.0** (20.0, 30.0) | **10.5** |\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	if got := g.section().Headlines[0].Ratio; got != 9 {
		t.Errorf("the headline has %v, want 9", got)
	}
}
