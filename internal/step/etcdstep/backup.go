// SPDX-License-Identifier: Apache-2.0

package etcdstep

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// Backup creates a backup of the cluster on a control plane, unless there is a recent one
// that can be restored.
type Backup struct{ Within time.Duration }

var _ = step.Declare[Backup]("backup", step.Stays)

func (Backup) ReadsClock() {}

func (b Backup) String() string {
	return fmt.Sprintf("a backup of the last %v can be restored", b.Within)
}

// Touches returns nil: a reset deletes the directory with all backups.
func (b Backup) Touches() []step.Touch { return nil }

// Done reads the list of backups on this host.
func (b Backup) Done(ctx context.Context, h *host.Host) (bool, error) {
	newest, _, err := backups(ctx, h)
	return err == nil && h.Now().Sub(newest) < b.Within, err
}

// backups returns when the newest backup was created that can be restored, and what was
// wrong with the latest run.
func backups(ctx context.Context, h *host.Host) (newest time.Time, problem string, err error) {
	out, err := h.Exec.Run(ctx, nil, templates.BinDir+"/muster-etcd", "snapshots", "-o", "json")
	if err != nil {
		return newest, "", fmt.Errorf("list backups: %w", err)
	}
	var list struct {
		Backups []struct {
			Created    time.Time
			Restorable bool
		}
		LastRun struct{ Problem string }
	}
	if err := json.Unmarshal(out, &list); err != nil {
		return newest, "", fmt.Errorf("decode the list of backups: %w", err)
	}
	for _, e := range list.Backups {
		if e.Restorable && e.Created.After(newest) {
			newest = e.Created
		}
	}
	return newest, list.LastRun.Problem, nil
}

// Do starts the same unit as the timer, so that two do not run side by side. It ends a run that has already begun: a scheduled
// one that fails, such as with the former addresses of etcd, would keep trying for 15 minutes.
func (b Backup) Do(ctx context.Context, h *host.Host) error {
	_, failed := h.Exec.Run(ctx, nil, "systemctl", "restart", templates.BackupService)
	newest, problem, err := backups(ctx, h)
	switch {
	case err != nil:
		return errors.Join(failed, err)
	case h.Now().Sub(newest) < b.Within:
		return nil // a copy elsewhere may have failed, which `muster status` reports
	case problem != "":
		return fmt.Errorf("no backup can be restored: %s", problem)
	}
	return errors.Join(errors.New("no backup was created"), failed)
}

// Explain returns the last log lines of the unit.
func (b Backup) Explain(ctx context.Context, h *host.Host) []string {
	return step.ExplainUnit(ctx, h, templates.BackupService)
}
