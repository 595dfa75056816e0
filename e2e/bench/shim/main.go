// SPDX-License-Identifier: Apache-2.0

// Command shim measures muster's shim beside containerd's own, with the same
// runtime, on this computer. It takes containerd's part itself, so what it sees is
// the shim alone. The contenders take turns, and numbers are medians.
package main

import (
	"context"
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/shim/shimtest"
)

func main() { os.Exit(program.Main("bench", run)) }

type options struct {
	programs string
	runtime  string
	out      string
	rounds   int
	pods     int
}

func run(ctx context.Context, args []string, out, errOut io.Writer) error {
	var o options
	flags := flag.NewFlagSet("shim", flag.ContinueOnError)
	flags.SetOutput(errOut)
	flags.StringVar(&o.programs, "programs", "bin", "`directory` with runc and containerd-shim-runc-v2 (muster bundle extract)")
	flags.StringVar(&o.runtime, "runtime", "runc", "OCI `runtime` in that directory")
	flags.StringVar(&o.out, "out", "", "Markdown `file` whose shim section is replaced (docs/benchmarks.md)")
	flags.IntVar(&o.rounds, "rounds", 40, "containers of each contender")
	flags.IntVar(&o.pods, "pods", 100, "most pods at a time, of two containers each; 0 leaves memory out")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if o.rounds < 1 || o.pods < 0 || flags.NArg() > 0 {
		return errors.New("-rounds must be at least 1 and -pods at least 0; there are no arguments")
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
	results, err := measure(ctx, o, contenders, errOut)
	if err != nil {
		return err
	}
	section := render(where, o, results)
	return document.Section{Name: "shim", By: "e2e/bench/shim", Headlines: headlines(results[0], results[len(results)-1])}.Publish(out, o.out, section)
}
