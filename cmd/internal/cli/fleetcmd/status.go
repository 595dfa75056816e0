// SPDX-License-Identifier: Apache-2.0

package fleetcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/cmdline"
	"github.com/muster-project/muster/internal/text/prose"
)

type fleetStatusOptions struct{ fleetFlags }

func newFleetStatusCommand() *cobra.Command {
	var o fleetStatusOptions
	cmd := &cobra.Command{
		Use: "status [PATH...]", Short: "Show which clusters are healthy",
		Example: "muster fleet status clusters/ -l site=berlin",
		Long: "Show a summary of `muster status` for each cluster: whether the cluster is healthy, how many hosts are healthy, " +
			"whether it would survive the loss of a control plane now, and how old its newest backup is.\n\n" +
			"The exit code is 0 if all clusters are healthy.",
		RunE: console.RunE(o.run),
	}
	o.add(cmd)
	session.AddBundle(cmd, &o.bundle)
	return cmd
}

func (o *fleetStatusOptions) run(ctx context.Context, s console.Streams, paths []string) error {
	all, err := askAll(ctx, s, &o.fleetFlags, paths, "status", session.Visits, func(ctx context.Context, c *cluster.Cluster) (*cluster.Status, error) {
		st, err := c.Status(ctx)
		if err == nil && !st.Healthy {
			err = reported(errors.New("it is not healthy"))
		}
		return &st, err
	})
	if err != nil {
		return err
	}
	return reportAll(ctx, s, &o.fleetFlags, "status", all, printFleetStatus, "not healthy")
}

// printFleetStatus prints a row for each cluster, and below them what is wrong.
func printFleetStatus(out io.Writer, all []fleet.Answer[cluster.Status]) error {
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"CLUSTER", "HEALTHY", "HOSTS", "VERSION", "SURVIVES", "BACKUP"})
	var below strings.Builder
	for _, a := range all {
		if a.Value == nil {
			t.AppendRow(table.Row{a.Name, "unknown", "-", "-", "-", "-"})
			continue
		}
		st := *a.Value
		well := 0
		for _, h := range st.Hosts {
			if h.Well() {
				well++
			}
		}
		healthy := map[bool]string{true: "yes", false: "NO"}[st.Healthy]
		t.AppendRow(table.Row{a.Name, healthy, fmt.Sprintf("%d of %d", well, len(st.Hosts)), versionsOf(st), survives(st), backupAge(st)})
		below.WriteString(problemsText(a))
	}
	t.Render()
	_, err := io.WriteString(out, below.String())
	return err
}

// problemsText returns the first problems of a cluster, and the command that has them all.
func problemsText(a fleet.Answer[cluster.Status]) string {
	const most = 3
	problems := a.Value.Problems()
	if len(problems) == 0 {
		return ""
	}
	lines := "\n" + a.Name + "\n"
	for _, problem := range problems[:min(len(problems), most)] {
		lines += prose.Wrap("  ", problem)
	}
	if more := len(problems) - most; more > 0 {
		lines += fmt.Sprintf("  and %d more\n", more)
	}
	return lines + prose.Wrap("  ", "next: muster status -f "+cmdline.Quote(a.File))
}

// versionsOf returns the versions of a cluster's nodes.
func versionsOf(st cluster.Status) string {
	var all []string
	for _, h := range st.Hosts {
		if v := strings.TrimPrefix(h.Version, "v"); v != "" {
			all = append(all, v)
		}
	}
	slices.Sort(all)
	if all = slices.Compact(all); len(all) == 0 {
		return "-"
	}
	return strings.Join(all, ", ")
}

// survives returns whether a cluster would survive the loss of a control plane. With one it cannot.
func survives(st cluster.Status) string {
	switch {
	case st.Survival == nil:
		return "unknown"
	case st.Survival.Survives:
		return "yes"
	case st.Survival.ControlPlanes == 1:
		return "-"
	}
	return "NO"
}

func backupAge(st cluster.Status) string {
	if st.Backup == nil {
		return "-"
	}
	return prose.Ago(time.Since(st.Backup.Created))
}
