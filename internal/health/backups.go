// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/replica"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/health/wording"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// backups finds the newest backup that can be restored, and what keeps a control plane from
// creating more.
func (l *look) backups(ctx context.Context) {
	hosts := l.answering(inventory.ControlPlane)
	replicas := make(chan []query.Replicas, 1)
	go func() { replicas <- l.replicas(ctx) }()
	found, errs := query.AllSnapshots(ctx, l.hosts, hosts)
	now := time.Now()
	var own []query.Backup
	for i, host := range hosts {
		h := l.host(host)
		if errs[i] != nil {
			h.foundFirst(diagnose.NoBackup("its backups cannot be listed", errs[i].Error()))
			continue
		}
		for _, b := range found[i].Backups {
			if b.Restorable {
				own = append(own, query.Backup{Entry: b, On: host})
			}
		}
		if f := unfinished(found[i].LastRun, now, l.cluster.Backup.Every); f != nil {
			h.found(f)
		} else if f := lost(found[i]); f != nil {
			h.found(f)
		} else {
			h.foundFirst(l.failedRun(ctx, host))
		}
		if files := found[i].AllUnreadable(); len(files) > 0 {
			h.found(diagnose.NoBackup("some backup files cannot be read", files...))
		}
	}
	kept := <-replicas
	all := query.WithReplicas(own, l.cluster.Cluster(), kept)
	if len(own) == 0 { // the control plane that has created them is down, or was replaced
		if i := slices.IndexFunc(all, func(b query.Backup) bool { return b.Restorable }); i >= 0 {
			l.status.Backup = &all[i]
		}
		return
	}
	own = slices.DeleteFunc(all, query.Backup.IsReplica)
	l.status.Backup = &own[0]
	l.host(own[0].On).found(outdated(own[0].Created, now, l.cluster.Backup.Every))
	if len(l.cluster.Backup.Copies) == 0 {
		l.status.BackupRisk = backupRisk(own, kept, now)
	}
}

// replicas returns what the hosts with replicas have.
func (l *look) replicas(ctx context.Context) []query.Replicas {
	answering := slices.Concat(l.answering(inventory.Worker), l.answering(inventory.ControlPlane))
	var asked []string
	var silent []query.Replicas
	for _, h := range l.cluster.ReplicaHosts() {
		if slices.Contains(answering, h.Name) {
			asked = append(asked, h.Name)
		} else {
			silent = append(silent, query.Replicas{Host: h.Name, Index: replica.Index{Problem: "it does not answer"}})
		}
	}
	return append(query.AllReplicas(ctx, l.hosts, asked), silent...)
}

// backupRisk returns a warning unless another host has the newest backup. One that is younger than copyTime
// does not count if the one before has a replica.
func backupRisk(newestFirst []query.Backup, hosts []query.Replicas, now time.Time) string {
	on := newestFirst[0].On
	if len(hosts) == 0 {
		return fmt.Sprintf("the backups are only on %s, and would be lost with its disk: set `backup.copies`, or add a worker, which then keeps replicas", on)
	}
	for _, b := range newestFirst {
		if len(b.Replicas) > 0 {
			return ""
		}
		if now.Sub(b.Created) >= copyTime {
			break
		}
	}
	warning := fmt.Sprintf("the newest backup is only on %s, and would be lost with its disk", on)
	for _, r := range hosts {
		if r.Host != on {
			warning += fmt.Sprintf("\n%s has no replica: %s", r.Host, r.Reason())
		}
	}
	return warning
}

// failedRun is the finding that a run has failed without a result that explains it: it was killed,
// or could not write one.
func (l *look) failedRun(ctx context.Context, host string) *diagnose.Finding {
	// The exit code is that of a unit that is not active.
	if state, _ := l.hosts.Run(ctx, host, "systemctl", "is-active", templates.BackupService); strings.TrimSpace(string(state)) != "failed" {
		return nil
	}
	return diagnose.NoBackup("the latest backup failed", templates.BackupService+" has ended before it recorded its result")
}

// copyTime is how long a copy may run before it is reported, as by the alert BackupNotCopied.
const copyTime = 15 * time.Minute

// unfinished is the finding that the latest run has created no backup or not all copies, or that
// it was long ago.
func unfinished(run *backup.Run, now time.Time, every time.Duration) *diagnose.Finding {
	if run == nil {
		return nil
	}
	if run.Problem != "" {
		return diagnose.NoBackup("the latest backup failed", run.Problem)
	}
	var reasons []string
	for _, c := range run.Copies {
		switch {
		case c.Problem == "":
		case c.Begun.IsZero():
			reasons = append(reasons, fmt.Sprintf("copy to %s: %s", c.Target, c.Problem))
		case now.Sub(c.Begun) >= copyTime:
			reasons = append(reasons, fmt.Sprintf("copy to %s: %s since %s", c.Target, c.Problem, wording.UTCMinute(c.Begun)))
		}
	}
	switch {
	case len(reasons) > 0:
		return diagnose.NoBackup("the latest backup was not copied", reasons...)
	case overdue(run.Time, now, every):
		return diagnose.NoBackup(fmt.Sprintf("its latest backup is from %s, and it should create one every %s", wording.UTCMinute(run.Time), every))
	}
	return nil
}

// overdue reports whether two intervals and an hour have passed since a time.
func overdue(since, now time.Time, every time.Duration) bool {
	return now.Sub(since) >= 2*every+time.Hour
}

// outdated is the finding that the newest backup is overdue.
func outdated(created, now time.Time, every time.Duration) *diagnose.Finding {
	if !overdue(created, now, every) {
		return nil
	}
	return diagnose.NoBackup(fmt.Sprintf("the newest backup is from %s, and there should be one every %s", wording.UTCMinute(created), every))
}

// lost is the finding that the backup of the latest run was damaged or deleted afterwards.
func lost(s backup.Snapshots) *diagnose.Finding {
	var f *diagnose.Finding
	switch {
	case len(s.Backups) > 0 && !s.Backups[0].Restorable:
		f = diagnose.NoBackup("its newest backup cannot be restored", s.Backups[0].Backup.Name+": "+s.Backups[0].Problem)
	case len(s.Backups) == 0 && s.LastRun != nil && s.LastRun.Backup != nil:
		f = diagnose.NoBackup("its backups were deleted")
	default:
		return nil
	}
	f.Remedy = "`systemctl start muster-backup` on HOST creates a new one; then find out what has changed " + templates.BackupDir
	return f
}
