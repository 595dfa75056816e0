// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/metrics"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/volumes"
)

const (
	pruneEvery  = 24 * time.Hour
	verifyEvery = 7 * 24 * time.Hour
	// retryAfter is the time after a failure.
	retryAfter = 5 * time.Minute
)

// elapsed reports whether some time has passed since another. One in the future comes from a wrong clock.
func elapsed(since time.Time, d time.Duration) bool { return time.Since(since).Abs() >= d }

// due reports whether a volume needs a backup. One whose claim was deleted gets a last one.
func (l *leader) due(v volumes.Volume) bool {
	r := v.Record
	switch {
	case !v.Protected() || r.Problem != "" && !elapsed(r.Attempted, retryAfter):
		return false
	case len(r.Backups) == 0 || r.Outdated:
		return true
	case v.Released():
		return !v.HasFinalBackup()
	}
	return r.Problem != "" || elapsed(r.Backups[0].Time, v.Interval(l.Every))
}

func (l *leader) schedule(ctx context.Context, s volumes.Survey, asOf time.Time) error {
	groups, err := l.groups(ctx, s, l.due)
	for _, group := range groups {
		l.start(ctx, "back up "+group[0].Claim(), asOf, func() error { return l.backUp(ctx, group, false) })
	}
	protected := map[string]bool{}
	for _, v := range s.Volumes {
		protected[v.Record.Repository()] = v.Protected()
		if v.IsOldCopy() {
			err = errors.Join(err, l.dropIfNodeHasLeft(ctx, v))
		}
	}
	for _, r := range s.Records {
		if len(r.Hooked) > 0 {
			l.start(ctx, "run the post hooks of "+r.Claim, asOf, func() error { return l.finishHooks(ctx, r) })
		}
		switch is := protected[r.Repository()]; {
		case is != r.Orphaned.IsZero():
			_, failed := l.store.UpdateRecord(ctx, r, func(r *volumes.Record) {
				if r.Orphaned = (time.Time{}); !is {
					r.Orphaned = time.Now().UTC()
				}
			})
			err = errors.Join(err, failed)
		case !is && (time.Since(r.Orphaned) > volumes.KeepOrphans || r.Keeper == ""):
			l.start(ctx, "delete the backups of "+r.Claim, asOf, func() error { return l.expire(ctx, r) })
		case len(r.Backups) > 0:
			l.scheduleUpkeep(ctx, r, asOf)
		}
	}
	return err
}

// dropIfNodeHasLeft deletes the PersistentVolume for what a move has left on a host that was removed since.
func (l *leader) dropIfNodeHasLeft(ctx context.Context, v volumes.Volume) error {
	if _, err := l.store.Get(ctx)(kube.Object(kube.Nodes, "", v.Node())); !kube.IsNotFound(err) {
		return err
	}
	return l.store.Detach(ctx, v.Name())
}

func (l *leader) scheduleUpkeep(ctx context.Context, r volumes.Record, asOf time.Time) {
	if elapsed(r.Pruned, pruneEvery) || r.Damage != "" && elapsed(r.Pruned, l.Every) {
		l.start(ctx, "prune "+r.Repository(), asOf, func() error { return l.maintain(ctx, r) })
	}
	for _, t := range l.Backups.Copies {
		if c := r.Copies[t.Name]; !c.Updated.Equal(r.Updated) && (c.Problem == "" || elapsed(c.Attempted, retryAfter)) {
			l.start(ctx, "copy "+r.Repository()+" to "+t.Name, asOf, func() error { return l.copyTo(ctx, r, t, false) })
		}
	}
}

// groups returns the protected volumes of the pods that have a wanted one. It leaves out those of unfinished tasks.
func (l *leader) groups(ctx context.Context, s volumes.Survey, wanted func(volumes.Volume) bool) ([][]volumes.Volume, error) {
	all := slices.DeleteFunc(slices.Clone(s.Volumes), func(v volumes.Volume) bool {
		_, busy := s.TaskOf(v.Name())
		return busy || !v.Protected()
	})
	var pods []workload.Pod
	listed := map[string]bool{}
	for _, v := range all {
		if namespace := v.Spec.ClaimRef.Namespace; wanted(v) && !listed[namespace] {
			more, err := workload.ListPods(l.store.Get(ctx), kube.Where(kube.In(kube.Pods, namespace), kube.Unfinished))
			if err != nil {
				return nil, err
			}
			pods, listed[namespace] = append(pods, more...), true
		}
	}
	return slices.DeleteFunc(volumes.Groups(all, pods), func(group []volumes.Volume) bool { return !slices.ContainsFunc(group, wanted) }), nil
}

func (l *leader) writeMetrics(s volumes.Survey) error {
	created := metrics.Gauge{Name: "muster_volume_backup_timestamp_seconds", Help: "Time of the newest good backup of a volume, or 0."}
	interval := metrics.Gauge{Name: "muster_volume_backup_interval_seconds", Help: "Time between two backups of a volume."}
	failing := metrics.Gauge{Name: "muster_volume_backup_failing", Help: "1 if the last backup, copy or verification of a volume has failed."}
	foreign := metrics.Gauge{Name: "muster_volume_unprotected", Help: "1 for a volume that muster cannot back up."}
	for _, v := range s.Volumes {
		add := func(g *metrics.Gauge, value float64) {
			g.Samples = append(g.Samples, metrics.Sample{Labels: map[string]string{"claim": v.Claim()}, Value: value})
		}
		switch b, _ := v.Record.Newest(volumes.Choice{}); {
		case v.Released() || v.OptedOut:
		case v.Foreign != "":
			add(&foreign, 1)
		default:
			add(&created, float64(max(b.Time.Unix(), 0)))
			add(&interval, v.Interval(l.Every).Seconds())
			add(&failing, float64(min(len(v.Problems()), 1)))
		}
	}
	return atomicfile.Write(l.Metrics, 0o644, metrics.Text(created, interval, failing, foreign))
}
