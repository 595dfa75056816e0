// SPDX-License-Identifier: Apache-2.0

package installer

import (
	"context"
	"maps"
	"os"
	"slices"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/renewal"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Sync has this control plane renew the certificates of the members that serve, and refuse those of all that have left.
func (in *Installer) Sync(ctx context.Context, records workerpool.Records) error {
	return in.work(ctx, records, []string{in.Self}, (*session).observeSelf, (*session).sync)[in.Self]
}

func (s *session) sync(ctx context.Context) error {
	self, state := s.in.Self, s.state
	c := phases.Cluster{
		Inventory: s.Inventory, Artifacts: s.Artifacts, Facts: state.Facts, Time: state.Time,
		Revoked: pki.Refused(state.Revocations, slices.Collect(maps.Keys(state.Nodes)), state.Time),
	}
	steps, err := controlplane.Authorization(c)
	if err != nil {
		return err
	}
	left := map[string]bool{}
	for _, r := range state.Revocations {
		_, registered := state.Nodes[r.Node]
		if _, listed := s.in.Inventory.Host(r.Node); registered || listed {
			continue
		}
		left[r.Node] = true
		if _, err := os.Stat(s.in.path(templates.SignerHostPath(r.Node))); err == nil {
			steps = append(steps, renewal.Refuse(r.Node))
		}
	}
	tasks, err := renewal.Phase{}.Plan(c)
	if err != nil {
		return err
	}
	for _, t := range tasks {
		if member, _ := c.Host(t.For); t.Host == self && member.Pool != "" && !left[t.For] {
			steps = append(steps, t.Steps...)
		}
	}
	return s.run(ctx, plan.Plan{Cluster: c.Cluster(), Tasks: []plan.Task{{Host: self, Phase: "pools", Steps: steps}}})
}
