// SPDX-License-Identifier: Apache-2.0

// Command hollow measures a control plane with hollow nodes, whose kubelets are real and whose containers are not: how
// latency, CPU time and memory grow with their number, and what a lost rack, the return of all nodes at once and a
// client that lists everything do to the API and to healthy pods.
package main

import (
	"context"
	"errors"
	"flag"
	"io"
	"os"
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
	out, lab         string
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
	flags.StringVar(&o.out, "out", "", "Markdown `file` whose section is replaced (docs/benchmarks.md)")
	flags.StringVar(&o.lab, "lab", "hollow", "`name` of the lab; one of that name is removed first")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if o.rack < 1 || min(o.most, o.failing) < 2*o.rack || o.failing%o.rack != 0 || o.pods < 1 || o.window < time.Second || flags.NArg() > 0 {
		return errors.New("want a -rack and -pods of at least 1, -most and -failing of at least two whole racks, a -window of at least 1s, and no arguments")
	}
	where, err := document.Here(ctx)
	if err != nil {
		return err
	}
	r, err := measure(ctx, o, errOut)
	if err != nil {
		return err
	}
	return document.Section{Name: "hollow", By: "e2e/bench/hollow"}.Publish(out, o.out, render(where, o, r))
}
