// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/plan"
)

// Adopt takes a running kubeadm cluster over after a question, and completes it as Apply does. A dry run calls
// preview with the steps, if any are left, before it reports the findings. preview may be nil.
func (c *Cluster) Adopt(ctx context.Context, g Adopt, preview func(plan.Report)) (r Result, err error) {
	if err := cmp.Or(ValidateChecks(g.Ignore), c.validate(g)); err != nil {
		return r, unchanged(err)
	}
	if _, err := c.readArchives(ctx); err != nil {
		return r, unchanged(err)
	}
	c = c.start(ctx, nil)
	s, err := c.survey(ctx)
	if err == nil {
		r, err = c.planned(ctx, s, g)
	}
	if err != nil {
		return r, unchanged(err)
	}
	if !r.Before.Adopted() {
		r, err = c.takeFromKubeadm(ctx, r, g, preview)
	}
	if err != nil || c.Options.DryRun {
		return r, err
	}
	if r, err = c.apply(ctx, change{Converge: Converge{Ignore: g.Ignore, Drain: g.Drain, Adopted: true}}); err != nil {
		err = errors.Join(errtree.Without(err, ErrNothingChanged), errors.New("muster's services run the cluster: `muster adopt` or `muster apply` completes it"))
	}
	return r, err
}

func (c *Cluster) takeFromKubeadm(ctx context.Context, r Result, g Adopt, preview func(plan.Report)) (Result, error) {
	findings, err := g.findings(c, r.Before)
	if err == nil && c.Options.DryRun && preview != nil {
		if r.Report, err = c.preview(ctx, r.Plan); err == nil {
			preview(r.Report)
		}
	}
	c.found(findings)
	if err != nil {
		return r, unchanged(err)
	}
	for _, text := range g.announce(c, r.Before) {
		c.note(prose.Paragraph(text) + "\n")
	}
	if ok, err := c.consent(ctx, &r, "This takes cluster "+c.Inventory.Cluster+" over from kubeadm."); !ok {
		return r, err
	}
	if r, err = c.execute(ctx, r); err != nil {
		return r, errors.Join(err, errors.New("the adoption is not complete: `muster adopt` continues it"))
	}
	c.note(fmt.Sprintf("muster's services have taken over the cluster after %s. The last stage follows.", prose.Plural(r.Report.Changed, "change")))
	return r, nil
}
