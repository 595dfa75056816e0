// SPDX-License-Identifier: Apache-2.0

// Command upgrade measures an upgrade of three hosts by a minor version of Kubernetes, beside kubeadm's documented procedure.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/e2e/program"
)

func main() { os.Exit(program.Main("upgrade", run)) }

func run(ctx context.Context, args []string, out, errOut io.Writer) error {
	flags := flag.NewFlagSet("upgrade", flag.ContinueOnError)
	flags.SetOutput(errOut)
	rounds := flags.Int("rounds", 3, "upgrades of each kind")
	file := flags.String("out", "", "Markdown `file` whose section is replaced (docs/development/benchmarks.md)")
	name := flags.String("lab", "upgrade", "`name` of the lab; one of that name is removed first")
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
	b := newBench(*name, errOut)
	for range *rounds {
		if err := b.round(ctx); err != nil {
			return err
		}
	}
	ratio := document.Median(b.muster).Seconds() / document.Median(b.peer).Seconds()
	section := document.Section{Name: "upgrade", By: "e2e/bench/upgrade", Headlines: []document.Headline{
		{What: "upgrade of 3 hosts by a minor version", Peer: "kubeadm", Ratio: ratio},
	}}
	return section.Publish(out, *file, b.render(where))
}

func (b *bench) render(where document.Place) []byte {
	var text bytes.Buffer
	fmt.Fprintf(&text, "## Upgrade\n\n%s\n", where.Measured("go run ./e2e/bench/upgrade"))
	fmt.Fprintf(&text, "A control plane and two workers go from Kubernetes %s to %s, with a Deployment of two pods. The sides run in turn on fresh machines.\n", b.from, b.to)
	text.WriteString("Each upgrade is timed until all nodes and pods are Ready.\n\n| | median, s | all runs, s |\n|---|--:|--:|\n")
	row := func(what string, times []time.Duration) {
		var all []string
		for _, t := range times {
			all = append(all, fmt.Sprintf("%.0f", t.Seconds()))
		}
		fmt.Fprintf(&text, "| %s | **%.0f** | %s |\n", what, document.Median(times).Seconds(), strings.Join(all, ", "))
	}
	row("`muster apply`", b.muster)
	row("kubeadm's procedure, as a script", b.peer)
	row("the part of that which copies binaries and images", b.copying)
	text.WriteString("\nBoth sides send the new version over SSH, and keep their versions of etcd and CoreDNS. muster's time includes its backup, and the probes of each host.\n")
	return text.Bytes()
}
