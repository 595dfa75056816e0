// SPDX-License-Identifier: Apache-2.0

// Command outages measures what faults cost a cluster of muster and one of kubeadm: failed requests to a Service, and the time
// until the cluster has healed.
package main

import (
	"context"
	"errors"
	"flag"
	"io"
	"os"
	"strings"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/e2e/bench/labcluster"
	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/lab"
)

func main() { os.Exit(program.Main("outages", run)) }

func run(ctx context.Context, args []string, out, errOut io.Writer) (err error) {
	flags := flag.NewFlagSet("outages", flag.ContinueOnError)
	flags.SetOutput(errOut)
	rounds := flags.Int("rounds", 3, "how often each fault happens; a round takes a quarter of an hour")
	only := flags.String("only", "", "measure only the faults whose name contains this `text`")
	settings := flags.String("settings", "", "a `line` for muster's inventory, such as \"network: {proxy: kube-proxy}\"")
	file := flags.String("out", "", "Markdown `file` whose section is replaced (docs/development/benchmarks.md)")
	name := flags.String("lab", "outages", "`name` of the lab; one of that name is removed first")
	if err := flags.Parse(args); err != nil {
		return err
	}
	var rows []row
	for _, f := range faults() {
		if strings.Contains(f.name, *only) {
			rows = append(rows, row{fault: f})
		}
	}
	if *rounds < 1 || len(rows) == 0 || flags.NArg() > 0 {
		return errors.New("want -rounds of at least 1, at least one fault, and no arguments")
	}
	where, err := document.Here(ctx)
	if err != nil {
		return err
	}
	c, err := labcluster.Up(ctx, lab.Spec{Name: *name, Machines: machines()}, errOut, "--group", "core,test,peer")
	defer func() { err = errors.Join(err, c.Down(ctx)) }()
	if err != nil {
		return err
	}
	if err := c.Configure(*settings, ""); err != nil {
		return err
	}
	if err := measure(ctx, c, rows, *rounds); err != nil {
		return err
	}
	return document.Section{Name: "outages", By: "e2e/bench/outages"}.Publish(out, *file, render(where, rows))
}
