// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/muster-project/muster/addons/catalogue"
	"github.com/muster-project/muster/cluster/internal/query"
	"github.com/muster-project/muster/cluster/internal/wording"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/prose"
	"github.com/muster-project/muster/plan"
)

// destructive is a goal that may destroy what cannot be created again. The goal and its fields are the caller's
// consent: the plan refuses any other loss, or has a step that does before it changes a host.
type destructive interface {
	losses(s State, p plan.Plan) []plan.Loss
}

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
	return loss(plan.LossKeys, "the former key of Secrets, which stays in the backups that need it")
}

func (g Converge) losses(s State, p plan.Plan) []plan.Loss {
	all := s.lostWith(resetHosts(p), g.Drain.DeleteLocalData)
	for _, name := range g.DeleteData {
		all = append(all, loss(plan.LossVolume, "the data of add-on "+name)...)
	}
	if s.Applied != nil {
		for _, backups := range s.Applied.Deletes {
			all = append(all, loss(plan.LossBackups, backups)...)
		}
	}
	if g.accepts(s) {
		all = append(all, loss(plan.LossRollback, "the rollback to the former version of Kubernetes")...)
	}
	return all
}

// lostWith returns the losses of hosts that leave the cluster.
func (s State) lostWith(hosts []string, volumes bool) []plan.Loss {
	if len(hosts) == 0 {
		return nil
	}
	all := append(loss(plan.LossNodes, "the Node objects of "+prose.ShortList(hosts)+", including labels that were set by hand", hosts...), s.backupsOn(hosts)...)
	if volumes {
		all = append(all, s.VolumesOn(hosts)...)
	}
	return all
}

func (s State) backupsOn(hosts []string) []plan.Loss {
	hosts = slices.DeleteFunc(slices.Clone(hosts), func(name string) bool { return len(s.Facts[name].BackupRecipients) == 0 })
	if len(hosts) == 0 {
		return nil
	}
	return loss(plan.LossBackups, "the backups on "+prose.ShortList(hosts), hosts...)
}

// VolumesOn returns the volumes of local-path on some hosts. Unless Assess has listed them, one loss stands for all.
func (s State) VolumesOn(hosts []string) []plan.Loss {
	if s.volumes == nil {
		return loss(plan.LossVolume, "any volumes of local-path on "+prose.ShortList(hosts), hosts...)
	}
	var all []plan.Loss
	for _, name := range hosts {
		for _, volume := range s.volumes[name] {
			all = append(all, loss(plan.LossVolume, "the volume "+volume+" on "+name, name)...)
		}
	}
	return all
}

func (Reset) assess(ctx context.Context, c *Cluster, s State) (State, error) {
	return c.withVolumes(ctx, s), nil
}

func (Remove) assess(ctx context.Context, c *Cluster, s State) (State, error) {
	return c.withVolumes(ctx, s), nil
}

func (g Replace) assess(ctx context.Context, c *Cluster, s State) (State, error) {
	s, err := Converge{Hosts: []string{g.Host}}.assessPools(c, s)
	if err != nil {
		return s, err
	}
	return c.withImages(ctx, c.withVolumes(ctx, s))
}

// withVolumes adds the volumes of local-path. An error is a warning, as a broken cluster can be reset.
func (c *Cluster) withVolumes(ctx context.Context, s State) State {
	if s.Nodes == nil {
		return s
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	s.volumes = map[string][]string{}
	err := kube.Each(query.FromAny(ctx, c.Inventory, s.remaining(c.ControlPlanes()), c.Pool), kube.Volumes, func(v kube.Volume) {
		if node, claim := v.Metadata.Annotations[catalogue.VolumeNode], v.Spec.ClaimRef; node != "" {
			s.volumes[node] = append(s.volumes[node], fmt.Sprintf("%s/%s (%s)", claim.Namespace, claim.Name, v.Spec.Capacity.Storage))
		}
	})
	if err != nil {
		c.warn("list the volumes: " + err.Error())
		s.volumes = nil
	}
	return s
}
