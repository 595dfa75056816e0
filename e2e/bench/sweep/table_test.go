// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/program"
)

// cost is what one call has taken.
type cost struct {
	program.Usage
	written int64 // bytes, on the hosts and in the API
}

// table has the costs of calls, one for each size of an input.
type table struct {
	calls []string // in the order in which they ran first
	costs map[string][]cost
}

func (t *table) add(call string, c cost) {
	if t.costs == nil {
		t.costs = map[string][]cost{}
	}
	if !slices.Contains(t.calls, call) {
		t.calls = append(t.calls, call)
	}
	t.costs[call] = append(t.costs[call], c)
}

// quantity is a column of the table.
type quantity struct {
	name, format string
	of           func(cost) float64
	noise        float64 // smaller values are not flagged
}

var quantities = []quantity{
	{"time", "%.2f", func(c cost) float64 { return c.Wall.Seconds() }, 1},
	{"memory", "%.0f", func(c cost) float64 { return float64(c.Memory) / 1e6 }, 100},
	{"written", "%.2f", func(c cost) float64 { return float64(c.written) / 1e6 }, 1},
}

// steep is the growth that is flagged for a tenfold input. It leaves room for noise and for sorting.
const steep = 15

// flags returns the quantities that grow faster than the input.
func flags(costs []cost) (names []string) {
	for _, q := range quantities {
		for i := 1; i < len(costs); i++ {
			if value := q.of(costs[i]); value > q.noise && value > steep*q.of(costs[i-1]) {
				names = append(names, q.name)
			}
		}
	}
	return slices.Compact(names)
}

func (t *table) String() string {
	var text strings.Builder
	text.WriteString("| call | time, s | memory, MB | written, MB | grows faster than the input |\n|---|--:|--:|--:|---|\n")
	for _, call := range t.calls {
		fmt.Fprintf(&text, "| %s ", call)
		for _, q := range quantities {
			var values []string
			for _, c := range t.costs[call] {
				values = append(values, fmt.Sprintf(q.format, q.of(c)))
			}
			fmt.Fprintf(&text, "| %s ", strings.Join(values, " / "))
		}
		fmt.Fprintf(&text, "| %s |\n", strings.Join(flags(t.costs[call]), ", "))
	}
	return text.String()
}

func TestTableFlagsWhatGrowsFasterThanItsInput(t *testing.T) {
	var all table
	for _, n := range []int64{1, 10, 100} {
		all.add("linear", cost{program.Usage{Wall: time.Duration(n) * time.Second, Memory: n * 2e6}, n * 1e6})
		all.add("quadratic", cost{program.Usage{Wall: time.Duration(n*n) * time.Microsecond, Memory: n * n * 1e6}, n * n * 1e6})
	}
	for _, want := range []string{
		"| linear | 1.00 / 10.00 / 100.00 | 2 / 20 / 200 | 1.00 / 10.00 / 100.00 |  |\n",
		"| quadratic | 0.00 / 0.00 / 0.01 | 1 / 100 / 10000 | 1.00 / 100.00 / 10000.00 | memory, written |\n",
	} {
		if !strings.Contains(all.String(), want) {
			t.Errorf("no %q in\n%s", want, &all)
		}
	}
}
