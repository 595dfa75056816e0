// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/pki"
	"github.com/muster-project/muster/plan"
)

// rotateFlags are those of `muster certs rotate-ca`.
type rotateFlags struct {
	runFlags
	goal          cluster.RotateCA
	until         string
	abort, dryRun bool
}

// The last stage, and the one before, after which people need new kubeconfigs.
const (
	dropStage   = "drop"
	switchStage = "switch"
)

func newRotateCACommand(s streams) *cobra.Command {
	var flags rotateFlags
	cmd := &cobra.Command{
		Use:   "rotate-ca",
		Short: "Replace the CAs, also by those of another algorithm",
		Long: "Creates new CAs and replaces all certificates in four steps: trust (all hosts have both CAs), reissue (the new one has signed the certificates of hosts), " +
			"switch (API servers present its certificates) and drop (the former one is trusted nowhere). The cluster has to be healthy after each. " +
			"API servers restart one at a time, in drop and where a program has to read a new key or CA: a single one does not answer meanwhile.\n\n" +
			"The command ends before drop, which ends the access of old kubeconfigs: write them again with `muster kubeconfig`, then run it with --until drop. " +
			"Write them once more after that, as they trust both CAs until then.\n\n" +
			"After an interruption the same command continues. --abort returns to the former CAs from every step. Every control plane has to answer, and for drop every host.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.check(cmd); err != nil {
				return err
			}
			c, err := flags.open(s, !flags.dryRun)
			if err != nil {
				return err
			}
			defer c.close()
			return c.rotateCA(cmd.Context(), flags)
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&flags.until, "until", switchStage, "last step to do: trust, reissue, switch or drop")
	cmd.Flags().BoolVar(&flags.abort, "abort", false, "return to the former CAs, and delete the new ones")
	cmd.Flags().StringVar((*string)(&flags.goal.Algorithm), "algorithm", "", "of the new CAs: ecdsa-p256 (the default), ecdsa-p384 or rsa-3072")
	cmd.Flags().BoolVar(&flags.goal.ServiceAccounts, "service-accounts", false, "replace the key for tokens of service accounts, too; tokens in Secrets become invalid")
	cmd.Flags().BoolVar(&flags.dryRun, "dry-run", false, "print what the next step would change, and change nothing")
	cmd.Flags().BoolVar(&flags.yes, "yes", false, "do not ask before drop")
	return cmd
}

// check completes the flags.
func (f *rotateFlags) check(cmd *cobra.Command) error {
	f.goal.To, f.goal.Ignore, f.goal.Step = pki.New, f.ignore, cluster.TrustBoth
	var names []string
	for _, stage := range cluster.Stages(pki.New) {
		names = append(names, stage.Name)
	}
	if !slices.Contains(names, f.until) {
		return fmt.Errorf("--until: no step is called %q: choose one of %s", f.until, strings.Join(names, ", "))
	}
	if !f.abort {
		return nil
	}
	for _, name := range []string{"until", "algorithm", "service-accounts"} {
		if cmd.Flags().Changed(name) {
			return fmt.Errorf("--%s cannot be combined with --abort, which returns to the CAs from before the rotation", name)
		}
	}
	f.goal.To, f.until = pki.Former, dropStage
	return nil
}

// rotateCA does the stages that are left, as far as the flags say.
func (s *session) rotateCA(ctx context.Context, f rotateFlags) error {
	if err := s.validate(f.goal, nil, f.ignore); err != nil {
		return err
	}
	s.LeaveOut = cluster.Absent
	have, err := s.observe(ctx)
	if err == nil {
		s.warnLeftOut(have)
		err = s.Runs(have)
	}
	if err == nil {
		err = s.chooseBackupKey(have, nil)
	}
	if err != nil {
		return untouched(err)
	}
	results := s.out
	if f.output == "json" {
		s.out = s.err // what else is printed is for people
	}
	stages, done := s.chooseStages(have, f)
	if f.dryRun && len(stages) > 0 {
		s.out = results
		return s.previewRotation(ctx, have, f, stages[0])
	}
	if !have.Rotating() && !f.abort && len(stages) > 0 {
		if err := s.fitForRotation(ctx, have, f.goal); err != nil {
			return untouched(err)
		}
	}
	left, err := s.rotationStages(ctx, f, stages, &done)
	if err != nil {
		return err
	}
	s.explainRotation(ctx, f, done)
	if f.output == "json" {
		err = printJSON(results, done)
	}
	return errors.Join(err, left)
}

