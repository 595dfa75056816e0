// SPDX-License-Identifier: Apache-2.0

// Package statuscmd has the commands that check a cluster and its hosts.
package statuscmd

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/prose"
)

type statusOptions struct {
	session.Flags
	keyFiles []string
}

// NewStatusCommand returns the command status.
func NewStatusCommand() *cobra.Command {
	var o statusOptions
	cmd := &cobra.Command{
		Use:     "status [HOST...]",
		Short:   "Show the health of the cluster and its hosts",
		Example: "muster status\nmuster status w-1 -o yaml",
		Long: "Show whether the cluster is healthy and would survive the loss of a control plane now, and how\n" +
			"etcd, the API servers and the hosts are. On each node a pod is started and taken away again,\n" +
			"and what pods need is tried from there: pods of other nodes, the API, DNS.\n" +
			"Through the API it tests a write, the admission of a pod, a controller, the scheduler\n" +
			"and the connections to the kubelets.\n" +
			"The exit code is 0 if all is well and 1 if not; docs/troubleshooting.md explains what is found.",
		SuggestFor: []string{"get", "health"},
		RunE:       o.RunE(session.Visits, o.run),
	}
	o.Add(cmd)
	session.AddKeys(cmd, &o.keyFiles)
	console.AddOutput(cmd, &o.Output)
	return cmd
}

func (o *statusOptions) run(ctx context.Context, c *session.Session, args []string) error {
	hosts, err := c.Hosts(args)
	if err != nil {
		return err
	}
	keys, err := session.ReadKeys(ctx, o.keyFiles)
	if err != nil {
		return err
	}
	st, err := c.Status(ctx)
	if err != nil {
		return err
	}
	st = st.Only(hosts)
	for _, name := range st.Unlisted {
		c.Warn(cluster.UnlistedWarning(name))
	}
	err = console.PrintAs(c.Out, o.Output, st, printStatus)
	c.Warn(st.Backup.KeyWarning(keys))
	if err == nil && !st.Healthy {
		return fmt.Errorf("cluster %s is not healthy", c.Inventory.Cluster)
	}
	return err
}

// printStatus prints whether the cluster is healthy and would survive the loss of a
// control plane, then the control plane, the hosts, what is wrong and what to do.
func printStatus(out io.Writer, st cluster.Status) error {
	if _, err := fmt.Fprintln(out, prose.Wrap("", verdict(st))); err != nil {
		return err
	}
	if err := printControlPlane(out, st); err != nil {
		return err
	}
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"HOST", "NODE", "VERSION", "PODS", "PEERS", "API", "DNS", "SERVICES"})
	for _, h := range st.Hosts {
		services := "all running"
		switch {
		case h.Bare():
			services = "none"
		case len(h.Units) > 0:
			services = fmt.Sprintf("%d DOWN", len(h.Units))
		case !h.Asked:
			services = "unknown"
		}
		t.AppendRow(append(append(table.Row{h.Name, h.Node, h.Version}, podCells(h.Pod)...), services))
	}
	t.Render()
	with := map[string][]string{} // hosts, by the text of a finding, which is shown once
	for _, h := range st.Hosts {
		for _, f := range h.Findings {
			with[render.FindingText("", f)] = append(with[render.FindingText("", f)], h.Name)
		}
	}
	var below strings.Builder
	for _, h := range st.Hosts {
		if len(h.Units) > 0 {
			below.WriteString("\n" + prose.Wrap("", h.Name+": not running: "+strings.Join(h.Units, ", ")))
		}
		for _, f := range h.Findings {
			if hosts := with[render.FindingText("", f)]; hosts[0] == h.Name {
				below.WriteString("\n" + render.FindingText(strings.Join(hosts, ", "), f))
			}
		}
	}
	_, err := io.WriteString(out, below.String())
	return err
}

// podCells are what came of a host's pod.
func podCells(p *cluster.Pod) table.Row {
	switch {
	case p == nil:
		return table.Row{"-", "-", "-", "-"}
	case !p.Starts:
		return table.Row{"NONE START", "-", "-", "-"}
	}
	yes := map[bool]string{true: "yes", false: "NO"}
	return table.Row{"start", fmt.Sprintf("%d of %d", p.Nodes, p.Of), yes[p.API], yes[p.DNS]}
}
