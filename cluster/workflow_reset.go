// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/system/userdir"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/plan"
)

// ResetOptions are the options of Reset.
type ResetOptions struct {
	// DeleteBackups saves no backup on this computer: the reset cannot be undone.
	DeleteBackups bool
	// DeleteVolumes saves no backup of the local volumes.
	DeleteVolumes bool
	Keys          []age.Identity // that test the saved backup; empty means DefaultKeys
	Kubeconfig    Kubeconfig     // from which the cluster is removed
}

// Reset deletes the cluster after a question, and returns the hosts to their state before the install. It first saves
// the backups on this computer, and returns them, the newest first. If that fails, the error is an *UnsavedError.
// Hosts that cannot be reached are errors, and do not stop the others.
func (c *Cluster) Reset(ctx context.Context, o ResetOptions) (r Result, saved []SavedBackup, err error) {
	c = c.start(ctx, NotConnected)
	if r, err = c.planFor(ctx, Reset{}); err != nil {
		return r, nil, unchanged(err)
	}
	s := r.Before
	question, err := c.resetQuestion(ctx, s, o)
	if err != nil {
		return r, nil, unchanged(err)
	}
	keys, _ := c.keys(o.Keys) // KeyWarning reports a missing one
	if !o.DeleteBackups {
		r.Plan.Losses = slices.DeleteFunc(r.Plan.Losses, func(l plan.Loss) bool { return l.Kind == plan.LossBackups })
		c.warn((&Backup{Entry: backup.Entry{Recipients: s.BackupRecipients()}}).KeyWarning(keys))
	}
	if unlisted := query.Unlisted(c.Inventory, s.Nodes, s.Members); len(unlisted) > 0 {
		c.warn(fmt.Sprintf("%s lacks hosts of the cluster, which are not reset: %s", c.File, prose.ShortList(unlisted)))
	}
	if ok, err := c.consent(ctx, &r, question); !ok {
		return r, nil, err
	}
	if !o.DeleteBackups {
		if err := c.keepVolumes(ctx, s, o); err != nil {
			return r, nil, err
		}
		if saved, err = c.keepBackups(ctx, s, keys); err != nil {
			return r, saved, err
		}
	}
	// The entries of the kubeconfig are found by the CA, which the reset deletes.
	ca, noCA := c.Pool.Authority(ctx, pki.Kubernetes)
	r, err = c.execute(ctx, r)
	if err = errors.Join(err, notReset(s)); err == nil && noCA == nil {
		err = c.forget(ctx, o.Kubeconfig, ca)
	}
	return r, saved, err
}

// resetQuestion describes the cluster, so that it is not taken for another one of the same name.
func (c *Cluster) resetQuestion(ctx context.Context, s State, o ResetOptions) (string, error) {
	serves := "Its API does not answer."
	if stock, err := c.stock(ctx, s); err != nil {
		c.warn(err.Error())
	} else if stock != nil {
		serves = fmt.Sprintf("It serves %s and %s.", prose.Plural(stock.Pods, "pod"), prose.Plural(stock.Volumes, "volume"))
	}
	fate := "Its backups on these hosts are deleted, too."
	if !o.DeleteBackups {
		dir, err := userdir.Backups(c.Inventory.Cluster)
		if err != nil {
			return "", err
		}
		fate = fmt.Sprintf("Its backups are saved in %s first; they contain neither images nor the contents of volumes.", dir)
		if s.savesVolumes(o) {
			fate = fmt.Sprintf("Its backups are saved in %s first, with new ones of the local volumes that have backups.", dir)
		}
	}
	return fmt.Sprintf("This deletes cluster %s of %s with all its data on %s, including the local-path volumes: %s.\n%s\n%s",
		c.Inventory.Cluster, c.File, prose.Plural(len(c.Inventory.Hosts), "host"), prose.ShortList(c.withAddresses(c.Inventory.Names())), serves, fate) + c.leftByReset(), nil
}

// notReset returns an error for each host that a reset left out.
func notReset(s State) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(s.LeftOut)) {
		errs = append(errs, &hostconn.HostError{Host: name, Err: fmt.Errorf("%w; it was NOT reset: run the same command again once it can be reached", s.LeftOut[name])})
	}
	return errors.Join(errs...)
}

// savesVolumes reports whether a reset saves them. A switchover has taken those of the site that it has stopped.
func (s State) savesVolumes(o ResetOptions) bool {
	return s.managesVolumes() && !o.DeleteVolumes && !s.isStopped()
}

// keepVolumes creates and saves backups of the volumes before a reset.
func (c *Cluster) keepVolumes(ctx context.Context, s State, o ResetOptions) error {
	if !s.savesVolumes(o) {
		return nil
	}
	dir, err := userdir.Backups(c.Inventory.Cluster)
	if err == nil {
		_, err = c.backups().BackUpVolumes(ctx, c.note)
	}
	if err == nil {
		_, err = c.backups().SaveVolumes(ctx, dir, c.note)
	}
	if err != nil {
		return unchanged(&UnsavedError{Reason: errors.Join(err, errors.New("--delete-local-data saves the backups without the volumes"))})
	}
	return nil
}

// keepBackups saves the backups before a reset. It returns an error unless a restore can undo the reset.
func (c *Cluster) keepBackups(ctx context.Context, s State, keys []age.Identity) (saved []SavedBackup, err error) {
	dir, err := userdir.Backups(c.Inventory.Cluster)
	if err == nil {
		c.note("saving the backups")
		saved, err = c.saveBackups(ctx, s, dir, keys)
	}
	if len(saved) > 0 {
		c.note(fmt.Sprintf("%s saved in %s", prose.Plural(len(saved), "backup"), dir))
	}
	switch {
	case ctx.Err() != nil:
		return saved, unchanged(context.Cause(ctx))
	case err != nil:
		return saved, unchanged(&UnsavedError{Reason: err})
	}
	return saved, nil
}

// UnsavedError stops a reset that a restore could not undo.
type UnsavedError struct{ Reason error }

func (e *UnsavedError) Error() string {
	return fmt.Sprintf("the reset has not begun, because a restore could not undo it: %v\n"+
		"correct that and run the command again, or pass --delete-backups to delete the cluster with all that was not saved", e.Reason)
}

// saveBeforeReset is keepBackups for a program that runs the plan of a reset itself.
func (c *Cluster) saveBeforeReset(ctx context.Context) error {
	s, err := observer{pool: c.Pool, inv: c.Inventory, leaveOut: NotConnected}.observe(ctx, c.Inventory.Names())
	if err != nil {
		return unchanged(&UnsavedError{Reason: err})
	}
	if err := c.keepVolumes(ctx, s, ResetOptions{}); err != nil {
		return err
	}
	keys, _ := c.keys(nil) // SaveBackups reports a missing key
	saved, err := c.keepBackups(ctx, s, keys)
	if err == nil && len(saved) > 0 {
		c.warn("`muster restore` continues the cluster from " + saved[0].Path)
	}
	return err
}
