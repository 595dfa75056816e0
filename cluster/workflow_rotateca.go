// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/phases/addons"
	"github.com/muster-project/muster/plan"
)

// The last stage of a rotation, and the one before, after which people need new kubeconfigs.
const (
	StageSwitch = "switch"
	StageDrop   = "drop"
)

// RotateOptions are the options of RotateCA.
type RotateOptions struct {
	// Until is the name of the last of Stages to do; empty means StageSwitch.
	Until string
	// Abort returns to the former CAs, and deletes the new ones.
	Abort bool
	// Algorithm, ServiceAccounts and Ignore are those of the goal RotateCA.
	Algorithm       pki.Algorithm
	ServiceAccounts bool
	Ignore          []string
	// Kubeconfig stops trusting the former CA after StageDrop.
	Kubeconfig Kubeconfig
}

// Validate returns an error for an unknown stage or check.
func (o RotateOptions) Validate() error {
	var names []string
	for _, stage := range Stages(pki.New) {
		names = append(names, stage.Name)
	}
	if o.Until != "" && !slices.Contains(names, o.Until) {
		return fmt.Errorf("--until: no step is called %q: choose one of %s", o.Until, strings.Join(names, ", "))
	}
	return ValidateChecks(o.Ignore)
}

// Rotation is the result of RotateCA.
type Rotation struct {
	Schema  string        `json:"schema"`  // muster/rotation/v1
	Stages  []StageResult `json:"stages"`  // that are complete now
	Left    []string      `json:"left"`    // stages that are left
	LeftOut []string      `json:"leftOut"` // hosts
	// Done reports whether the call has done all that is possible without those hosts.
	Done bool `json:"-"`
	// Preview is what the next step would change; nil unless this is a dry run, and there is one.
	Preview *plan.Report `json:"-"`
}

// StageResult is a stage that is complete.
type StageResult struct {
	Name    string  `json:"name"`
	Seconds float64 `json:"seconds"`
	Changed int     `json:"changed"` // steps on hosts
}

// RotateCA replaces the CAs and all certificates in stages, after each of which the cluster has to be healthy.
// It asks before StageDrop.
//
// Each step is a plan of Apply with a phases.Rotation, which says what control planes trust, with which key they sign,
// and which CA has to have signed the certificates of hosts. A certificate by which the former CA vouches for the new
// one (pki.CA.Bridge) spares restarts.
func (c *Cluster) RotateCA(ctx context.Context, o RotateOptions) (r Rotation, err error) {
	g := RotateCA{To: pki.New, Step: TrustBoth, Algorithm: o.Algorithm, ServiceAccounts: o.ServiceAccounts, Ignore: o.Ignore}
	if err := cmp.Or(o.Validate(), c.validate(g)); err != nil {
		return r, err
	}
	if o.Until = cmp.Or(o.Until, StageSwitch); o.Abort {
		g.To, o.Until = pki.Former, StageDrop
	}
	c = c.start(ctx, Absent)
	s, err := c.observeFor(ctx, g)
	if err = cmp.Or(err, s.Running(c.Inventory)); err == nil {
		err = c.chooseBackupKey(s, !c.Options.DryRun)
	}
	if err != nil {
		return r, unchanged(err)
	}
	stages, left := c.chooseStages(s, g.To, o)
	r = Rotation{Schema: "muster/rotation/v1", Stages: []StageResult{}, Left: left, LeftOut: []string{}}
	if c.Options.DryRun && len(stages) > 0 {
		if g.Step = stages[0].Steps[0]; g.Step == CreateBoth {
			g.Step = TrustBoth // whose plan has the changes of both
		}
		r.Preview, err = c.previewRotation(ctx, s, g)
		return r, err
	}
	if !s.Rotating() && !o.Abort && len(stages) > 0 {
		if err := c.fitForRotation(ctx, s, g); err != nil {
			return r, unchanged(err)
		}
	}
	return c.rotationStages(ctx, g, o, stages, r)
}

// chooseStages returns the stages that the options ask for, and the names of those after them.
func (c *Cluster) chooseStages(s State, to pki.Generation, o RotateOptions) (stages []Stage, left []string) {
	left = []string{}
	if !s.Rotating() && o.Until == StageDrop { // also if the same call has completed before
		c.emit(EventAchieved, "No CA is being replaced. `muster certs rotate-ca` starts a rotation.")
		if !o.Abort {
			return nil, left
		}
	}
	if stages = s.RotationStages(to); o.Abort && len(stages) == 0 {
		c.emit(EventAchieved, "The previous CAs are no longer trusted, and their keys are being deleted. `muster certs rotate-ca --until drop` completes that.")
	}
	end := slices.IndexFunc(stages, func(one Stage) bool { return one.Name == o.Until }) + 1
	for _, stage := range stages[end:] {
		left = append(left, stage.Name)
	}
	return stages[:end], left
}

func (c *Cluster) previewRotation(ctx context.Context, s State, g RotateCA) (*plan.Report, error) {
	p, err := c.planRotation(s, g)
	if err != nil {
		return nil, err
	}
	report, err := c.preview(ctx, p)
	if err != nil {
		return nil, err
	}
	return &report, LeftOut(p)
}