// chooseStages returns the stages that the flags ask for. done has those that are left then.
func (s *session) chooseStages(have cluster.State, f rotateFlags) (stages []cluster.Stage, done rotationJSON) {
	done = rotationJSON{Schema: "muster/rotation/v1", Stages: []stageJSON{}, Left: []string{}, LeftOut: []string{}}
	if !have.Rotating() && f.until == dropStage { // also if the same command has completed before
		fmt.Fprintln(s.out, "No CA is being replaced. `muster certs rotate-ca` would begin that.")
		if !f.abort {
			return nil, done
		}
	}
	stages = have.RotationStages(f.goal.To)
	if f.abort && len(stages) == 0 {
		fmt.Fprintln(s.out, "The former CAs are no longer trusted, and their keys are being deleted. `muster certs rotate-ca --until drop` completes that.")
	}
	end := slices.IndexFunc(stages, func(one cluster.Stage) bool { return one.Name == f.until }) + 1
	for _, stage := range stages[end:] {
		done.Left = append(done.Left, stage.Name)
	}
	return stages[:end], done
}

// rotationJSON is what `muster certs rotate-ca -o json` prints.
type rotationJSON struct {
	Schema  string      `json:"schema"` // muster/rotation/v1
	Stages  []stageJSON `json:"stages"` // that are complete now
	Left    []string    `json:"left"`   // stages that are left
	LeftOut []string    `json:"leftOut"`
}

type stageJSON struct {
	Name    string  `json:"name"`
	Seconds float64 `json:"seconds"`
	Changed int     `json:"changed"` // steps on hosts
}

// rotationStages does some stages. left names the hosts that could not be reached.
func (s *session) rotationStages(ctx context.Context, f rotateFlags, stages []cluster.Stage, done *rotationJSON) (left, err error) {
	for _, stage := range stages {
		if stage.Name == dropStage && left != nil { // also if they return now, without new certificates
			fmt.Fprintln(s.out, "drop: not begun, as it would lock out hosts that were left out: start them, or remove them with `muster remove --dead`")
			done.Left = append(done.Left, dropStage)
			break
		}
		if stage.Name == dropStage && !f.abort {
			if err := s.confirmDrop(ctx, f.yes); err != nil {
				return nil, err
			}
		}
		begun := time.Now()
		var changed int
		if changed, left, err = s.rotationStage(ctx, f.goal, stage); err != nil {
			return nil, err
		}
		took := time.Since(begun)
		done.Stages = append(done.Stages, stageJSON{stage.Name, seconds(took), changed})
		fmt.Fprintf(s.out, "%s: %s (%.1fs)\n", stage.Name, stage.Done, took.Seconds())
	}
	var absent *cluster.LeftOutError
	if errors.As(left, &absent) {
		absent.Next, done.LeftOut = "run the same command again", absent.Hosts
	}
	return left, nil
}

// rotationStage does the steps of a stage and waits until the cluster is healthy.
func (s *session) rotationStage(ctx context.Context, g cluster.RotateCA, stage cluster.Stage) (changed int, left, err error) {
	var have cluster.State
	for _, step := range stage.Steps {
		g.Step = step
		if have, err = s.observe(ctx); err != nil {
			return changed, nil, err
		}
		p, err := s.planRotation(have, g)
		if err != nil {
			return changed, nil, err
		}
		s.warnDisruption(have, p)
		report, err := s.run(ctx, p)
		changed, left = changed+report.Changed, cluster.LeftOut(p)
		if err != nil {
			return changed, nil, errors.Join(err, left)
		}
	}
	if changed == 0 && unhealthyAllowed(g.To, stage) {
		return 0, left, nil
	}
	return changed, left, s.awaitHealth(ctx, have)
}

