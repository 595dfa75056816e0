// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/volumes"
	backupphase "github.com/muster-project/muster/phases/backup"
	"github.com/muster-project/muster/plan"
)

// describeFetched returns lines for the question of a failover, or "".
func (c *Cluster) describeFetched(ctx context.Context) string {
	var all []backups.SavedVolume
	for _, v := range c.backups().StandbyVolumes(ctx) {
		all = append(all, v.SavedVolume)
	}
	return listAges("\nThe standby site has these volumes:", all)
}

// withVolumeDirs adds the directories for adoptVolumes to the plan of a restore at a standby site.
func (c *Cluster) withVolumeDirs(ctx context.Context, r Result) Result {
	if len(c.backups().StandbyVolumes(ctx)) == 0 {
		return r
	}
	for _, name := range r.Before.remaining(c.Inventory.ControlPlanes()) {
		r.Plan.Tasks = append(r.Plan.Tasks, plan.Task{Host: name, Phase: "restore", Part: "volume-backups", Steps: step.List{backupphase.VolumeBackupDir()}})
	}
	return r
}

// adoptVolumes gives the fetched repositories to the controller of volumes, and returns the PersistentVolumes that have backups in them.
func (c *Cluster) adoptVolumes(ctx context.Context) (names []string, err error) {
	for _, v := range c.backups().StandbyVolumes(ctx) {
		if err := c.backups().Adopt(ctx, v); err != nil {
			return nil, fmt.Errorf("take over the backups of %s: %w", v.Claim, err)
		}
		if _, has := v.Newest(volumes.Choice{}); has {
			names = append(names, v.Volume)
		}
	}
	return names, nil
}

// hasVolumes reports whether a running cluster has volumes that are backed up.
func (c *Cluster) hasVolumes(ctx context.Context, s State) (bool, error) {
	if s.Nodes == nil || !s.managesVolumes() {
		return false, nil
	}
	survey, err := volumes.ReadSurvey(c.reader(ctx, s))
	return slices.ContainsFunc(survey.Volumes, volumes.Volume.Protected), err
}

// moveVolumes stops all pods of the first site, and has this one fetch backups of their volumes with the last write. The
// API serves meanwhile. A backup before that has most of the data, so that the pods are down only for the rest.
func (c *Cluster) moveVolumes(ctx context.Context, first *Cluster, running State) error {
	if has, err := first.hasVolumes(ctx, running); err != nil || !has {
		return err
	}
	if err := c.hasRestic(); err != nil {
		return fmt.Errorf("the cluster has local volumes, and %w", err)
	}
	// The last backup reports what keeps failing. This one also fails if an earlier run has stopped the pods.
	_, _ = first.backups().RunTask(ctx, volumes.Task{Kind: volumes.BackUp}, c.note)
	c.backups().Fetch(ctx)
	if _, err := first.reach(ctx, running, StandDown{pods: true}); err != nil {
		return err
	}
	if _, err := first.backups().RunTask(ctx, volumes.Task{Kind: volumes.BackUp, Stopped: true}, c.note); err != nil {
		return fmt.Errorf("create the last backups of the volumes: %w", err)
	}
	survey, err := volumes.ReadSurvey(first.reader(ctx, running))
	if err != nil {
		return err
	}
	c.note("the standby site fetches the last backups of the volumes")
	var lacking []string
	for range 2 { // the first one may join a run that had begun before
		c.backups().Fetch(ctx)
		if lacking = notFetched(survey.Volumes, c.backups().StandbyVolumes(ctx)); len(lacking) == 0 {
			return nil
		}
	}
	return fmt.Errorf("the standby site lacks the last backups of %s: `muster standby status` shows why", prose.ShortList(lacking))
}

func notFetched(all []volumes.Volume, fetched []backups.StandbyVolume) (claims []string) {
	for _, v := range all {
		current := func(f backups.StandbyVolume) bool {
			return f.Origin() == v.Record.Origin() && len(f.Backups) > 0 && len(v.Record.Backups) > 0 && f.Backups[0].Snapshot == v.Record.Backups[0].Snapshot
		}
		if v.Protected() && !v.Released() && !slices.ContainsFunc(fetched, current) {
			claims = append(claims, v.Claim())
		}
	}
	return claims
}
