// SPDX-License-Identifier: Apache-2.0

package fleetcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/cmdline"
	"github.com/muster-project/muster/internal/system/userdir"
	"github.com/muster-project/muster/internal/text/prose"
)

// fleetApplyOptions are those of `muster fleet apply`.
type fleetApplyOptions struct {
	fleetFlags
	waves    string
	settle   time.Duration
	consent  session.Flags
	goal     cluster.Converge
	strategy fleet.Strategy
}

func newFleetApplyCommand() *cobra.Command {
	var o fleetApplyOptions
	cmd := &cobra.Command{
		Use: "apply [PATH...]", Short: "Change clusters to match their inventories, in waves",
		Long: "Run `muster apply` on each cluster, in waves. With --waves canary,10%,50%,100%, the first wave has the clusters with the label canary or, if " +
			"there are none, the smallest cluster. The next wave continues until 10% of all clusters are done, and so on.\n\n" +
			"A wave starts only if all clusters in the previous wave are healthy, and are still healthy after the " +
			"--settle period. If a cluster fails, muster starts on no further clusters.\n\n" +
			"If the command fails or is interrupted, run it again to resume. Clusters that already match their inventories are not changed again.\n\n" +
			"Before the first wave, muster prints the changes and asks you to confirm once for all clusters. Each cluster has its own log.",
		Example: "muster fleet apply clusters/ --selector tier=edge\n" +
			"muster fleet apply clusters/ --waves canary    # the others later\n" +
			"muster fleet apply clusters/ --skip rome --yes",
		SuggestFor: []string{"upgrade", "update", "rollout"},
		RunE:       console.RunE(o.run),
	}
	o.add(cmd)
	session.AddBundle(cmd, &o.bundle)
	session.AddDrain(cmd, &o.goal.Drain)
	session.AddIgnore(cmd, &o.goal.Ignore)
	cmd.Flags().BoolVar(&o.goal.AcceptUpgrade, "accept-upgrade", false, "enable the APIs of the new Kubernetes version; you cannot roll back afterwards")
	cmd.Flags().StringVar(&o.waves, "waves", "canary,10%,50%,100%", "list of `waves`, each given as the share of all clusters that are done when it ends")
	cmd.Flags().DurationVar(&o.settle, "settle", time.Minute, "how long a wave's clusters must stay healthy before the next wave starts")
	o.consent.AddConsent(cmd)
	return cmd
}

func (o *fleetApplyOptions) run(ctx context.Context, s console.Streams, paths []string) error {
	clusters, err := o.check(paths)
	if err != nil {
		return err
	}
	f, p, err := o.open(ctx, s, clusters, "plan", session.Reads)
	if err != nil {
		return err
	}
	r := &fleetRun{Streams: s, flags: o}
	r.Proposal, err = f.Propose(ctx, o.goal, o.strategy)
	if p.Close(); err != nil {
		return errors.Join(err, cluster.ErrNothingChanged)
	}
	reportFindings(r.Previews)
	if err := r.announce(r.Previews, r.Left); err != nil {
		return err
	}
	if o.consent.DryRun {
		fmt.Fprintln(s.Err, "Dry run: nothing was changed.")
		return fleetErrors(r.Previews, "with hosts that are not fit")
	}
	pending := slices.DeleteFunc(slices.Clone(r.Previews), func(a fleet.Answer[fleet.Preview]) bool { return a.Err != nil || !r.Pending(a.Cluster) })
	if len(pending) == 0 {
		if err := fleetErrors(r.Previews, "with hosts that are not fit"); err != nil {
			return errors.Join(err, cluster.ErrNothingChanged)
		}
		return r.rollout(ctx) // which checks whether all are healthy
	}
	if !o.consent.Yes {
		question := fmt.Sprintf("\n%d of %s change, in %s. Type yes to continue: ", len(pending), prose.Plural(len(r.Previews), "cluster"), prose.Plural(len(r.Waves), "wave"))
		if err := s.Typed(ctx, question, "yes"); err != nil {
			return err
		}
	}
	if r.logs, err = userdir.CreateState("fleet", time.Now().UTC().Format("20060102T150405Z")); err != nil {
		return err
	}
	return r.rollout(ctx)
}

// check returns the clusters, or all faults of the flags and the inventories: one that cannot be read is one that
// would stay as it is, unnoticed.
func (o *fleetApplyOptions) check(paths []string) ([]fleet.Cluster, error) {
	var err error
	if o.strategy, err = fleet.ParseStrategy(o.waves); err != nil {
		err = fmt.Errorf("--waves %s: %w", o.waves, err)
	}
	if o.settle < 0 {
		err = errors.Join(err, errors.New("--settle: a time cannot be negative"))
	}
	clusters, unread := o.clusters(paths)
	if err = errors.Join(err, unread, cluster.ValidateChecks(o.goal.Ignore)); err != nil {
		return nil, err
	}
	var faults fleetErrorList
	var files []string
	for _, c := range clusters {
		if c.Err != nil {
			faults.add(c.Name, c.Err, true)
			files = append(files, c.File)
		}
	}
	if len(files) > 0 {
		faults.errs = append(faults.errs, fmt.Errorf("no cluster was changed: correct the files, or leave them out with --skip %s", cmdline.Quote(strings.Join(files, ","))))
	}
	return clusters, faults.error()
}

// announce prints what changes in which wave, what would stop the rollout, and which clusters are not part of it.
func (r *fleetRun) announce(plans []fleet.Answer[fleet.Preview], left []fleet.Cluster) error {
	waves := make(map[string]string)
	for _, w := range r.Waves {
		for _, c := range w.Clusters {
			waves[c.File] = w.Name
		}
	}
	pending := slices.DeleteFunc(slices.Clone(plans), func(p fleet.Answer[fleet.Preview]) bool { return !r.Pending(p.Cluster) })
	if len(pending) > 0 {
		if err := printPlans(r.Err, pending, waves); err != nil {
			return err
		}
	}
	if n := len(plans) - len(pending); n > 0 {
		fmt.Fprintf(r.Err, "as their inventories say: %d of %s\n", n, prose.Plural(len(plans), "cluster"))
	}
	if len(left) > 0 {
		fmt.Fprint(r.Err, prose.Wrap("", "in none of the waves: "+clusterNames(left)))
	}
	r.warn(pending)
	return nil
}

// warn prints what would stop the rollout.
func (r *fleetRun) warn(plans []fleet.Answer[fleet.Preview]) {
	var obstacles fleetErrorList
	var names []string
	for _, p := range plans {
		if p.Err != nil {
			obstacles.add(p.Name, p.Err, false)
			names = append(names, p.Name)
		}
	}
	for _, e := range obstacles.errs {
		fmt.Fprint(r.Err, prose.Wrap("", "warning: "+e.Error()))
	}
	if len(names) > 0 && len(names) < len(plans) {
		fmt.Fprint(r.Err, prose.Wrap("", fmt.Sprintf("warning: the rollout will stop there unless you solve that first. --skip %s continues without it", strings.Join(names, ","))))
	}
}

func clusterNames(all []fleet.Cluster) string {
	var names []string
	for _, c := range all {
		names = append(names, c.Name)
	}
	return strings.Join(names, ", ")
}
