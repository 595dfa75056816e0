// SPDX-License-Identifier: Apache-2.0

// Command shim measures muster's shim beside containerd's own, with the same
// runtime, on this computer. It takes containerd's part itself, so what it sees is
// the shim alone. The contenders take turns, and numbers are medians.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
)

func main() { os.Exit(program.Main("bench", run)) }

type options struct {
	programs string
	runtime  string
	out      string
	rounds   int
	pods     int
	output   bool
}

func run(ctx context.Context, args []string, out, errOut io.Writer) error {
	var o options
	flags := flag.NewFlagSet("shim", flag.ContinueOnError)
	flags.SetOutput(errOut)
	flags.StringVar(&o.programs, "programs", "bin", "`directory` with runc and containerd-shim-runc-v2 (muster bundle extract)")
	flags.StringVar(&o.runtime, "runtime", "runc", "OCI `runtime` in that directory")
	flags.StringVar(&o.out, "out", "", "Markdown `file` whose shim section is replaced (docs/development/benchmarks.md)")
	flags.IntVar(&o.rounds, "rounds", 40, "containers of each contender")
	flags.IntVar(&o.pods, "pods", 100, "most pods at a time, of two containers each; 0 leaves memory out")
	flags.BoolVar(&o.output, "only-output", false, "measure only how fast a container's output is passed on")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if o.rounds < 1 || o.pods < 0 || flags.NArg() > 0 {
		return errors.New("-rounds must be at least 1 and -pods at least 0; there are no arguments")
	}
	if o.output && o.out != "" {
		return errors.New("-only-output cannot be used with -out, which replaces the whole section")
	}
	if os.Geteuid() != 0 {
		return errors.New("containers need root")
	}
	where, err := document.Here(ctx)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "bench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	built, err := shimtest.Build(dir)
	if err != nil {
		return err
	}
	programs, err := filepath.Abs(o.programs)
	if err != nil {
		return err
	}
	contenders, stop, err := contenders(built.Shim, programs, o.runtime)
	defer stop()
	if err != nil {
		return err
	}
	if o.output {
		return printOutput(ctx, out, contenders)
	}
	results, err := measure(ctx, o, contenders, errOut)
	if err != nil {
		return err
	}
	section := render(where, o, results)
	return document.Section{Name: "shim", By: "e2e/bench/shim", Headlines: headlines(results[0], results[len(results)-1])}.Publish(out, o.out, section)
}

// printOutput measures and prints only the table of the output.
func printOutput(ctx context.Context, out io.Writer, all []contender) error {
	results := newResults(all)
	if err := measureOutput(ctx, all, results); err != nil {
		return err
	}
	var b bytes.Buffer
	outputTable(&b, results)
	_, err := b.WriteTo(out)
	return err
}