// rotationStages does some stages, and adds them to the result.
func (c *Cluster) rotationStages(ctx context.Context, g RotateCA, o RotateOptions, stages []Stage, r Rotation) (_ Rotation, err error) {
	var left error
	for _, stage := range stages {
		if stage.Name == StageDrop && left != nil { // also if they return now, without new certificates
			c.emit(EventAchieved, "drop: not started, because it would lock out hosts that were left out: start them, or remove them with `muster remove --dead`")
			r.Left = append(r.Left, StageDrop)
			break
		}
		drops := stage.Name == StageDrop && !o.Abort
		if drops {
			if err := c.confirmDrop(ctx, o.Kubeconfig); err != nil {
				return r, err
			}
		}
		begun, done := time.Now(), StageResult{Name: stage.Name}
		if done.Changed, left, err = c.rotationStage(ctx, g, stage); err != nil {
			return r, err
		}
		done.Seconds = time.Since(begun).Round(time.Millisecond).Seconds()
		r.Stages = append(r.Stages, done)
		c.emit(EventAchieved, fmt.Sprintf("%s: %s (%.1fs)", stage.Name, stage.Done, done.Seconds))
		if drops {
			c.forgetFormerCA(ctx, o.Kubeconfig)
		}
	}
	if absent, ok := errors.AsType[*LeftOutError](left); ok {
		absent.Next, r.LeftOut = "run the same command again", absent.Hosts
	}
	r.Done = true
	return r, left
}

// confirmDrop warns of those who lose their access, and asks.
func (c *Cluster) confirmDrop(ctx context.Context, own Kubeconfig) error {
	s, err := c.observe(ctx)
	if err != nil {
		return err
	}
	text := "All kubeconfigs from before the rotation will stop working."
	if people := c.access().CertificateUsers(ctx); len(people) > 0 {
		text += fmt.Sprintf(" These people log in with certificates: %s.", strings.Join(people, ", "))
	}
	if old, err := c.ownKubeconfig(ctx, s, own); err != nil {
		c.warn(err.Error())
	} else if old != "" {
		text += fmt.Sprintf(" Yours is one, %s: run `muster kubeconfig` first.", old)
	}
	c.warn(text)
	return c.ask(ctx, Question{Text: "This drops the previous CAs."})
}

// rotationStage does the steps of a stage and waits until the cluster is healthy.
func (c *Cluster) rotationStage(ctx context.Context, g RotateCA, stage Stage) (changed int, left, err error) {
	var s State
	for _, step := range stage.Steps {
		g.Step = step
		if s, err = c.observe(ctx); err != nil {
			return changed, nil, err
		}
		p, err := c.planRotation(s, g)
		if err != nil {
			return changed, nil, err
		}
		c.warn(Disruption(s, p))
		r, err := c.execute(ctx, Result{Plan: p})
		changed, left = changed+r.Report.Changed, LeftOut(p)
		if err != nil {
			return changed, nil, errors.Join(err, left)
		}
	}
	if changed == 0 && unhealthyAllowed(g.To, stage) {
		return 0, left, nil
	}
	return changed, left, c.awaitHealth(ctx, s)
}

// unhealthyAllowed reports whether a rotation goes on in an unhealthy cluster after a stage that
// changed nothing. Usually it does not: an earlier run may have completed the stage, and ended
// because the cluster was not healthy. But the first stage of the way back is followed by the one
// that repairs what the rotation has broken, and the last stage by none.
func unhealthyAllowed(to pki.Generation, stage Stage) bool {
	return stage.Name == StageDrop || to == pki.Former && slices.Contains(stage.Steps, TrustBoth)
}

// planRotation refuses what a rotation must not do beside its own work.
func (c *Cluster) planRotation(s State, g RotateCA) (plan.Plan, error) {
	p, err := c.Plan(s, g)
	if err != nil {
		return p, err
	}
	if loses := Reinstalls(p); loses != "" {
		return p, errors.New(loses + ": run `muster apply` first")
	}
	return p, nil
}

// fitForRotation returns why a rotation must not begin now. Its steps would apply whatever else
// differs from the inventory, and restart services for that.
func (c *Cluster) fitForRotation(ctx context.Context, s State, g RotateCA) error {
	if _, err := c.planRotation(s, g); err != nil {
		return err
	}
	p, err := c.Plan(s, Converge{Ignore: g.Ignore})
	if err != nil {
		return err
	}
	report, err := c.preview(ctx, p.Only(func(t plan.Task) bool { return !addons.ForManifests(t) }))
	if err != nil {
		return err
	}
	for _, t := range report.Tasks {
		if len(t.WouldChange) > 0 {
			return fmt.Errorf("%s differs from the inventory: run `muster apply` first; `muster plan` shows the differences", t.Task.Host)
		}
	}
	problems, err := c.problems(ctx, s)
	if err == nil && len(problems) > 0 {
		err = fmt.Errorf("the cluster is not healthy, so its CAs are not replaced: %s: see `muster status`", strings.Join(problems, "; "))
	}
	return err
}

// problems returns what is wrong with the hosts that answered.
func (c *Cluster) problems(ctx context.Context, s State) ([]string, error) {
	status, err := c.status(ctx, time.Time{})
	if err != nil {
		return nil, err
	}
	var joined []string
	for name, f := range s.Facts {
		if f.Cluster != "" {
			joined = append(joined, name)
		}
	}
	return status.Only(joined).RotationProblems(), nil
}

func (c *Cluster) awaitHealth(ctx context.Context, s State) error {
	report := func(waitsFor string) { c.emit(EventProgress, "waiting until the cluster is healthy: "+waitsFor) }
	err := poll.Within(ctx, c.healthTimeout(), report, func(ctx context.Context) (string, error) {
		problems, err := c.problems(ctx, s)
		return strings.Join(problems, "; "), err
	})
	if errtree.Has[*poll.TimeoutError](err) {
		return fmt.Errorf("the cluster is not healthy, so the next step has to wait: %w: see `muster status`, then run the same command again, or return with --abort", err)
	}
	return err
}
