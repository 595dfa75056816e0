// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/inspect"
)

func TestRender(t *testing.T) {
	rounds := func(mbits ...float64) (all []inspect.Bench) {
		for _, m := range mbits {
			all = append(all, inspect.Bench{Paths: []inspect.BenchPath{{Path: "pod to pod", Speed: connectivity.Speed{BitsPerSecond: m * 1e6}}}})
		}
		return all
	}
	got := string(render(document.Place{}, options{}, []result{
		{"vxlan", 10, rounds(900, 100, 300)}, {"direct", 10, rounds(5)}, {"vxlan", 10000, rounds(7)},
	}))
	if want := "| network | Services | pod to pod |\n|---|---|---|\n| vxlan | 10 | 300 |\n| vxlan | 10000 | 7 |\n| direct | 10 | 5 |\n"; !strings.Contains(got, want) {
		t.Errorf("no\n%s\nin\n%s", want, got)
	}
}
