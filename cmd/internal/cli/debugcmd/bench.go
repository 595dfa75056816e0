// SPDX-License-Identifier: Apache-2.0

package debugcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
)

// NewBenchCommand returns the command bench.
func NewBenchCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "bench", Short: "Measure the network between two nodes"}
	cmd.AddCommand(newBenchNetworkCommand())
	return cmd
}

type benchNetworkOptions struct {
	session.Flags
	each     time.Duration
	underlay bool
}

func newBenchNetworkCommand() *cobra.Command {
	var o benchNetworkOptions
	cmd := &cobra.Command{
		Use:     "network [FROM TO]",
		Short:   "Measure throughput, latency and requests per second",
		Example: "muster bench network w-1 w-2",
		Long: "Measure network performance between two nodes, by default the first two workers. muster measures six paths: host to host, " +
			"pod to pod across nodes, pod to pod on one node, through a ClusterIP, through the name of a headless Service, and " +
			"through a NodePort. Name the same node twice to measure the paths within that node.\n\n" +
			"Throughput is measured on one TCP connection. Latency is the round-trip time of one byte, shown as the median and the 99th percentile. " +
			"Requests per second are measured with 16 clients, which open a new connection for each one-byte request.\n\n" +
			"The measurement takes 18 times --time, or 36 seconds by default. It saturates the network and the CPUs of both nodes, which " +
			"slows down their other pods, and it opens TCP ports 7 and 9 on the host TO. Like `muster test connectivity`, the command " +
			"creates test pods and Services, and deletes them when it finishes or you press Ctrl-C.",
		Args: cobra.MaximumNArgs(2),
		RunE: o.RunE(session.Visits, o.run),
	}
	o.Add(cmd)
	console.AddOutput(cmd, &o.Output)
	addUnderlay(cmd, &o.underlay)
	cmd.Flags().DurationVar(&o.each, "time", 2*time.Second, "duration of each measurement on each path")
	return cmd
}

func (o *benchNetworkOptions) run(ctx context.Context, c *session.Session, nodes []string) error {
	switch {
	case len(nodes) == 1:
		return errors.New("the network is measured between two nodes: name both, or none")
	case o.each < 100*time.Millisecond || o.each > connectivity.LongestMeasurement:
		return fmt.Errorf("--time is from 100ms to %s", connectivity.LongestMeasurement)
	}
	if _, err := c.Hosts(nodes); err != nil {
		return err
	}
	b, err := c.Inspect().Bench(ctx, nodes, o.each, o.underlay)
	if err != nil {
		return errors.Join(err, c.Settle(ctx))
	}
	if err := console.PrintAs(c.Out, o.Output, b, printBench); err != nil {
		return err
	}
	for _, p := range b.Paths {
		if p.Problem != "" {
			return errors.New("not every path could be measured; `muster test connectivity` explains connections that fail")
		}
	}
	return nil
}

// printBench prints a row for each path, what is between its ends, and why values are missing.
func printBench(out io.Writer, b inspect.Bench) error {
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"PATH", "MTU", "THROUGHPUT", "LATENCY", "99%", "REQUESTS"})
	network := b.CNI
	if b.CNI == inventory.Flannel {
		network += " with " + b.Backend
	}
	below := prose.Wrap("", fmt.Sprintf("From %s to %s, each value for %gs. Pod network: %s; service proxy: %s.", b.From, b.To, b.Seconds, network, b.Proxy))
	for _, p := range b.Paths {
		if p.Problem != "" {
			t.AppendRow(table.Row{p.Path, "-", "-", "-", "-", "-"})
			below += prose.Wrap("", p.Path+": "+p.Problem)
			continue
		}
		t.AppendRow(table.Row{p.Path, p.MTU, rateText(p.BitsPerSecond), latencyText(p.Latency), latencyText(p.Latency99), fmt.Sprintf("%.0f/s", p.RequestsPerSecond)})
	}
	t.Render()
	_, err := io.WriteString(out, "\n"+below)
	return err
}

func rateText(bits float64) string {
	if bits >= 1e9 {
		return fmt.Sprintf("%.1f Gbit/s", bits/1e9)
	}
	return fmt.Sprintf("%.0f Mbit/s", bits/1e6)
}

func latencyText(seconds float64) string {
	if seconds >= 0.001 {
		return fmt.Sprintf("%.1f ms", seconds*1e3)
	}
	return fmt.Sprintf("%.0f µs", seconds*1e6)
}
