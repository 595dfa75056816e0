// SPDX-License-Identifier: Apache-2.0

// Package statuscmd has the commands that check a cluster and its hosts.
package statuscmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/wording"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/text/screen"
	"github.com/muster-project/muster/internal/workerpool"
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
		Long: "Show the health of the cluster, etcd, the API servers and the hosts, and whether the cluster would survive the loss of a control plane now.\n\n" +
			"muster probes each service, and tests a controller and the scheduler. On each node it starts a test pod through the API and " +
			"reads the pod's log. The pod connects to pods on other nodes, the API, DNS and a new Service.\n\n" +
			"One line counts your workloads that are not available, and names the first ones. That is a warning, unless the cluster is the cause. " +
			"The command ends within 30 seconds if something hangs; slow hosts and large clusters get more time.\n\n" +
			"In the table of hosts, TEST POD shows whether a new pod started. PEERS counts the other nodes whose pods it reached, " +
			"and API and DNS show whether it reached those. UNITS are the host's systemd services.\n\n" +
			"Each root cause is printed once, with its symptoms below it. The exit code is 0 if everything is " +
			"healthy, and 1 otherwise. `muster help troubleshooting` explains the findings.",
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
		c.Warn(cmp.Or(workerpool.LeftOutWarning(c.Inventory, name), wording.UnlistedWarning(name)))
	}
	err = console.PrintAs(c.Out, o.Output, st, printStatus)
	c.Warn(st.Backup.KeyWarning(backups.WithLoginKeys(c.Inventory, c.Options.SSH.Home, keys)))
	c.Warn(st.BackupRisk)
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
	if line := st.WorkloadsLine(); line != "" {
		if st.Workloads.Unavailable > 0 {
			line = "warning: " + line
		}
		fmt.Fprintln(out, prose.Wrap("", screen.Line(line)))
	}
	if err := printControlPlane(out, st); err != nil {
		return err
	}
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"HOST", "NODE", "VERSION", "TEST POD", "PEERS", "API", "DNS", "UNITS"})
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
	if len(st.Pools) > 0 {
		fmt.Fprintln(out)
		printSizes(out, st.Pools)
	}
	if text := health.SummarizeVolumes(st.Volumes, time.Now()); text != "" {
		fmt.Fprint(out, "\n"+prose.Wrap("", text))
	}
	_, err := io.WriteString(out, deletedVolumes(st)+render.Issues(st.Issues()))
	return err
}

// deletedVolumes returns a paragraph about the volumes that are kept after the deletion of their claims, or "".
func deletedVolumes(st cluster.Status) string {
	if len(st.DeletedVolumes) == 0 {
		return ""
	}
	var claims []string
	for _, v := range st.DeletedVolumes {
		claims = append(claims, fmt.Sprintf("%s on %s until %s", v.FormerClaim, v.Node, v.KeptUntil.UTC().Format(time.DateOnly)))
	}
	text := fmt.Sprintf("Nodes keep the data of %s: %s. See `muster help volumes-guide deleted-volumes`.", prose.Plural(len(claims), "deleted or replaced volume"), prose.ShortList(slices.Compact(claims)))
	return "\n" + prose.Wrap("", text)
}

// podCells are what came of a host's pod.
func podCells(p *cluster.Pod) table.Row {
	switch {
	case p == nil:
		return table.Row{"-", "-", "-", "-"}
	case !p.Starts:
		return table.Row{"FAILED", "-", "-", "-"}
	}
	yes := map[bool]string{true: "yes", false: "NO"}
	return table.Row{"ok", fmt.Sprintf("%d of %d", p.Nodes, p.Of), yes[p.API], yes[p.DNS]}
}