// unhealthyAllowed reports whether a rotation goes on in an unhealthy cluster after a stage that
// changed nothing. Usually it does not: an earlier run may have completed the stage, and ended
// because the cluster was not healthy. But the first stage of the way back is followed by the one
// that repairs what the rotation has broken, and the last stage by none.
func unhealthyAllowed(to pki.Generation, stage cluster.Stage) bool {
	return stage.Name == dropStage || to == pki.Former && slices.Contains(stage.Steps, cluster.TrustBoth)
}

// planRotation refuses what a rotation must not do beside its own work.
func (s *session) planRotation(have cluster.State, g cluster.RotateCA) (plan.Plan, error) {
	p, err := s.Plan(have, g)
	if err != nil {
		return p, s.explainUnfit(err)
	}
	if loses := cluster.Reinstalls(p); loses != "" {
		return p, errors.New(loses + ": run `muster apply` first")
	}
	return p, nil
}

func (s *session) previewRotation(ctx context.Context, have cluster.State, f rotateFlags, stage cluster.Stage) error {
	f.goal.Step = stage.Steps[0]
	p, err := s.planRotation(have, f.goal)
	if err != nil {
		return err
	}
	report, err := s.Preview(ctx, p)
	if err != nil {
		return err
	}
	if f.output == "json" {
		return errors.Join(printPlanJSON(s.out, report), cluster.LeftOut(p))
	}
	return errors.Join(printPlan(s.out, report), cluster.LeftOut(p))
}

// fitForRotation returns why a rotation must not begin now. Its steps would apply whatever else
// differs from the inventory, and restart services for that.
func (s *session) fitForRotation(ctx context.Context, have cluster.State, g cluster.RotateCA) error {
	if _, err := s.planRotation(have, g); err != nil {
		return err
	}
	p, err := s.Plan(have, cluster.Converge{Ignore: g.Ignore})
	if err != nil {
		return s.explainUnfit(err)
	}
	report, err := s.Preview(ctx, p)
	if err != nil {
		return err
	}
	for _, t := range report.Tasks {
		if len(t.WouldChange) > 0 {
			return fmt.Errorf("%s is not as the inventory says: run `muster apply` first, as `muster plan` explains", t.Task.Host)
		}
	}
	problems, err := s.problems(ctx, have)
	if err == nil && len(problems) > 0 {
		err = fmt.Errorf("the cluster is not healthy, so its CAs are not replaced: %s: `muster status` has more", strings.Join(problems, "; "))
	}
	return err
}

// problems returns what is wrong with the hosts that answered.
func (s *session) problems(ctx context.Context, have cluster.State) ([]string, error) {
	status, err := s.Status(ctx)
	if err != nil {
		return nil, err
	}
	var joined []string
	for name, f := range have.Facts {
		if f.Cluster != "" {
			joined = append(joined, name)
		}
	}
	return status.Only(joined).RotationProblems(), nil
}

// healthTime is how long the cluster may take to be healthy after a stage. Tests shorten it.
var healthTime = 3 * time.Minute

func (s *session) awaitHealth(ctx context.Context, have cluster.State) error {
	report := func(waitsFor string) {
		fmt.Fprintf(s.err, "%6.1fs  waiting until the cluster is healthy: %s\n", time.Since(s.begun).Seconds(), waitsFor) //nolint:errcheck // progress that is not read is no fault
	}
	err := poll.Within(ctx, healthTime, report, func(ctx context.Context) (string, error) {
		problems, err := s.problems(ctx, have)
		return strings.Join(problems, "; "), err
	})
	if is[*poll.TimeoutError](err) {
		return fmt.Errorf("the cluster is not healthy, so the next step has to wait: %w: see `muster status`, then run the same command again, or return with --abort", err)
	}
	return err
}
