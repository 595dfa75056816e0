// SPDX-License-Identifier: Apache-2.0

// Command addons switches the add-ons on one after another in a cluster of two lab machines, and
// measures how long each takes to start, and its memory.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/e2e/program"
)

func main() { os.Exit(program.Main("addons", run)) }

type options struct {
	settle   time.Duration
	out, lab string
}

func run(ctx context.Context, args []string, out, errOut io.Writer) error {
	var o options
	flags := flag.NewFlagSet("addons", flag.ContinueOnError)
	flags.SetOutput(errOut)
	flags.DurationVar(&o.settle, "settle", 3*time.Minute, "how long all add-ons run before their memory is read")
	flags.StringVar(&o.out, "out", "", "Markdown `file` whose section is replaced (docs/development/benchmarks.md)")
	flags.StringVar(&o.lab, "lab", "addons", "`name` of the lab; one of that name is removed first")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return errors.New("want no arguments")
	}
	where, err := document.Here(ctx)
	if err != nil {
		return err
	}
	results, err := measure(ctx, o, errOut)
	if err != nil {
		return err
	}
	section := render(where, o, results)
	return document.Section{Name: "addons", By: "e2e/bench/addons"}.Publish(out, o.out, section)
}

// result is what was measured of one add-on.
type result struct {
	addon      string
	apply      time.Duration
	ready      time.Duration // from the creation of a pod, for the slowest one
	containers []container
}

// container is one of an add-on's workloads. Sizes are in bytes.
type container struct {
	name                       string // WORKLOAD/CONTAINER
	workingSet, request, limit int64  // the largest of all its pods
}

func render(where document.Place, o options, all []result) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "## Add-ons\n\n`go run ./e2e/bench/addons -out docs/development/benchmarks.md` on commit %s; %d cores (%s),\n"+
		"Linux %s, load %s before it began. One run, with two lab machines. The add-ons are switched on one after another: `muster apply` uploads the\n"+
		"images, and waits until the pods are ready. Memory is the working set that the kubelet reports %s after the last one, in an idle cluster.\n\n"+
		"| add-on | `muster apply`, s | pods ready after, s | container | memory, MiB | request | limit |\n|---|---|---|---|---|---|---|\n",
		where.Commit, where.Cores, where.Model, where.Kernel, where.Load, o.settle)
	for _, r := range all {
		start := fmt.Sprintf("| %s | %.0f | %.0f |", r.addon, r.apply.Seconds(), r.ready.Seconds())
		for _, c := range r.containers {
			fmt.Fprintf(&b, "%s %s | %d | %d | %d |\n", start, c.name, c.workingSet>>20, c.request>>20, c.limit>>20)
			start = "| | | |"
		}
	}
	return append(b.Bytes(), '\n')
}
