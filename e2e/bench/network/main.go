// SPDX-License-Identifier: Apache-2.0

// Command network runs `muster bench network` between two lab machines for each pod network, in
// clusters with few and with many Services.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/inspect"
)

func main() { os.Exit(program.Main("network", run)) }

type options struct {
	rounds, services int
	each             time.Duration
	out, lab         string
}

// few is the number of Services in the first cluster.
const few = 10

func run(ctx context.Context, args []string, out, errOut io.Writer) error {
	var o options
	flags := flag.NewFlagSet("network", flag.ContinueOnError)
	flags.SetOutput(errOut)
	flags.IntVar(&o.rounds, "rounds", 3, "how often each value is measured")
	flags.IntVar(&o.services, "services", 10_000, "number of Services in the second cluster")
	flags.DurationVar(&o.each, "time", 500*time.Millisecond, "how long each value is measured")
	flags.StringVar(&o.out, "out", "", "Markdown `file` whose section is replaced (docs/development/benchmarks.md)")
	flags.StringVar(&o.lab, "lab", "network", "`name` of the lab; one of that name is removed first")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if o.rounds < 1 || flags.NArg() > 0 {
		return errors.New("want -rounds of at least 1 and no arguments")
	}
	where, err := document.Here(ctx)
	if err != nil {
		return err
	}
	var all []result
	for _, services := range []int{few, o.services} { // a cluster keeps cni: underlay
		results, err := measure(ctx, o, services, errOut)
		if err != nil {
			return err
		}
		all = append(all, results...)
	}
	section := render(where, o, all)
	return document.Section{Name: "network", By: "e2e/bench/network"}.Publish(out, o.out, section)
}

// result is what all rounds have measured in one network.
type result struct {
	network  string
	services int
	rounds   []inspect.Bench
}

// median returns that of a value of a path, by its position.
func (r result) median(path int, value func(connectivity.Speed) float64) float64 {
	var all []float64
	for _, b := range r.rounds {
		all = append(all, value(b.Paths[path].Speed))
	}
	return document.Median(all)
}

func render(where document.Place, o options, all []result) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "## Between two nodes\n\n`go run ./e2e/bench/network -out docs/development/benchmarks.md` on commit %s; %d cores (%s),\n"+
		"Linux %s, load %s before it began. `muster bench network` between two of three lab machines that share these cores: medians of %d rounds,\n"+
		"each value for %s. Each Service has one endpoint. The path from host to host uses no pod network: compare the others with it.\n"+
		"The machines' processors are the limit, so differences that are smaller than those in its column mean nothing.\n",
		where.Commit, where.Cores, where.Model, where.Kernel, where.Load, o.rounds, o.each)
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b result) int { return position(a.network) - position(b.network) })
	paths := all[0].rounds[0].Paths
	for _, table := range []struct {
		title string
		value func(connectivity.Speed) float64
	}{
		{"Throughput, Mbit/s", func(s connectivity.Speed) float64 { return s.BitsPerSecond / 1e6 }},
		{"Latency, µs", func(s connectivity.Speed) float64 { return s.Latency * 1e6 }},
		{"Requests per second, each by a new connection", func(s connectivity.Speed) float64 { return s.RequestsPerSecond }},
	} {
		fmt.Fprintf(&b, "\n### %s\n\n| network | Services |", table.title)
		for _, p := range paths {
			fmt.Fprintf(&b, " %s |", p.Path)
		}
		fmt.Fprintf(&b, "\n|---|---|%s\n", strings.Repeat("---|", len(paths)))
		for _, r := range all {
			fmt.Fprintf(&b, "| %s | %d |", r.network, r.services)
			for i := range paths {
				fmt.Fprintf(&b, " %.0f |", r.median(i, table.value))
			}
			b.WriteByte('\n')
		}
	}
	return append(b.Bytes(), '\n')
}
