// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/health/wording"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/plan"
)

func loss(kind plan.LossKind, what string, hosts ...string) []plan.Loss {
	return []plan.Loss{{Kind: kind, What: what, Hosts: hosts}}
}

func (Reset) losses(s State, p plan.Plan) []plan.Loss {
	return slices.Concat(loss(plan.LossObjects, "all objects"), loss(plan.LossKeys, "the CAs, and the keys of service accounts and Secrets"),
		s.backupsOn(p.Hosts()), s.VolumesOn(p.Hosts()))
}

func (g Remove) losses(s State, _ plan.Plan) []plan.Loss {
	return s.lostWith(g.Hosts, g.Drain.DeleteLocalData)
}

func (g Replace) losses(s State, _ plan.Plan) []plan.Loss {
	return s.lostWith([]string{g.Host}, g.DeleteLocalData)
}

func (g Restore) losses(State, plan.Plan) []plan.Loss {
	return loss(plan.LossObjects, "all writes since "+wording.UTCMinute(g.Manifest.Created))
}

func (g Recover) losses(s State, _ plan.Plan) []plan.Loss {
	if g.alone(s) {
		return nil
	}
	return loss(plan.LossObjects, "the writes that "+g.Host+" lacks")
}

func (RotateKeys) losses(State, plan.Plan) []plan.Loss {
	return loss(plan.LossKeys, "the previous key of Secrets, which stays in the backups that need it")
}

func (g Converge) losses(s State, p plan.Plan) []plan.Loss {
	all := s.lostWith(resetHosts(p), g.Drain.DeleteLocalData)
	for _, name := range g.DeleteData {
		all = append(all, loss(plan.LossVolume, "the data of add-on "+name)...)
	}
	all = append(all, claimLosses(p)...)
	if s.Applied != nil {
		for _, backups := range s.Applied.Deletes {
			all = append(all, loss(plan.LossBackups, backups)...)
		}
	}
	if g.accepts(s) {
		all = append(all, loss(plan.LossRollback, "the rollback to the previous version of Kubernetes")...)
	}
	return all
}

// claimLosses returns the claims that are deleted with objects which the inventory no longer has.
func claimLosses(p plan.Plan) []plan.Loss {
	var all []plan.Loss
	for _, pruned := range stepsOf[manifeststep.ManifestsPruned](p) {
		for _, claim := range pruned.Claims {
			all = append(all, loss(plan.LossVolume, claim.String())...)
		}
	}
	return all
}

// withDependentClaims adds the claims that depend on manifests and charts. An error is a warning: the run deletes
// no claim that its plan does not name.
func (c *Cluster) withDependentClaims(ctx context.Context, s State) State {
	if s.Nodes == nil {
		return s
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	var err error
	if s.dependentClaims, err = manifeststep.DependentClaims(c.reader(ctx, s)); err != nil {
		c.warn("list the claims that belong to manifests and charts: " + err.Error())
	}
	return s
}

// lostWith returns the losses of hosts that leave the cluster. Volumes that could not be listed count only with
// deleteVolumes: otherwise the run stops if it finds one.
func (s State) lostWith(hosts []string, deleteVolumes bool) []plan.Loss {
	if len(hosts) == 0 {
		return nil
	}
	all := append(loss(plan.LossNodes, "the Node objects of "+prose.ShortList(hosts)+", including labels that were set by hand", hosts...), s.backupsOn(hosts)...)
	if deleteVolumes || s.volumes != nil {
		all = append(all, s.VolumesOn(hosts)...)
	}
	return append(all, s.podsOn(hosts)...)
}

func (s State) backupsOn(hosts []string) []plan.Loss {
	hosts = slices.DeleteFunc(slices.Clone(hosts), func(name string) bool { return len(s.Facts[name].BackupRecipients) == 0 })
	if len(hosts) == 0 {
		return nil
	}
	return loss(plan.LossBackups, "the backups on "+prose.ShortList(hosts), hosts...)
}

// VolumesOn returns the local volumes of some hosts. Unless Assess has listed them, one loss stands for all.
func (s State) VolumesOn(hosts []string) []plan.Loss {
	if s.volumes == nil {
		return loss(plan.LossVolume, "any local volumes on "+prose.ShortList(hosts), hosts...)
	}
	var all []plan.Loss
	for _, v := range kube.LocalVolumes(s.volumes, hosts) {
		switch saved, is := s.saved[v.Name]; {
		case !is:
			all = append(all, loss(plan.LossVolume, v.String(), v.Nodes...)...)
		case !saved.backup.IsZero():
			all = append(all, loss(plan.LossVolume, fmt.Sprintf("the writes to %s since its backup of %s", v, withAge(saved.backup)), v.Nodes...)...)
		}
	}
	return all
}

// keepsVolumes returns the error with which a plan would stop, because hosts that leave have local volumes.
func (s State) keepsVolumes(p plan.Plan) error {
	for _, check := range stepsOf[manifeststep.NoLocalVolumes](p) {
		if err := check.Refusal(s.volumes); err != nil {
			return err
		}
	}
	return nil
}

// stepsOf returns the steps of one kind in a plan.
func stepsOf[S step.Step](p plan.Plan) []S {
	var all []S
	for _, t := range p.Tasks {
		for _, s := range t.Steps {
			if one, is := s.(S); is {
				all = append(all, one)
			}
		}
	}
	return all
}

func (Reset) assess(ctx context.Context, c *Cluster, s State) (State, error) {
	return c.withVolumes(ctx, s), nil
}

func (g Remove) assess(ctx context.Context, c *Cluster, s State) (State, error) {
	return c.withSaved(ctx, c.withVolumes(ctx, s, g.Hosts...), g)
}

func (g Replace) assess(ctx context.Context, c *Cluster, s State) (State, error) {
	s, err := Converge{Hosts: []string{g.Host}}.assessPools(c, s)
	if err != nil {
		return s, err
	}
	if s, err = c.withSaved(ctx, c.withVolumes(ctx, s), Remove{Hosts: []string{g.Host}, Dead: true}); err != nil {
		return s, err
	}
	return c.withImages(ctx, s)
}

// withVolumes adds the volumes that are pinned to nodes. An error is a warning, as a broken cluster can be reset,
// and a removal checks the volumes again when it runs.
func (c *Cluster) withVolumes(ctx context.Context, s State, leaving ...string) State {
	if s.Nodes == nil {
		return s
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	all, err := kube.PinnedVolumes(c.reader(ctx, s), union(c.Inventory.Names(), leaving)...)
	if err != nil {
		c.warn("list the volumes: " + err.Error())
		return s
	}
	s.volumes = append([]kube.PinnedVolume{}, all...)
	return s
}

// reader reads from the API servers of the control planes that have answered.
func (c *Cluster) reader(ctx context.Context, s State) kube.Get {
	return query.FromAny(ctx, c.Inventory, s.remaining(c.Inventory.ControlPlanes()), c.Pool)
}
