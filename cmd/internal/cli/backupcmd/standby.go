// SPDX-License-Identifier: Apache-2.0

package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/volumes"
	"github.com/muster-project/muster/inventory"
)

// NewStandbyCommand returns the command standby.
func NewStandbyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "standby", Short: "Manage a standby site, and fail over to it",
		Long: "Manage a standby site that can take over the cluster. The standby site has its own inventory file, which refers to the first " +
			"site's file: `standby: {primary: muster.yaml}`. Its hosts fetch the cluster's backups, and store the cluster's binaries " +
			"and images. Kubernetes does not run there until a `failover` or `switchover`.\n\n" +
			"`muster help standby-site` describes every step, including how to return to the primary site.",
		SuggestFor: []string{"dr", "replica", "site"},
	}
	console.AddGroup(cmd, console.Changing, newStandbySetupCommand(), newFailoverCommand(), newSwitchoverCommand())
	console.AddGroup(cmd, console.Reading, newStandbyStatusCommand(), newStandbyTestCommand())
	return cmd
}

type standbySetupOptions struct{ session.Flags }

func newStandbySetupCommand() *cobra.Command {
	var o standbySetupOptions
	cmd := &cobra.Command{
		Use: "setup", Short: "Prepare the hosts of the standby site", Args: cobra.NoArgs,
		Example: "muster standby setup -f second.yaml",
		Long: "Prepare the hosts of the standby site. muster checks the hosts as `muster init` does, uploads the binaries and images, and " +
			"configures the standby control planes to fetch the cluster's backups every 15 minutes. It authorizes their SSH keys on the " +
			"primary site's control planes, where these keys can only read the encrypted backups.\n\n" +
			"Run the command again when either site gets a new control plane. After an upgrade, set the new " +
			"version in the standby site's inventory file, then run the command again.",
		RunE: o.RunE(session.Changes, o.run),
	}
	o.Add(cmd)
	session.AddIgnore(cmd, &o.Ignore)
	return cmd
}

func (o *standbySetupOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	if err := c.Report(c.SetUpStandby(ctx, o.Ignore...)); err != nil {
		return err
	}
	return printStandby(ctx, c, "text")
}

type standbyStatusOptions struct{ session.Flags }

func newStandbyStatusCommand() *cobra.Command {
	var o standbyStatusOptions
	cmd := &cobra.Command{
		Use: "status", Short: "Show how old the newest backup at the standby site is", Args: cobra.NoArgs,
		Example: "muster standby status -f second.yaml",
		Long: "Show the state of each standby control plane: its newest backup, the time of its last test restore, its free " +
			"disk space, and whether it has the binaries and images of the current bundle.\n\n" +
			"The exit code is 0 if the standby site is ready to take over, and 1 otherwise.",
		RunE: o.RunE(session.Reads, o.run),
	}
	o.Add(cmd)
	console.AddOutput(cmd, &o.Output)
	return cmd
}

func (o *standbyStatusOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	if err := cluster.Validate(c.Inventory, cluster.Standby{}); err != nil {
		return err
	}
	return printStandby(ctx, c, o.Output)
}

// standbyStatus is what `muster standby status -o json` prints.
type standbyStatus struct {
	Schema  string `json:"schema"`
	Cluster string `json:"cluster"`
	// Ready reports whether the second site can continue the cluster now.
	Ready bool `json:"ready"`
	// Created is when the newest backup there was made, and AgeSeconds its age.
	Created    *time.Time `json:"created,omitempty"`
	AgeSeconds float64    `json:"ageSeconds,omitempty"`
	// Staged reports whether all programs and images are there.
	Staged   bool             `json:"staged"`
	Problems []string         `json:"problems"`
	Hosts    []backups.Copies `json:"hosts"`
	// Volumes are those whose backups are there.
	Volumes []volumes.Catalog `json:"volumes,omitempty"`
}

func printStandby(ctx context.Context, c *session.Session, output console.Format) error {
	hosts, _ := c.Backups().Copies(ctx) // each host has its own problem
	missing := c.CheckStandby(ctx)
	st := judgeStandby(c.Inventory, c.File, hosts, missing, time.Now())
	for _, v := range c.Backups().StandbyVolumes(ctx) {
		st.Volumes = append(st.Volumes, v.Catalog)
	}
	var err error
	if output.Structured() {
		err = console.Encode(c.Out, output, st)
	} else {
		err = printStandbyText(c.Out, st, time.Now())
	}
	if err == nil && !st.Ready {
		return fmt.Errorf("the standby site of cluster %s is not ready", c.Inventory.Cluster)
	}
	return err
}

