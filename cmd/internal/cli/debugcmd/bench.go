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

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/diagnose/connectivity"
	"github.com/muster-project/muster/internal/prose"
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
		Example: "muster debug bench network w-1 w-2",
		Long: "Measure how fast the network from one node to another is, by default between the first two workers: from host to host, from pod to pod on two nodes and on one, " +
			"by a ClusterIP, by the name of a headless Service, and by a NodePort. The same node twice measures the paths within it.\n\n" +
			"Throughput is that of one TCP connection. Latency is the time until one byte has returned: the median, and the 99th percentile. " +
			"A request is a new connection of one of 16 clients, for one byte.\n\n" +
			"Meanwhile the network and the CPUs of both nodes are fully used, so that other pods there are slower: for 36 seconds, which is 18 times --time. " +
			"TCP ports 7 and 9 of the host TO are open. Test pods and test Services exist, as for `muster test connectivity`, and are deleted at the end, and after Ctrl-C.",
		Args: cobra.MaximumNArgs(2),
		RunE: o.RunE(session.Visits, o.run),
	}
	o.Add(cmd)
	console.AddOutput(cmd, &o.Output)
	addUnderlay(cmd, &o.underlay)
	cmd.Flags().DurationVar(&o.each, "time", 2*time.Second, "how long each value of each path is measured")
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
	b, err := c.Bench(ctx, nodes, o.each, o.underlay)
	if err != nil {
		return errors.Join(err, c.Settle(ctx))
	}
	if err := console.PrintAs(c.Out, o.Output, b, printBench); err != nil {
		return err
	}
	for _, p := range b.Paths {
		if p.Problem != "" {
			return errors.New("not every path could be measured; `muster test connectivity` has more about connections that fail")
		}
	}
	return nil
}

// printBench prints a row for each path, what is between its ends, and why values are missing.
func printBench(out io.Writer, b cluster.Bench) error {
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
