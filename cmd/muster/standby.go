// SPDX-License-Identifier: Apache-2.0

package main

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
	"github.com/muster-project/muster/internal/atomicfile"
	"github.com/muster-project/muster/inventory"
)

func newStandbyCommand(s streams) *cobra.Command {
	cmd := &cobra.Command{
		Use: "standby", Short: "A second site that continues the cluster after a disaster",
		Long: "The hosts of a second site have an inventory file of their own, which names that of the first one (`standby: {primary: muster.yaml}`). They " +
			"fetch the backups of the cluster, and have its programs and images. Nothing runs there until `failover` or `switchover`.\n\n" +
			"docs/operations/second-site.md has every step, and the way back.",
		SuggestFor: []string{"dr", "replica", "site"},
	}
	cmd.AddCommand(newStandbySetupCommand(s), newStandbyStatusCommand(s), newStandbyTestCommand(s), newFailoverCommand(s), newSwitchoverCommand(s))
	return cmd
}

func newStandbySetupCommand(s streams) *cobra.Command {
	var flags clusterFlags
	cmd := &cobra.Command{
		Use: "setup", Short: "Prepare the hosts of the second site", Args: cobra.NoArgs,
		Long: "Checks the hosts as `init` does, uploads the programs and images, and has the future control planes fetch the backups of the cluster every 15 minutes. " +
			"On the control planes of the first site it adds their SSH keys, which can read the encrypted backups and nothing else.\n\n" +
			"Run it again when a control plane of either site is new, and after an upgrade: write the new version into the file of this site before.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := flags.open(s, true)
			if err != nil {
				return err
			}
			defer c.close()
			return c.setUpStandby(cmd.Context(), flags)
		},
	}
	flags.add(cmd)
	flags.addIgnore(cmd)
	return cmd
}

// openPrimary returns a session for the first site.
func (s *session) openPrimary(flags clusterFlags, locked bool) (*session, error) {
	if err := s.Validate(cluster.Standby{}); err != nil {
		return nil, err
	}
	flags.file = s.Inventory.Standby.Primary
	first, err := flags.open(s.streams, locked)
	if err != nil {
		return nil, err
	}
	return first, s.CanContinue(first.Inventory)
}

func (s *session) setUpStandby(ctx context.Context, flags clusterFlags) error {
	if err := known(flags.ignore); err != nil {
		return untouched(err)
	}
	first, err := s.openPrimary(flags, false)
	if err != nil {
		return untouched(err)
	}
	defer first.close()
	stop := first.logPending()
	sources, err := first.BackupSources(ctx)
	stop()
	if err != nil {
		return untouched(err)
	}
	have, err := s.survey(ctx)
	if err != nil {
		return untouched(err)
	}
	p, err := s.Plan(have, cluster.Standby{Sources: sources, Ignore: flags.ignore})
	if err != nil {
		return untouched(s.explainUnfit(err))
	}
	report, err := s.run(ctx, p)
	if err != nil {
		return err
	}
	if err := printReport(s.streams, report, s.Pool.Transfers()); err != nil {
		return err
	}
	keys, err := s.StandbyKeys(ctx)
	if err != nil {
		return err
	}
	if err := first.Share(ctx, keys); err != nil {
		return err
	}
	if err := first.ensureBackup(ctx); err != nil {
		return err
	}
	fmt.Fprintln(s.err, "fetching the newest backup") //nolint:errcheck // progress
	s.Fetch(ctx)
	return s.printStandby(ctx, "text")
}

// ensureBackup creates a backup unless a control plane has one that can be restored. A cluster
// that has just begun, as after a failover, creates its first one only after some minutes.
func (s *session) ensureBackup(ctx context.Context) error {
	all, _, err := s.Backups(ctx)
	if err != nil || slices.ContainsFunc(all, func(b cluster.Backup) bool { return b.Restorable }) {
		return err
	}
	fmt.Fprintln(s.err, "the cluster has no backup yet: creating one") //nolint:errcheck // progress
	made, err := s.CreateBackup(ctx)
	if made.Restorable { // a copy elsewhere may have failed, which does not matter here
		return nil
	}
	return err
}

func newStandbyStatusCommand(s streams) *cobra.Command {
	var flags clusterFlags
	var output string
	cmd := &cobra.Command{
		Use: "status", Short: "Show how old the newest backup at the second site is", Args: cobra.NoArgs,
		Long: "Shows the newest backup that each future control plane has, when one was restored there for a test, the free space, and whether the programs and " +
			"images of this bundle are there. The exit code is 0 if the second site can continue the cluster now, and 1 if not.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := flags.openFor(s, cluster.Standby{})
			if err != nil {
				return err
			}
			defer c.close()
			return c.printStandby(cmd.Context(), output)
		},
	}
	flags.add(cmd)
	addOutput(cmd, &output)
	return cmd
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
	Hosts    []cluster.Copies `json:"hosts"`
}