// judgeStandby returns the state of a second site, whose inventory is in file. missing says
// which programs and images are not there.
func judgeStandby(inv inventory.Inventory, file string, hosts []backups.Copies, missing []string, now time.Time) standbyStatus {
	name := inv.Cluster
	st := standbyStatus{Schema: "muster/standby-status/v1", Cluster: name, Staged: len(missing) == 0, Problems: append([]string{}, missing...), Hosts: hosts}
	if b := backups.NewestCopy(hosts); b != nil {
		st.Created, st.AgeSeconds = &b.Created, now.Sub(b.Created).Round(time.Second).Seconds()
		if cluster.LaterMinor(b.Kubernetes, inv.Kubernetes) {
			st.Problems = append(st.Problems, fmt.Sprintf("the newest copy is of Kubernetes %s, and %s has %s, which cannot read it: write `kubernetes: %[1]s` there, and run `muster standby setup -f %[2]s`",
				b.Kubernetes, file, inv.Kubernetes))
		}
	}
	for _, h := range hosts {
		if h.Joined {
			st.Problems = append(st.Problems, fmt.Sprintf("%s: it is part of cluster %s, which runs at this site: `muster status` shows its state", h.Host, name))
			continue
		}
		if h.Problem != "" {
			st.Problems = append(st.Problems, h.Host+": "+h.Problem)
			continue
		}
		for _, problem := range h.Problems(now) {
			st.Problems = append(st.Problems, h.Host+": "+problem)
		}
	}
	st.Ready = len(st.Problems) == 0
	return st
}

func printStandbyText(out io.Writer, st standbyStatus, now time.Time) error {
	first := "The standby site has no backup of cluster " + st.Cluster + "."
	if st.Created != nil {
		first = fmt.Sprintf("The standby site has cluster %s as of %s, %s ago.", st.Cluster, st.Created.Local().Format("2006-01-02 15:04"), prose.AgoWithMinutes(now.Sub(*st.Created)))
	}
	if _, err := fmt.Fprint(out, prose.Wrap("", first), "\n"); err != nil {
		return err
	}
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"HOST", "NEWEST", "COPIES", "RESTORED HERE", "FREE"})
	for _, h := range st.Hosts {
		row := table.Row{h.Host, "none", len(h.Backups), "never", atomicfile.Size(h.FreeBytes)}
		if e := h.Newest(); e != nil {
			row[1] = prose.AgoWithMinutes(now.Sub(e.Created)) + " old"
		}
		if test := h.LastTest; test != nil && test.Problem != "" {
			row[3] = "FAILED"
		} else if test != nil {
			row[3] = prose.Ago(now.Sub(test.Time)) + " ago"
		}
		if h.Problem != "" || h.Joined {
			row = table.Row{h.Host, "-", "-", "-", "-"}
		}
		t.AppendRow(row)
	}
	t.Render()
	below := "\n"
	for _, v := range st.Volumes {
		if age := (backups.SavedVolume{Catalog: v}).DescribeAge(now); age != "" {
			below += prose.Wrap("", "It has the volume "+age+".")
		}
	}
	if st.Staged {
		below += "All binaries and images are there.\n"
	}
	for _, problem := range st.Problems {
		below += prose.Wrap("", problem)
	}
	_, err := io.WriteString(out, below)
	return err
}

type standbyTestOptions struct {
	session.Flags
	keys []string
}

func newStandbyTestCommand() *cobra.Command {
	var o standbyTestOptions
	cmd := &cobra.Command{
		Use: "test", Short: "Test a restore of the newest backup at the standby site", Args: cobra.NoArgs,
		Example: "muster standby test -f second.yaml",
		Long: "Test the newest backup on each standby control plane. The host decrypts the backup, restores the database into a " +
			"temporary directory, starts etcd on it without a network, and verifies all keys and values.\n\n" +
			"Your private key stays on this computer. A host receives only the key for that one backup.",
		RunE: o.RunE(session.Reads, o.run),
	}
	o.Add(cmd)
	session.AddKeys(cmd, &o.keys)
	return cmd
}

func (o *standbyTestOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	if err := cluster.Validate(c.Inventory, cluster.Standby{}); err != nil {
		return err
	}
	return testStandby(ctx, c, o.keys)
}

func testStandby(ctx context.Context, c *session.Session, keys []string) error {
	identities, err := requireKeys(ctx, c.Cluster, keys)
	if err != nil {
		return err
	}
	hosts, err := c.Backups().Copies(ctx)
	errs := []error{err}
	for _, h := range hosts {
		b := backups.NewestCopy([]backups.Copies{h})
		if b == nil {
			if h.Problem == "" {
				errs = append(errs, fmt.Errorf("%s has no backup that can be restored: %s", h.Host, strings.Join(h.Problems(time.Now()), "; ")))
			}
			continue
		}
		test, err := c.Backups().TestCopy(ctx, *b, identities)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		fmt.Fprintf(c.Out, "%s has restored %s in %.0f s\n", h.Host, test.Backup, test.Seconds)
	}
	return errors.Join(errs...)
}
