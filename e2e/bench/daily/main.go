// SPDX-License-Identifier: Apache-2.0

// Command daily measures the commands that operators run each day, on a control plane and two workers, beside a
// login to each host.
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
	"github.com/muster-project/muster/e2e/bench/labcluster"
	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/lab"
)

func main() { os.Exit(program.Main("daily", run)) }

func run(ctx context.Context, args []string, out, errOut io.Writer) (err error) {
	flags := flag.NewFlagSet("daily", flag.ContinueOnError)
	flags.SetOutput(errOut)
	rounds := flags.Int("rounds", 5, "how often each command runs")
	file := flags.String("out", "", "Markdown `file` whose section is replaced (docs/development/benchmarks.md)")
	name := flags.String("lab", "daily", "`name` of the lab; one of that name is removed first")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *rounds < 1 || flags.NArg() > 0 {
		return errors.New("want -rounds of at least 1 and no arguments")
	}
	where, err := document.Here(ctx)
	if err != nil {
		return err
	}
	c, err := labcluster.Up(ctx, lab.Spec{Name: *name, Machines: lab.Standard(1, len(hosts)-1, 0, 2048)}, errOut)
	defer func() { err = errors.Join(err, c.Down(ctx)) }()
	if err != nil {
		return err
	}
	r, err := measure(ctx, c, *rounds)
	if err != nil {
		return err
	}
	section := document.Section{Name: "daily", By: "e2e/bench/daily", Headlines: []document.Headline{
		{What: "`apply` of 3 hosts with nothing to do", Peer: peer, Ratio: r.inLogins(r.apply)},
		{What: "`status` of 3 hosts", Peer: peer, Ratio: r.inLogins(r.status)},
	}}
	return section.Publish(out, *file, render(where, r))
}

const peer = "`ssh HOST true`"

// inLogins returns the median of times as a multiple of that of a login.
func (r results) inLogins(times []time.Duration) float64 {
	return document.Median(times).Seconds() / document.Median(r.login).Seconds()
}

func render(where document.Place, r results) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "## Daily commands\n\n%s\n", where.Measured("go run ./e2e/bench/daily"))
	fmt.Fprintf(&b, "A control plane and two workers share these cores. The commands run in turn, %d times each.\n\n", len(r.login))
	b.WriteString("| | median, s | range, s | in logins |\n|---|---|---|---|\n")
	row := func(what string, times []time.Duration) {
		fmt.Fprintf(&b, "| %s | **%.1f** | %.1f to %.1f | %.1f |\n",
			what, document.Median(times).Seconds(), slices.Min(times).Seconds(), slices.Max(times).Seconds(), r.inLogins(times))
	}
	row(peer+", to all hosts in parallel", r.login)
	row("`apply` with nothing to do", r.apply)
	row("`status`", r.status)
	row("the gate, for each host", r.gate)
	b.WriteString("\nThe gate's time is what an `apply` that changes one kernel parameter takes longer than one with nothing to do, divided by the hosts.\n")
	return b.Bytes()
}
