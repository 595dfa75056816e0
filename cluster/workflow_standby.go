// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/phases/preflight"
)

// openPrimary opens the first site of this second one.
func (c *Cluster) openPrimary(dryRun bool) (*Cluster, error) {
	if err := c.validate(Standby{}); err != nil {
		return nil, err
	}
	o := c.Options
	o.DryRun = dryRun
	first, err := Open(c.Inventory.Standby.Primary, o)
	if err != nil {
		return nil, err
	}
	if err := c.canContinue(first.Inventory); err != nil {
		return nil, errors.Join(err, first.Close())
	}
	return first, nil
}

// SetUpStandby prepares the hosts of this second site, lets them read the backups of the first, and fetches the newest.
func (c *Cluster) SetUpStandby(ctx context.Context, ignore ...string) (r Result, err error) {
	if err := ValidateChecks(ignore); err != nil {
		return r, unchanged(err)
	}
	first, err := c.openPrimary(true)
	if err != nil {
		return r, unchanged(err)
	}
	defer first.Close()
	sources, err := first.backups().Sources(ctx)
	if err != nil {
		return r, unchanged(err)
	}
	c = c.start(ctx, nil)
	s, err := c.survey(ctx)
	if err == nil {
		r, err = c.planned(ctx, s, Standby{Sources: sources, Ignore: ignore})
	}
	if err != nil {
		return r, unchanged(err)
	}
	if r, err = c.execute(ctx, r); !r.Done {
		return r, err
	}
	keys, err := c.backups().StandbyKeys(ctx)
	if err == nil {
		err = first.backups().Share(ctx, keys)
	}
	if err == nil {
		err = first.ensureBackup(ctx)
	}
	if err == nil {
		c.note("fetching the newest backup")
		c.backups().Fetch(ctx)
	}
	return r, err
}

// ensureBackup creates a backup unless a control plane has one that can be restored. The timer
// of a new control plane creates its first one only after some minutes.
func (c *Cluster) ensureBackup(ctx context.Context) error {
	all, _, err := c.backups().Own(ctx, c.Inventory.ControlPlanes())
	if err != nil || slices.ContainsFunc(all, func(b Backup) bool { return b.Restorable }) {
		return err
	}
	c.note("the cluster has no backup yet: creating one")
	made, err := c.backups().Create(ctx)
	if made.Restorable { // a copy elsewhere may have failed, which does not matter here
		return nil
	}
	return err
}

// Switchover stops the cluster at its first site after a question, and continues it at this second one. No object is lost.
func (c *Cluster) Switchover(ctx context.Context, o FailoverOptions) (r Result, err error) {
	first, err := c.openPrimary(c.Options.DryRun)
	if err != nil {
		return r, unchanged(err)
	}
	defer first.Close()
	c = c.start(ctx, nil)
	s, err := c.survey(ctx)
	if err != nil {
		return r, unchanged(err)
	}
	if runs, err := c.continues(s); err != nil {
		return r, unchanged(err)
	} else if runs {
		return c.resume(ctx, s, o)
	}
	if err = c.canRestore(ctx, s, first, o); err == nil {
		first.holdPools(ctx)                                  // their pods have to stop, too
		r, err = first.planFor(ctx, StandDown{Servers: true}) // all hosts: one that goes on would run its pods twice
	}
	if err != nil {
		return r, unchanged(err)
	}
	if ok, err := c.consent(ctx, &r, fmt.Sprintf("This stops cluster %s and all its pods at the primary site, and continues it at the second one.", c.Inventory.Cluster)); !ok {
		return r, err
	}
	stopped := fmt.Errorf("the cluster does not run at the standby site: run the same command again, or `muster apply --start-stopped -f %s` to start it at the primary site", first.File)
	hosts, current, err := c.move(ctx, first, r.Before)
	if err != nil {
		return r, errors.Join(err, stopped)
	}
	a, err := c.openCopy(ctx, hosts, o)
	if err != nil {
		return r, errors.Join(err, stopped)
	}
	defer a.Close()
	if r, err = c.planRestore(ctx, a, first.Inventory, o.Ignore); err != nil {
		return r, errors.Join(err, stopped)
	}
	if !current {
		if ok, err := c.consent(ctx, &r, stoppedQuestion(a.Manifest)); !ok {
			return r, err
		}
	}
	return c.takeOver(ctx, r, o)
}

// canRestore returns what would keep the second site from continuing the cluster, before the
// first one is stopped for it.
func (c *Cluster) canRestore(ctx context.Context, s State, first *Cluster, o FailoverOptions) error {
	if err := ValidateChecks(o.Ignore); err != nil {
		return err
	}
	if findings := s.Findings(c.Inventory, c.Inventory.Names(), o.Ignore); preflight.Errors(findings) > 0 {
		return &UnfitError{findings}
	}
	c.note("the standby site fetches the newest backup")
	hosts := c.backups().Fetch(ctx)
	if err := backups.CanFetch(hosts, first.Inventory.ControlPlanes()); err != nil {
		return err
	}
	a, err := c.openCopy(ctx, hosts, o)
	if err != nil {
		return err
	}
	return a.Close()
}

// stoppedQuestion says how old the state is if the first site was stopped before this run,
// which could not create a last backup.
func stoppedQuestion(m backup.Manifest) string {
	made := m.Created
	return fmt.Sprintf("The primary site was stopped before. This continues cluster %s with the newest backup, from %s, %s ago. Everything written since then is lost.",
		m.Cluster, made.Local().Format("2006-01-02 15:04"), prose.AgoWithMinutes(time.Since(made)))
}

// move stops the cluster of the first site, and has the second one fetch its newest backup. It
// returns what that has, and whether the backup was created after the last write.
func (c *Cluster) move(ctx context.Context, first *Cluster, running State) (hosts []backups.Copies, current bool, err error) {
	if err := c.moveVolumes(ctx, first, running); err != nil {
		return nil, false, err
	}
	if _, err := first.reach(ctx, running, StandDown{Servers: true}); err != nil {
		return nil, false, err
	}
	last, current, err := first.lastBackup(ctx, running)
	if err != nil {
		return nil, false, err
	}
	c.note("the standby site fetches the last backup")
	hosts = c.backups().Fetch(ctx)
	if backups.HasCopy(hosts, last) != nil {
		hosts = c.backups().Fetch(ctx) // the first one may have joined a run that had begun before
		if err := backups.HasCopy(hosts, last); err != nil {
			return nil, false, err
		}
	}
	_, err = first.reach(ctx, running, StandDown{})
	return hosts, current, err
}