func (s *session) printStandby(ctx context.Context, output string) error {
	stop := s.logPending()
	hosts, _ := s.Copies(ctx) // each host has its own problem
	missing := s.Missing(ctx)
	stop()
	st := judgeStandby(s.Inventory, s.file, hosts, missing, time.Now())
	var err error
	if output == "json" {
		err = printJSON(s.out, st)
	} else {
		err = printStandbyText(s.out, st, time.Now())
	}
	if err == nil && !st.Ready {
		return fmt.Errorf("the second site of cluster %s is not ready", s.Inventory.Cluster)
	}
	return err
}

// judgeStandby returns the state of a second site, whose inventory is in file. missing says
// which programs and images are not there.
func judgeStandby(inv inventory.Inventory, file string, hosts []cluster.Copies, missing []string, now time.Time) standbyStatus {
	name := inv.Cluster
	st := standbyStatus{Schema: "muster/standby-status/v1", Cluster: name, Staged: len(missing) == 0, Problems: append([]string{}, missing...), Hosts: hosts}
	if b := cluster.Newest(hosts); b != nil {
		st.Created, st.AgeSeconds = &b.Created, now.Sub(b.Created).Round(time.Second).Seconds()
		if cluster.LaterMinor(b.Kubernetes, inv.Kubernetes) {
			st.Problems = append(st.Problems, fmt.Sprintf("the newest copy is of Kubernetes %s, and %s has %s, which cannot read it: write `kubernetes: %[1]s` there, and run `muster standby setup -f %[2]s`",
				b.Kubernetes, file, inv.Kubernetes))
		}
	}
	for _, h := range hosts {
		if h.Joined {
			st.Problems = append(st.Problems, fmt.Sprintf("%s: it is part of cluster %s, which runs at this site: `muster status` shows how it is", h.Host, name))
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

// lossText is ago with minutes: so much would be lost.
func lossText(d time.Duration) string {
	if minutes := int(d.Minutes()) % 60; d >= 2*time.Hour && d < 48*time.Hour && minutes > 0 {
		return fmt.Sprintf("%s %d min", ago(d), minutes)
	}
	return ago(d)
}

func printStandbyText(out io.Writer, st standbyStatus, now time.Time) error {
	first := "The second site has no backup of cluster " + st.Cluster + "."
	if st.Created != nil {
		first = fmt.Sprintf("The second site has cluster %s as of %s, %s ago.", st.Cluster, st.Created.Local().Format("2006-01-02 15:04"), lossText(now.Sub(*st.Created)))
	}
	if _, err := fmt.Fprint(out, wrap("", first), "\n"); err != nil {
		return err
	}
	t := newTable(out)
	t.AppendHeader(table.Row{"HOST", "NEWEST", "COPIES", "RESTORED HERE", "FREE"})
	for _, h := range st.Hosts {
		row := table.Row{h.Host, "none", len(h.Backups), "never", atomicfile.Size(h.FreeBytes)}
		if e := h.Newest(); e != nil {
			row[1] = lossText(now.Sub(e.Created)) + " old"
		}
		if test := h.LastTest; test != nil && test.Problem != "" {
			row[3] = "FAILED"
		} else if test != nil {
			row[3] = ago(now.Sub(test.Time)) + " ago"
		}
		if h.Problem != "" || h.Joined {
			row = table.Row{h.Host, "-", "-", "-", "-"}
		}
		t.AppendRow(row)
	}
	t.Render()
	below := "\n"
	if st.Staged {
		below += "All programs and images are there.\n"
	}
	for _, problem := range st.Problems {
		below += wrap("", problem)
	}
	_, err := io.WriteString(out, below)
	return err
}

func newStandbyTestCommand(s streams) *cobra.Command {
	var flags clusterFlags
	var keys []string
	cmd := &cobra.Command{
		Use: "test", Short: "Restore the newest backup for a test at the second site", Args: cobra.NoArgs,
		Long: "Has each future control plane open its newest backup, restore the database into a temporary directory, start etcd on it without a network, and compare " +
			"all keys and values. Your private key stays on this computer: the hosts get the key of that one backup.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := flags.openFor(s, cluster.Standby{})
			if err != nil {
				return err
			}
			defer c.close()
			return c.testStandby(cmd.Context(), keys)
		},
	}
	flags.add(cmd)
	addKeys(cmd, &keys)
	return cmd
}

func addKeys(cmd *cobra.Command, keys *[]string) {
	cmd.Flags().StringSliceVar(keys, "key", nil, "private keys that may open the backup (default: muster's own, then ~/.ssh/id_ed25519 and id_rsa)")
}

func (s *session) testStandby(ctx context.Context, keys []string) error {
	identities, err := backupIdentities(ctx, keys)
	if err != nil {
		return err
	}
	hosts, err := s.Copies(ctx)
	errs := []error{err}
	for _, h := range hosts {
		b := cluster.Newest([]cluster.Copies{h})
		if b == nil {
			if h.Problem == "" {
				errs = append(errs, fmt.Errorf("%s has no backup that can be restored: %s", h.Host, strings.Join(h.Problems(time.Now()), "; ")))
			}
			continue
		}
		test, err := s.TestCopy(ctx, *b, identities)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		fmt.Fprintf(s.out, "%s has restored %s in %.0f s\n", h.Host, test.Backup, test.Seconds)
	}
	return errors.Join(errs...)
}
