// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/leave"
)

// RestoreOptions are the options of Restore.
type RestoreOptions struct {
	Ignore []string // checks whose errors are warnings
	// Untested allows a backup that has failed its test.
	Untested bool
	// Kubeconfig has the CA by which the author of the backup is verified.
	Kubeconfig Kubeconfig
	// Unverified allows a backup for which the error would be an *UnverifiedError.
	Unverified bool
	// Drill restores a copy beside the cluster, on those hosts that belong to none. It takes the others, and the addresses
	// and destinations that two clusters cannot share, out of Inventory and out of its file.
	Drill bool
	// Directory is that of the backup's file, in which the backups of volumes may be saved, too. It may be empty.
	Directory string
}

// Restore replaces the cluster by that of a backup, on its hosts or on new ones, after a question.
func (c *Cluster) Restore(ctx context.Context, a *backup.Archive, o RestoreOptions) (Result, error) {
	if err := c.checkBackup(a, o); err != nil {
		return Result{}, unchanged(err)
	}
	former, err := backupInventory(a)
	if err != nil {
		return Result{}, unchanged(err)
	}
	if o.Drill {
		return c.restoreForDrill(ctx, a, former, o.Ignore)
	}
	c = c.start(ctx, Absent)
	r, err := c.planRestore(ctx, a, former, o.Ignore)
	if err == nil {
		err = c.refuseSecondCluster(ctx, r.Before, a, former)
	}
	fill, unread := c.planFill(r.Before, o.Directory)
	if err = cmp.Or(err, unread); err != nil {
		return r, unchanged(err)
	}
	r.Plan.Tasks = append(r.Plan.Tasks, fill.tasks(c, r)...)
	if ok, err := c.consent(ctx, &r, restoreQuestion(a.Manifest, r.Before)+fill.describe(c.Inventory)); !ok {
		return r, err
	}
	if r, err = c.execute(ctx, r); err != nil {
		return r, err
	}
	if err := errors.Join(fill.upload(ctx, c, r.Before), fill.holdMissing(ctx, c, r.Before)); err != nil {
		return r, err
	}
	if r, err = c.joinOthers(ctx, r.Before, o.Ignore); err != nil {
		return r, err
	}
	return r, fill.await(ctx, c)
}

// checkBackup returns an error for a backup that has failed its test, or whose author is unknown.
func (c *Cluster) checkBackup(a *backup.Archive, o RestoreOptions) error {
	if !a.Manifest.Restorable && !o.Untested {
		return fmt.Errorf("the backup could not be restored when it was created: %s; use another backup, or --untested to try it", a.Manifest.Problem)
	}
	return c.checkAuthor(a, o.Kubeconfig, o.Unverified)
}

// restoreForDrill is Restore with RestoreOptions.Drill.
func (c *Cluster) restoreForDrill(ctx context.Context, a *backup.Archive, former inventory.Inventory, ignore []string) (Result, error) {
	d, err := c.beginDrill(ctx, former)
	if err != nil {
		return Result{}, unchanged(err)
	}
	c = c.start(ctx, nil)
	r, err := c.planRestore(ctx, a, former, ignore)
	if err != nil {
		return r, unchanged(err)
	}
	r.Plan.Losses = nil // the hosts have no cluster
	if ok, err := c.consent(ctx, &r, d.question(c)); !ok {
		return r, err
	}
	if err := d.write(c); err != nil {
		return r, unchanged(err)
	}
	if r, err = c.execute(ctx, r); err != nil {
		return r, err
	}
	if err := c.awaitOwnServers(ctx); err != nil {
		return r, err
	}
	if err := c.removeFormerNodes(ctx, ignore, nil); err != nil {
		return r, err
	}
	return c.joinOthers(ctx, r.Before, ignore)
}

// planRestore plans the beginning of the cluster on one or two hosts. former is the inventory of the backup's cluster.
func (c *Cluster) planRestore(ctx context.Context, a *backup.Archive, former inventory.Inventory, ignore []string) (r Result, err error) {
	g := Restore{Manifest: a.Manifest, Recipients: a.Recipients, Network: former.Network, Run: runName(), Ignore: ignore, hasPools: len(former.Pools) > 0}
	c.setMembers(workerpool.Records{}, workerpool.Member.Serves) // the restored pools are paused
	keys, err := readEncryptionKeys(a)
	g.EncryptionKeys = encryption.Names(keys)
	if err := cmp.Or(err, ValidateChecks(ignore), c.validate(g)); err != nil {
		return r, err
	}
	c.Pool.Files, c.LeaveOut = restoredFiles(a), Absent
	s, err := c.survey(ctx)
	if err == nil {
		err = c.refuseServedNodes(ctx, s)
	}
	if err == nil && len(g.Recipients) == 0 {
		err = c.chooseBackupKey(s, !c.Options.DryRun)
	}
	if err != nil {
		return r, err
	}
	if lost := lostWorkloads(former, c.Inventory); lost != "" {
		c.warn(fmt.Sprintf("the next `muster apply` removes what the backup has and %s does not: %s", c.File, lost))
	}
	if lost := lostAddons(former, c.Inventory); len(lost) > 0 {
		c.warn(fmt.Sprintf("these add-ons of the backup are disabled, because %s does not have them: %s", c.File, strings.Join(lost, ", ")))
	}
	return c.planned(ctx, s, g)
}

// joinOthers has the other hosts join a cluster that was restored from a state. It takes the control planes
// that could not be reached out of Inventory, for the rest of the workflow.
func (c *Cluster) joinOthers(ctx context.Context, before State, ignore []string) (Result, error) {
	c.note("the backup is restored; the other hosts now join the cluster")
	rest, absent := c.withoutAbsent(before)
	c.Inventory = rest.Inventory
	r, err := c.applyRestored(ctx, ignore)
	if err != nil {
		return r, err
	}
	if err := c.ensureBackup(ctx); err != nil { // the cluster works
		c.warn(fmt.Sprintf("the restored cluster has no backup yet: %v; `muster backup create` tries again", err))
	}
	if len(c.Inventory.Pools) > 0 {
		c.emit(EventAchieved, "next: the pools are paused. Unless this is a drill, run `muster scale --resume`, and then `muster apply`")
	}
	for _, name := range absent {
		c.emit(EventAchieved, fmt.Sprintf("next: muster replace %s, after you have erased or replaced its machine", name))
	}
	return r, nil
}

func (c *Cluster) applyRestored(ctx context.Context, ignore []string) (Result, error) {
	r, err := c.apply(ctx, change{Converge: Converge{Ignore: ignore, Drain: leave.Drain{Timeout: DefaultDrainTimeout}, Restored: true}})
	return r, errtree.Without(err, ErrNothingChanged)
}

// restoreQuestion says what is lost.
func restoreQuestion(m backup.Manifest, s State) string {
	made := m.Created
	question := fmt.Sprintf("This restores cluster %s to its state from %s, %s ago. Everything written since then is lost.",
		m.Cluster, made.Local().Format("2006-01-02 15:04"), prose.Ago(time.Since(made)))
	if away := slices.Sorted(maps.Keys(s.LeftOut)); len(away) > 0 {
		question += fmt.Sprintf(" %s cannot be reached. Turn it off: it has the previous state, and control planes are left out.", strings.Join(away, ", "))
	}
	if s.NoRevocations != nil {
		question += " Hosts that were removed after the backup regain their access: run `muster remove --dead HOST` for each. So do certificates that were revoked after it: run `muster certs revoke` again."
	}
	return question
}
