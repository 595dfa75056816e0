// SPDX-License-Identifier: Apache-2.0

// Command fleet measures muster beside ansible-core on fake hosts (package
// fakefleet), over SSH on the loopback address. With --growth it compares
// the plans of two sizes instead.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/e2e/program"
)

func main() { os.Exit(program.Main("fleet", run)) }

type options struct {
	hosts     []int
	latencies []time.Duration
	ansible   int // most hosts
	runs      int
	growth    bool
	muster    string
	dir       string
	out       string
	log       io.Writer
}

func parse(args []string, errOut io.Writer) (options, error) {
	o := options{log: errOut}
	flags := pflag.NewFlagSet("fleet", pflag.ContinueOnError)
	flags.SetOutput(errOut)
	flags.IntSliceVar(&o.hosts, "hosts", []int{100, 1000}, "sizes of the fleets, at least 3")
	flags.DurationSliceVar(&o.latencies, "latencies", []time.Duration{0}, "round-trip times")
	flags.IntVar(&o.ansible, "ansible", 100, "size of the largest fleet on which ansible runs")
	flags.IntVar(&o.runs, "runs", 3, "how often each command runs")
	flags.BoolVar(&o.growth, "growth", false, "only compare plan on fresh fleets of two sizes, without ansible; --hosts is 300,3000 by default")
	flags.StringVar(&o.muster, "muster", "", "the `program`; empty builds ./cmd/muster")
	flags.StringVar(&o.dir, "dir", "/dev/shm", "`directory` for the files of the hosts: 1 MB each")
	flags.StringVar(&o.out, "out", "", "Markdown `file` whose section is replaced (docs/development/benchmarks.md)")
	if err := flags.Parse(args); errors.Is(err, pflag.ErrHelp) {
		return o, flag.ErrHelp
	} else if err != nil {
		return o, err
	}
	if o.growth && !flags.Changed("hosts") {
		o.hosts = growthHosts()
	}
	switch {
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case o.runs < 1:
		return o, errors.New("--runs must be at least 1")
	case slices.Min(o.hosts) < 3:
		return o, errors.New("--hosts must be at least 3: a fleet has three control planes")
	case slices.Min(o.latencies) < 0 || o.ansible < 0:
		return o, errors.New("--latencies and --ansible must not be negative")
	case o.growth && (len(o.hosts) != 2 || o.hosts[0] >= o.hosts[1]):
		return o, errors.New("--growth needs two sizes in --hosts, the smaller one first")
	case o.growth && (flags.Changed("latencies") || flags.Changed("ansible")):
		return o, errors.New("--growth cannot be combined with --latencies or --ansible")
	}
	return o, nil
}

func run(ctx context.Context, args []string, out, errOut io.Writer) error {
	o, err := parse(args, errOut)
	if err != nil {
		return err
	}
	if _, err := exec.LookPath(playbookProgram); err != nil && o.ansible > 0 && !o.growth {
		return fmt.Errorf("%w: install Debian's package ansible-core, or add --ansible 0", err)
	}
	where, err := document.Here(ctx)
	if err != nil {
		return err
	}
	if o.dir, err = os.MkdirTemp(o.dir, "fleet-"); err != nil {
		return err
	}
	defer os.RemoveAll(o.dir)
	if o.muster == "" {
		o.muster = filepath.Join(o.dir, "muster")
		if _, err := program.Output(exec.CommandContext(ctx, "go", "build", "-o", o.muster, "./cmd/muster")); err != nil {
			return err
		}
	}
	if o.growth {
		g, err := o.measureGrowth(ctx)
		if err != nil {
			return err
		}
		return g.section().Publish(out, o.out, g.render(where))
	}
	r := results{runs: o.runs}
	if r.bundles, err = o.bundlesSent(ctx); err != nil {
		return fmt.Errorf("install %d hosts: %w", sharingHosts, err)
	}
	if r.rows, err = o.measure(ctx); err != nil {
		return err
	}
	return document.Section{Name: "fleet", By: "e2e/bench/fleet", Headlines: r.headlines()}.Publish(out, o.out, r.render(where))
}
