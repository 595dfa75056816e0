// SPDX-License-Identifier: Apache-2.0

// Package debugcmd has the commands that diagnose Services, pods and the network.
package debugcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/health/diagnose/stuck"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/text/prose"
)

// NewDiagnoseCommand returns the command diagnose.
func NewDiagnoseCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "diagnose", Short: "Find why a Service does not answer, or why objects are stuck",
		Long: "Find the cause of a problem in a cluster whose hosts are healthy. To check the hosts themselves, use `muster status`.",
	}
	cmd.AddCommand(newDiagnoseServiceCommand(), newDiagnoseStuckCommand())
	return cmd
}

type diagnoseServiceOptions struct {
	session.Flags
	from, namespace string
}

func newDiagnoseServiceCommand() *cobra.Command {
	var o diagnoseServiceOptions
	cmd := &cobra.Command{
		Use:     "service [NAMESPACE/]NAME [HOST...]",
		Short:   "Find why a Service does not answer",
		Example: "muster diagnose service web -n shop",
		Long: "Trace the path from a Service's name to the application behind it. muster checks DNS, the Service, its pods, their endpoints, " +
			"network policies and each node's service proxy. It then opens real connections from all nodes, or the named nodes, and from " +
			"a pod on each. The first check that fails is reported with evidence and a remedy.\n\n" +
			"If only some client pods cannot connect, use --from to test from one of them.\n\n" +
			"Nothing is changed. Test connections are closed immediately, and UDP ports receive an empty datagram. The exit code is 1 " +
			"if a check fails, and 0 otherwise. `muster help troubleshooting-services` explains the faults.",
		Args: cobra.MinimumNArgs(1),
		RunE: o.RunE(session.Visits, o.run),
	}
	o.Add(cmd)
	addNamespace(cmd, &o.namespace)
	console.AddOutput(cmd, &o.Output)
	cmd.Flags().StringVar(&o.from, "from", "", "connect from this running `pod` (NAMESPACE/NAME) instead of from a new pod on each node")
	return cmd
}

func (o *diagnoseServiceOptions) run(ctx context.Context, c *session.Session, args []string) error {
	in, name, err := objectName("Service", o.namespace, args[0])
	if err != nil {
		return err
	}
	to := inspect.WayTo{Namespace: in, Name: name, Hosts: args[1:]}
	if o.from != "" {
		in, name, err := objectName("pod", "", o.from)
		if err != nil {
			return err
		}
		to.Client = in + "/" + name
	}
	if _, err := c.Hosts(to.Hosts); err != nil {
		return err
	}
	r, err := c.Inspect().Service(ctx, to)
	if err != nil {
		return err
	}
	err = console.PrintAs(c.Out, o.Output, r, printService)
	if err == nil && !r.Works {
		return fmt.Errorf("the first broken link to Service %s: %s", r.Service, r.Findings[0].Link)
	}
	return err
}

// printService prints a line for each link, the nodes if they differ, and what is wrong.
func printService(out io.Writer, r service.Report) error {
	states := map[service.State]string{service.OK: "ok", service.Broken: "BROKEN", service.Skipped: "-"}
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"LINK", "STATE", r.Service})
	for _, l := range r.Links {
		says := l.Says
		if slices.ContainsFunc(r.Findings, func(f diagnose.Finding) bool { return f.Says == says }) {
			says = "see below"
		}
		t.AppendRow(table.Row{l.Name, states[l.State], says})
	}
	const others = 11 + 3 + 6 + 3 // the widths of the first two columns
	t.SetColumnConfigs([]table.ColumnConfig{{Number: 3, WidthMax: prose.Width - others, WidthMaxEnforcer: prose.Fill}})
	t.Style().Format.Header = text.FormatDefault // it has a name
	t.Render()
	var below strings.Builder
	printServiceNodes(&below, r.Nodes)
	for i, f := range r.Findings {
		about := prose.ShortList(f.Nodes)
		if i == 0 {
			about = strings.TrimSuffix(step.FirstBroken+about, ": ")
		}
		below.WriteString("\n" + render.FindingText(about, f))
	}
	_, err := io.WriteString(out, below.String())
	return err
}

