// SPDX-License-Identifier: Apache-2.0

// Command conformance runs Kubernetes' own end-to-end tests against a cluster that
// muster installed on lab machines: the [Conformance] specs of every SIG, and all
// of sig-network. It writes the results, with the reasons of failures and skips,
// into a section of a Markdown file.
//
// The tests are upstream's, built unchanged from their module (suite/go.mod
// pins it); so are the programs in the images that they run. Each process runs
// a few specs and has a time limit. Results are kept, so a run that was cut goes
// on where it stopped; -fresh begins again.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/e2e/program"
)

func main() { os.Exit(program.Main("conformance", run)) }

// options are the command line.
type options struct {
	out    string
	lab    string
	focus  *regexp.Regexp
	again  bool
	fresh  bool
	keep   bool
	atOnce int
	batch  int
	limit  time.Duration
	budget time.Duration
}

func parse(args []string, errOut io.Writer) (options, error) {
	o := options{focus: regexp.MustCompile("")}
	flags := flag.NewFlagSet("conformance", flag.ContinueOnError)
	flags.SetOutput(errOut)
	flags.StringVar(&o.out, "out", "", "Markdown file whose section is replaced (docs/development/conformance.md)")
	flags.StringVar(&o.lab, "lab", "conformance", "name of the lab; one of that name is removed first, unless -keep")
	flags.Func("focus", "run only specs that this regular expression matches", func(s string) (err error) {
		o.focus, err = regexp.Compile(s)
		return err
	})
	flags.BoolVar(&o.again, "again", false, "run specs again that did not pass")
	flags.BoolVar(&o.fresh, "fresh", false, "forget all earlier results")
	flags.BoolVar(&o.keep, "keep", false, "leave the lab running, and use the one that was left")
	flags.IntVar(&o.atOnce, "at-once", 6, "processes that run at the same time, besides those of specs that only wait; serial specs run alone")
	flags.IntVar(&o.batch, "batch", 6, "[Conformance] specs of one process: its start takes seconds, its results come at its end")
	// The longest specs wait for 15 pods to end, one after the other, for a minute each.
	flags.DurationVar(&o.limit, "limit", 30*time.Minute, "how long one spec may take, on average over its process")
	flags.DurationVar(&o.budget, "budget", 4*time.Hour, "how long the lab may run; specs that have not ended by then are left for another run")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if flags.NArg() > 0 || o.atOnce < 1 || o.batch < 1 || o.limit <= 0 || o.budget <= 0 {
		return o, errors.New("want no arguments, -at-once and -batch of at least 1, and positive times")
	}
	return o, nil
}

// run is the program.
func run(ctx context.Context, args []string, out, errOut io.Writer) error {
	o, err := parse(args, errOut)
	if err != nil {
		return err
	}
	here, err := document.Here(ctx)
	if err != nil {
		return err
	}
	say := newSay(errOut)
	w, cleanUp, err := prepare(ctx, say)
	if err != nil {
		return err
	}
	defer cleanUp()
	specs, err := w.suite.specs(ctx)
	if err != nil {
		return err
	}
	results, err := openResults(w.resultsDir(), o.fresh)
	if err != nil {
		return err
	}
	if err := w.runAll(ctx, o, specs, results); err != nil {
		return err
	}
	section, err := render(w.describe(here), specs, results.all())
	if err != nil {
		return err
	}
	if o.out == "" {
		_, err = out.Write(section)
		return err
	}
	return document.Section{Name: "conformance", By: "e2e/conformance"}.Replace(o.out, section)
}

// newSay gives a function that reports progress with the time since the start.
func newSay(out io.Writer) func(format string, args ...any) {
	start := time.Now()
	return func(format string, args ...any) {
		fmt.Fprintf(out, "%8.1fs  %s\n", time.Since(start).Seconds(), fmt.Sprintf(format, args...))
	}
}
