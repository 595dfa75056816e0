// SPDX-License-Identifier: Apache-2.0

package debugcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/text/prose"
)

// NewTestCommand returns the command test.
func NewTestCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "test", Short: "Test the connections between all nodes and their pods",
		Long: "Test the cluster's network in depth. For a quicker check of the hosts' health, use `muster status`.",
	}
	cmd.AddCommand(newTestConnectivityCommand())
	return cmd
}

type testConnectivityOptions struct {
	session.Flags
	peers    int
	underlay bool
}

func newTestConnectivityCommand() *cobra.Command {
	var o testConnectivityOptions
	cmd := &cobra.Command{
		Use:     "connectivity [HOST...]",
		Short:   "Test connections between all nodes, and their MTU",
		Example: "muster test connectivity",
		Long: "Test the connections between all nodes, or between the named nodes, over IPv4 and IPv6. muster tests host-to-host " +
			"and pod-to-pod traffic, and the MTU between pods. From each node it also tests a Service, DNS and the other nodes' " +
			"NodePorts. Each failure is reported with its likely cause and a remedy.\n\n" +
			fmt.Sprintf("In clusters of up to %d nodes, every pair is tested. In larger clusters, each node tests 20 others and is tested by 20; --peers changes that number.\n\n", connectivity.EveryPair) +
			"muster creates a test pod on each node and a test Service in kube-system, and deletes them when it finishes or you press Ctrl-C. " +
			"The exit code is 0 if every connection works and 1 if one does not.",
		RunE: o.RunE(session.Visits, o.run),
	}
	o.Add(cmd)
	console.AddOutput(cmd, &o.Output)
	addUnderlay(cmd, &o.underlay)
	cmd.Flags().IntVar(&o.peers, "peers", 0, "number of other nodes that each node connects to; 0 means all in small clusters, and 20 in large ones")
	return cmd
}

func (o *testConnectivityOptions) run(ctx context.Context, c *session.Session, hosts []string) error {
	switch {
	case len(hosts) == 1:
		return errors.New("a connection has two ends: name at least two hosts, or none for all")
	case o.peers < 0:
		return errors.New("--peers must be a number of nodes, or 0 for the default")
	}
	if _, err := c.Hosts(hosts); err != nil {
		return err
	}
	r, err := c.Inspect().Connectivity(ctx, hosts, o.peers, o.underlay)
	if err != nil {
		return errors.Join(err, c.Settle(ctx))
	}
	err = console.PrintAs(c.Out, o.Output, r, printConnectivity)
	if err == nil && !r.Works {
		return fmt.Errorf("not every connection between the nodes of cluster %s works", r.Cluster)
	}
	return err
}

func addUnderlay(cmd *cobra.Command, underlay *bool) {
	cmd.Flags().BoolVar(underlay, "underlay", false, "assign the test pods addresses from network.underlay instead of from flannel")
}

// mostRows is how many nodes have rows of their own.
const mostRows = 20

// printConnectivity prints what the nodes have reached, each one or all together, and what is wrong.
func printConnectivity(out io.Writer, r connectivity.Report) error {
	t := console.NewTable(out)
	names := map[string]bool{}
	for _, n := range r.Nodes {
		names[n.Name] = true
	}
	if len(names) <= mostRows {
		t.AppendHeader(table.Row{"NODE", "BY", "HOSTS", "PODS", "MTU", "SERVICE", "NODEPORTS", "DNS"})
		for _, n := range r.Nodes {
			t.AppendRow(table.Row{n.Name, n.Family, reachedText(n.Hosts), reachedText(n.Pods), mtuText(n.MTU, n.MTU), countText(n.Service), reachedText(n.NodePorts), countText(n.DNS)})
		}
		t.SetColumnConfigs([]table.ColumnConfig{{Number: 1, WidthMax: 14, WidthMaxEnforcer: text.WrapHard}})
	} else {
		appendTotals(t, r.Nodes)
	}
	t.Render()
	below := "\n"
	if r.Works {
		below += prose.Wrap("", fmt.Sprintf("All connections between %s work.", prose.Plural(len(names), "node")))
	}
	if r.UnderlayUntested {
		below += prose.Wrap("", "The test pods had addresses of flannel. --underlay tests those of the machines' network.")
	}
	var parts []string
	for _, f := range r.Findings {
		parts = append(parts, render.FindingText(prose.ShortList(f.Nodes), f))
	}
	_, err := io.WriteString(out, below+strings.Join(parts, "\n"))
	return err
}

// appendTotals adds a row for each kind of connection, with the sum of all nodes.
func appendTotals(t table.Writer, nodes []connectivity.Reached) {
	families := []connectivity.Family{connectivity.IPv4, connectivity.IPv6}
	sums := map[connectivity.Family]*reachedSum{}
	for _, n := range nodes {
		if sums[n.Family] == nil {
			sums[n.Family] = &reachedSum{}
		}
		sums[n.Family].add(n)
	}
	families = slices.DeleteFunc(families, func(f connectivity.Family) bool { return sums[f] == nil })
	header := table.Row{"CONNECTIONS"}
	for _, f := range families {
		header = append(header, "BY "+f)
	}
	t.AppendHeader(header)
	for i, name := range []string{"host to host", "pod to pod", "pod to Service", "host to NodePort", "pod to DNS", "MTU of pods"} {
		row := table.Row{name}
		for _, f := range families {
			row = append(row, sums[f].texts()[i])
		}
		t.AppendRow(row)
	}
}

// reachedSum is what several nodes have reached.
type reachedSum struct {
	hosts, pods, service, nodePorts, dns service.Count
	least, most                          int // MTU
}

func (s *reachedSum) add(n connectivity.Reached) {
	for _, c := range []struct {
		sum *service.Count
		service.Count
	}{{&s.hosts, n.Hosts}, {&s.pods, n.Pods}, {&s.service, n.Service}, {&s.nodePorts, n.NodePorts}, {&s.dns, n.DNS}} {
		c.sum.Reached += c.Reached
		c.sum.Of += c.Of
	}
	s.most = max(s.most, n.MTU)
	if n.MTU > 0 && (s.least == 0 || n.MTU < s.least) {
		s.least = n.MTU
	}
}

func (s *reachedSum) texts() []string {
	return []string{reachedText(s.hosts), reachedText(s.pods), reachedText(s.service), reachedText(s.nodePorts), reachedText(s.dns), mtuText(s.least, s.most)}
}

// reachedText is a count of which the number itself is of interest.
func reachedText(c service.Count) string {
	if c.Of == 0 {
		return "-"
	}
	return fmt.Sprintf("%d of %d", c.Reached, c.Of)
}

func mtuText(least, most int) string {
	switch {
	case most == 0:
		return "-"
	case least < most:
		return fmt.Sprintf("%d to %d", least, most)
	}
	return strconv.Itoa(most)
}
