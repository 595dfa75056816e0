// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
)

// growthHosts are the default sizes of the fleets that --growth compares.
func growthHosts() []int { return []int{300, 3000} }

// series is the runs of plan on fleets of one size.
type series struct {
	hosts int
	runs  []cost
}

// growth compares the plans of two sizes.
type growth struct{ small, large series }

// measureGrowth runs plan o.runs times for both of o.hosts. The sizes take turns, as the speed of a computer may drift.
func (o options) measureGrowth(ctx context.Context) (growth, error) {
	g := growth{series{hosts: o.hosts[0]}, series{hosts: o.hosts[1]}}
	for range o.runs {
		for _, s := range []*series{&g.small, &g.large} {
			c, err := o.planFresh(ctx, s.hosts)
			if err != nil {
				return g, fmt.Errorf("%d hosts: %w", s.hosts, err)
			}
			s.runs = append(s.runs, c)
		}
	}
	return g, nil
}

// planFresh measures plan on a new fleet without a cluster.
func (o options) planFresh(ctx context.Context, hosts int) (cost, error) {
	f, stop, err := o.start(hosts)
	if err != nil {
		return cost{}, err
	}
	defer stop()
	// muster does not index a known_hosts that has changed in the last seconds, which would be much of a short run.
	earlier := time.Now().Add(-time.Hour)
	if err := os.Chtimes(f.KnownHostsPath(), earlier, earlier); err != nil {
		return cost{}, err
	}
	debug.FreeOSMemory() // so that no fleet collects the garbage of the one before, or uses its pages
	c, _, err := o.run(f, o.command(ctx, f, preview))
	if broken := f.Violations(); len(broken) > 0 {
		err = errors.Join(err, errors.New(strings.Join(broken, "; ")))
	}
	return c, err
}

// quantity is a row of the table.
type quantity struct {
	title  string
	format string
	of     func(cost) float64
}

func wallSeconds(c cost) float64 { return c.wall.Seconds() }

func (s series) values(of func(cost) float64) []float64 {
	var all []float64
	for _, c := range s.runs {
		all = append(all, of(c))
	}
	return all
}

func (s series) cell(q quantity) string {
	all := s.values(q.of)
	return fmt.Sprintf("**"+q.format+"** ("+q.format+", "+q.format+")", document.Median(all), slices.Min(all), slices.Max(all))
}

// ratio divides the median of the large fleet by that of the small one.
func (g growth) ratio(of func(cost) float64) float64 {
	return document.Median(g.large.values(of)) / document.Median(g.small.values(of))
}

const growthConditions = `The hosts are fake, as in [Many hosts](#many-hosts), and fresh: no cluster is installed, and each run has a new fleet. So plan logs in, copies muster-node,
gathers facts, and checks each task of the install. The hosts share the cores with muster, so the time includes their work. known_hosts has plain names.
`

func (g growth) render(where document.Place) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "## Growth of a plan\n\n%s\n", where.Measured("go run ./e2e/bench/fleet --growth"))
	fmt.Fprintf(&b, "`muster plan` with both sizes in turn; medians of %d runs, with the lowest and the highest value.\n\n", len(g.small.runs))
	fmt.Fprintf(&b, "| | %d hosts | %d hosts | ratio |\n|---|---|---|---|\n", g.small.hosts, g.large.hosts)
	for _, q := range []quantity{
		{"time, s", "%.1f", wallSeconds},
		{"CPU time of muster, s", "%.1f", func(c cost) float64 { return c.cpu.Seconds() }},
		{"CPU time of the hosts, s", "%.1f", func(c cost) float64 { return c.hostsCPU.Seconds() }},
		{"peak memory of muster, MB", "%.0f", func(c cost) float64 { return float64(c.memory) / 1e6 }},
	} {
		fmt.Fprintf(&b, "| %s | %s | %s | **%.1f** |\n", q.title, g.small.cell(q), g.large.cell(q), g.ratio(q.of))
	}
	b.WriteString("\n" + growthConditions)
	return b.Bytes()
}

func (g growth) section() document.Section {
	headline := document.Headline{
		What:  fmt.Sprintf("%d fresh hosts, plan", g.large.hosts),
		Peer:  fmt.Sprintf("muster with %d hosts", g.small.hosts),
		Ratio: g.ratio(wallSeconds),
	}
	return document.Section{Name: "growth", By: "e2e/bench/fleet", Headlines: []document.Headline{headline}}
}
