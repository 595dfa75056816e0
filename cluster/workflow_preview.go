// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/health/wording"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
)

// Check returns the state of the named hosts, or all, and what preflight finds in it. The control planes are asked
// too, as each host has to reach them. Hosts that do not answer are left out.
func (c *Cluster) Check(ctx context.Context, hosts []string, ignore ...string) (State, []preflight.Finding, error) {
	if err := cmp.Or(c.retired, ValidateChecks(ignore), c.validate(Converge{Hosts: hosts})); err != nil {
		return State{}, nil, err
	}
	if _, err := c.readArchives(ctx); err != nil {
		return State{}, nil, err
	}
	hosts = c.orAll(hosts)
	c = c.start(ctx, anyFailure)
	s, err := c.observe(ctx, hosts...)
	if err == nil {
		trySandboxes(ctx, query.ReadOnly{Pool: c.Pool}, s.Facts, hosts)
		s, err = c.tryPorts(ctx, s, hosts...)
	}
	if err != nil {
		return s, nil, err
	}
	c.note(c.announceEncapsulation(s))
	s.Issues = c.review(ctx, s, nil)
	return s, s.Findings(c.Inventory, hosts, ignore), nil
}

// PutAside puts aside what other clusters have left on the named hosts, or all, unless it is in use.
func (c *Cluster) PutAside(ctx context.Context, hosts ...string) (Result, error) {
	g := PutAside{c.orAll(hosts)}
	if c = c.start(ctx, nil); c.retired != nil {
		return Result{}, c.retired
	}
	s, err := c.observeFor(ctx, g, g.Hosts...)
	if err != nil {
		return Result{}, unchanged(err)
	}
	r, err := c.planned(ctx, s, g)
	if errtree.Has[*InUseError](err) {
		c.note(err.Error())
	} else if err != nil {
		return r, err
	}
	return c.execute(ctx, r)
}

// PreviewApply returns what Apply would change, and changes nothing. For a plan that is saved, it may create
// the key of the backups.
func (c *Cluster) PreviewApply(ctx context.Context, g Converge, save bool) (f Forecast, err error) {
	if err := cmp.Or(c.retired, ValidateChecks(g.Ignore)); err != nil {
		return f, err
	}
	c = c.start(ctx, Absent)
	s, err := c.observeFor(ctx, g, g.Hosts...)
	if err == nil && s.hasNew(c.Inventory.Names()) { // as Apply does, whose plan depends on it
		s, err = c.tryPodAddresses(ctx, s, g.Hosts...)
	}
	if err == nil {
		s, err = c.Assess(ctx, s, g)
	}
	if err == nil {
		err = c.chooseBackupKey(s, save)
	}
	if err == nil {
		f, err = c.forecast(ctx, s, g)
	}
	if err != nil {
		return f, err
	}
	if !errtree.Has[*UnfitError](f.Obstacle) { // which has the findings
		c.announce(s, g)
	}
	if question := f.Summary().Question; question != "" {
		c.warn("`muster apply` needs a confirmation. " + question)
	}
	c.warnUnlisted(s)
	return f, nil
}

// announce reports what an upgrade does, and what it interrupts.
func (c *Cluster) announce(s State, g Converge) {
	c.warn(c.Inventory.API.OIDC.Warning())
	upgrade, findings := c.announceUpgrade(s, g)
	for _, text := range []string{c.announceEncapsulation(s), c.announceSize(s, g), c.announceEtcd(s, g), upgrade} {
		c.note(prose.Paragraph(text))
	}
	c.found(findings)
}

// lossNotes returns events with what a plan destroys, and with what the inventory takes away from the one that was applied last.
func (c *Cluster) lossNotes(s State, p plan.Plan) []Event {
	notes := c.appliedNotes(s.Applied)
	if len(p.Losses) > 0 {
		notes = slices.Insert(notes, 0, Event{Kind: EventNote, Text: wording.ListLosses("Lost by this change:", p.Losses)})
	}
	return notes
}

// appliedNotes describes how the inventory relates to the one that was applied last. a may be nil.
func (c *Cluster) appliedNotes(a *Applied) []Event {
	if a == nil {
		return nil
	}
	var notes []Event
	if a.Problem != "" {
		notes = append(notes, Event{Kind: EventWarning, Text: fmt.Sprintf("%s is not compared with the inventory that was applied last: %s", c.File, a.Problem)})
	}
	if a.Outdated {
		notes = append(notes, Event{Kind: EventWarning, Text: fmt.Sprintf("%s is outdated, unless you have reverted it on purpose: a newer inventory was applied %s", c.File, a.Origin())})
	}
	if lost := a.TakesAway(); len(lost) > 0 {
		text := fmt.Sprintf("Compared with the inventory that was applied %s, this one takes away:\n  - %s", a.Origin(), strings.Join(lost, "\n  - "))
		notes = append(notes, Event{Kind: EventNote, Text: text})
	}
	return notes
}

func (c *Cluster) warnUnlisted(s State) {
	for _, name := range query.Unlisted(c.Inventory, s.Nodes, s.Members) {
		c.warn(cmp.Or(workerpool.LeftOutWarning(c.Inventory, name), wording.UnlistedWarning(name)))
	}
}

// verifyKernels returns an error if a host lacks a kernel parameter that a plan sets.
func (c *Cluster) verifyKernels(ctx context.Context, p plan.Plan) error {
	var asked plan.Plan
	for _, t := range p.Tasks {
		for _, s := range t.Steps {
			if own, is := s.(hoststep.Sysctls); is && len(own.Values) > 0 {
				asked.Tasks = append(asked.Tasks, plan.Task{Host: t.Host, Phase: t.Phase, Steps: step.List{own}})
			}
		}
	}
	if len(asked.Tasks) == 0 {
		return nil
	}
	report, _ := c.preview(ctx, asked) // the run reports a host that fails
	return firstRefusal(report)
}
