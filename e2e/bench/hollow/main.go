// SPDX-License-Identifier: Apache-2.0

// Command hollow measures a control plane with hollow nodes, whose kubelets are real and whose containers are not: how
// latency, CPU time and memory grow with their number, and what a lost rack, the return of all nodes at once and a
// client that lists everything do to the API and to healthy pods.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/e2e/program"
)

func main() { os.Exit(program.Main("hollow", run)) }

type options struct {
	rack, most, pods int
	failing          int
	window           time.Duration
	compare          bool
	out, lab, only   string
}

func run(ctx context.Context, args []string, out, errOut io.Writer) error {
	var o options
	flags := flag.NewFlagSet("hollow", flag.ContinueOnError)
	flags.SetOutput(errOut)
	flags.IntVar(&o.rack, "rack", 20, "nodes in each rack")
	flags.IntVar(&o.most, "most", 400, "nodes at most; there are fewer if this computer is busy before")
	flags.IntVar(&o.failing, "failing", 60, "nodes of the cluster with the failures, which has to leave some of the CPU free")
	flags.IntVar(&o.pods, "pods", 3, "pods for each node")
	flags.DurationVar(&o.window, "window", 15*time.Second, "how long each number of nodes, and the client that lists, are measured")
	flags.BoolVar(&o.compare, "compare", true, "repeat two of the failures without muster's protection")
	flags.StringVar(&o.only, "only", "", "the one `section` to measure: hollow (the curve) or avalanches")
	flags.StringVar(&o.out, "out", "", "Markdown `file` whose section is replaced (docs/development/benchmarks.md)")
	flags.StringVar(&o.lab, "lab", "hollow", "`name` of the lab; one of that name is removed first")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if o.rack < 1 || min(o.most, o.failing) < 2*o.rack || o.failing%o.rack != 0 || o.pods < 2 || o.window < time.Second || flags.NArg() > 0 {
		return errors.New("want a -rack of at least 1, -pods of at least 2, -most and -failing of at least two whole racks, a -window of at least 1s, and no arguments")
	}
	return o.publish(ctx, out, errOut)
}

// publish measures the sections.
func (o options) publish(ctx context.Context, out, errOut io.Writer) error {
	sections := map[string]func(*bench, document.Place) ([]byte, error){
		"avalanches": func(b *bench, where document.Place) ([]byte, error) {
			found, err := b.failures(ctx)
			return renderFailures(where, o, found), err
		},
		"hollow": func(b *bench, where document.Place) ([]byte, error) {
			curve, err := b.curve(ctx)
			return renderCurve(where, o, curve), err
		},
	}
	names := slices.Sorted(maps.Keys(sections))
	if o.only != "" {
		if sections[o.only] == nil {
			return fmt.Errorf("-only %s: want one of %s", o.only, strings.Join(names, ", "))
		}
		names = []string{o.only}
	}
	for _, name := range names { // each has its own cluster: the failures would leave their memory in the curve
		where, err := document.Here(ctx)
		if err != nil {
			return err
		}
		if err := withCluster(ctx, o, errOut, func(b *bench) error {
			text, err := sections[name](b, where)
			if err != nil {
				return err
			}
			return document.Section{Name: name, By: "e2e/bench/hollow"}.Publish(out, o.out, text)
		}); err != nil {
			return err
		}
	}
	return nil
}