// printServiceNodes prints a table with a row for all nodes that have reached the same, if they
// differ, and why others have tried nothing.
func printServiceNodes(out io.Writer, nodes []service.Node) {
	var rows []service.Node // without names
	with := map[service.Node][]string{}
	for _, n := range nodes {
		name, tried := n.Name, n.DNS.Of > 0
		if n.Name, n.Problem = "", ""; !tried {
			continue
		}
		if with[n] == nil {
			rows = append(rows, n)
		}
		with[n] = append(with[n], name)
	}
	if len(rows) > 1 {
		fmt.Fprintln(out)
		t := console.NewTable(out)
		t.AppendHeader(table.Row{"NODE", "DNS", "PROXIER", "CLUSTERIP", "NODEPORT", "ENDPOINTS", "FROM A POD"})
		for _, n := range rows {
			t.AppendRow(table.Row{prose.ShortList(with[n]), countText(n.DNS), countText(n.Proxier), countText(n.ClusterIP), countText(n.NodePort), countText(n.Endpoints), countText(n.FromPod)})
		}
		t.SetColumnConfigs([]table.ColumnConfig{{Number: 1, WidthMax: 14, WidthMaxEnforcer: prose.Fill}})
		t.Render()
	}
	for _, n := range nodes {
		if n.Problem != "" {
			fmt.Fprint(out, "\n"+prose.Wrap("", n.Name+" has not tried everything: "+n.Problem))
		}
	}
}

func countText(c service.Count) string {
	switch {
	case c.Of == 0:
		return "-"
	case c.Reached == c.Of:
		return "yes"
	case c.Reached == 0:
		return "NO"
	}
	return fmt.Sprintf("%d of %d", c.Reached, c.Of)
}

type diagnoseStuckOptions struct {
	session.Flags
	namespace string
}

func newDiagnoseStuckCommand() *cobra.Command {
	var o diagnoseStuckOptions
	cmd := &cobra.Command{
		Use:     "stuck [NAMESPACE]",
		Short:   "Find objects that are stuck Terminating or Pending, and why",
		Example: "muster diagnose stuck -n shop",
		Long: "Find pods, volumes, namespaces, custom resources and other objects whose deletion is at least a minute overdue. muster also finds pods " +
			"that stay Pending, and APIs and webhooks that have no backend and so block the deletion of every namespace.\n\n" +
			"Each object is listed with the cause and a remedy that loses no data. If a forced deletion is the only remedy, muster explains what you would lose.\n\n" +
			"Nothing is changed. The exit code is 1 if anything is stuck, and 0 otherwise. `muster help troubleshooting-stuck` explains the faults.",
		Args: cobra.MaximumNArgs(1),
		RunE: o.RunE(session.Visits, o.run),
	}
	o.Add(cmd)
	addNamespace(cmd, &o.namespace)
	console.AddOutput(cmd, &o.Output)
	return cmd
}

func (o *diagnoseStuckOptions) run(ctx context.Context, c *session.Session, args []string) error {
	if len(args) > 0 && o.namespace != "" {
		return errors.New("the namespace is named twice: omit --namespace")
	}
	r, err := c.Inspect().Stuck(ctx, append(args, o.namespace)[0])
	if err != nil {
		return err
	}
	err = console.PrintAs(c.Out, o.Output, r, printStuckObjects)
	if err == nil && len(r.Findings) > 0 {
		return fmt.Errorf("cluster %s has objects that are stuck", c.Inventory.Cluster)
	}
	return err
}

// printStuckObjects prints each cause with its objects.
func printStuckObjects(out io.Writer, r stuck.Report) error {
	var parts []string
	for _, f := range r.Findings {
		var names []string
		for _, o := range f.Objects {
			names = append(names, o.String())
		}
		f.Link = "" // the objects say it
		parts = append(parts, render.FindingText(prose.ShortList(names), f))
	}
	if len(r.Findings) == 0 {
		parts = append(parts, "Nothing is stuck.\n")
	}
	for _, problem := range r.Unread {
		parts = append(parts, prose.Wrap("", "not everything could be read: "+problem))
	}
	_, err := io.WriteString(out, strings.Join(parts, "\n"))
	return err
}
