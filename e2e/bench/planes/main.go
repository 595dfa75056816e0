// SPDX-License-Identifier: Apache-2.0

// Command planes measures several control planes: how long the install of three with two
// workers takes, how long clients cannot write when one of them loses its power, and how
// long the replacement of one takes.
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
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/e2e/program"
)

func main() { os.Exit(program.Main("planes", run)) }

type options struct {
	rounds int
	out    string
	lab    string
}

func run(ctx context.Context, args []string, out, errOut io.Writer) error {
	var o options
	flags := flag.NewFlagSet("planes", flag.ContinueOnError)
	flags.SetOutput(errOut)
	flags.IntVar(&o.rounds, "rounds", 20, "how often a control plane loses its power")
	flags.StringVar(&o.out, "out", "", "Markdown `file` whose section is replaced (docs/development/benchmarks.md)")
	flags.StringVar(&o.lab, "lab", "planes", "`name` of the lab; one of that name is removed first")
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
	r, err := measure(ctx, o, errOut)
	if err != nil {
		return err
	}
	section := render(where, r)
	return document.Section{Name: "planes", By: "e2e/bench/planes"}.Publish(out, o.out, section)
}

// results are the times that were measured.
type results struct {
	init, apply, replace time.Duration
	cuts                 []cut
}

// cut is a power cut of one control plane.
type cut struct {
	leader  bool            // whether its member led etcd
	windows []time.Duration // by way: the longest time without an answer
}

// ways are how clients reach the API.
var ways = []string{"the local address of a node", "the virtual address, from outside"}

func render(where document.Place, r results) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "## Several control planes\n\n`go run ./e2e/bench/planes -out docs/development/benchmarks.md` on commit %s; %d cores (%s),\n"+
		"Linux %s, load %s before it began. Five lab machines share these cores: three control planes and two workers.\n\n",
		where.Commit, where.Cores, where.Model, where.Kernel, where.Load)
	fmt.Fprintf(&b, "| | seconds |\n|---|---|\n| `muster init` | %s |\n| `muster apply` with nothing to do | %s |\n| `muster replace` of a control plane with a new disk | %s |\n\n",
		seconds(r.init), seconds(r.apply), seconds(r.replace))
	fmt.Fprintf(&b, "A control plane lost its power %d times. The longest time in which a client that writes all the time got no answer, in seconds:\n\n"+
		"| client | median | worst | median when it led etcd | median when it did not |\n|---|---|---|---|---|\n", len(r.cuts))
	for i, way := range ways {
		of := func(which func(cut) bool) []time.Duration {
			var all []time.Duration
			for _, c := range r.cuts {
				if which(c) {
					all = append(all, c.windows[i])
				}
			}
			return all
		}
		all := of(func(cut) bool { return true })
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s |\n", way, seconds(document.Median(all)), seconds(slices.Max(all)),
			seconds(document.Median(of(func(c cut) bool { return c.leader }))), seconds(document.Median(of(func(c cut) bool { return !c.leader }))))
	}
	return append(b.Bytes(), '\n')
}

func seconds(d time.Duration) string {
	if d == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f", d.Seconds())
}
