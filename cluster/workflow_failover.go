// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/leave"
)

// FailoverOptions are the options of Failover and Switchover.
type FailoverOptions struct {
	Ignore []string       // checks whose errors are warnings
	Keys   []age.Identity // that open the backup; empty means DefaultKeys
	// Kubeconfig has the CA by which the author of the backup is verified.
	Kubeconfig Kubeconfig
	// Unverified is that of RestoreOptions.
	Unverified bool
	// Force continues although the first site answers, as for a drill. Backups are not copied then.
	Force bool
}

// lastFetch is how long a first site that is failing may take to send a last backup.
const lastFetch = 3 * time.Minute

// Failover continues the cluster at this second site with the newest backup, after a question. It refuses while the
// first site answers: two clusters with the same identity would run all pods twice.
func (c *Cluster) Failover(ctx context.Context, o FailoverOptions) (r Result, err error) {
	if err := errors.Join(c.validate(Standby{}), ValidateChecks(o.Ignore)); err != nil {
		return r, unchanged(err)
	}
	c = c.start(ctx, Absent)
	if o.Force && len(c.Inventory.Backup.Copies) > 0 {
		// Its backups would be the newest ones among those of the cluster that serves.
		c.Inventory.Backup.Copies = nil
		c.note(fmt.Sprintf("with --force, backups are not copied to backup.copies; unless this is a drill, run `muster apply -f %s` afterwards to turn the copies on", c.File))
	}
	s, err := c.observe(ctx)
	if err != nil {
		return r, unchanged(err)
	}
	if runs, err := c.continues(s); err != nil {
		return r, unchanged(err)
	} else if runs {
		return c.resume(ctx, s, o)
	}
	c.note("looking for a newer backup at the primary site")
	soon, cancel := context.WithTimeout(ctx, lastFetch)
	hosts := c.backups().Fetch(soon)
	cancel()
	a, err := c.openCopy(ctx, hosts, o)
	if err != nil {
		return r, unchanged(err)
	}
	defer a.Close()
	former, err := backupInventory(a)
	ca, noCA := readBackup(a, phases.PKI(pki.Kubernetes.CertFile()))
	if err := cmp.Or(err, noCA); err != nil {
		return r, unchanged(err)
	}
	answers := c.backups().Answering(ctx, former, ca, hosts)
	if len(answers) > 0 && !o.Force {
		return r, unchanged(fmt.Errorf("the primary site answers: %s. Two clusters with the same identity would run all pods twice: `muster standby switchover` stops the first one "+
			"and loses no data; if it cannot be stopped, turn its machines off. For a drill, pass --force", strings.Join(answers, ", ")))
	}
	if r, err = c.planRestore(ctx, a, former, o.Ignore); err != nil {
		return r, unchanged(err)
	}
	if ok, err := c.consent(ctx, &r, failoverQuestion(a.Manifest, r.Before, answers)+c.describeFetched(ctx)); !ok {
		return r, err
	}
	return c.takeOver(ctx, r, o)
}

// failoverQuestion says what is lost, and what answers at the first site.
func failoverQuestion(m backup.Manifest, s State, answers []string) string {
	made := m.Created
	question := fmt.Sprintf("This continues cluster %s at the standby site, with its state from %s, %s ago. Everything written since then is lost.",
		m.Cluster, made.Local().Format("2006-01-02 15:04"), prose.AgoWithMinutes(time.Since(made)))
	if len(answers) > 0 {
		question += fmt.Sprintf(" The primary site answers (%s): from now on there are two clusters with the same identity.", strings.Join(answers, ", "))
	} else {
		question += " The primary site does not answer. Keep its machines off: they would return as a second cluster with the same identity."
	}
	if away := slices.Sorted(maps.Keys(s.LeftOut)); len(away) > 0 {
		question += fmt.Sprintf(" At the standby site, %s cannot be reached and is left out.", strings.Join(away, ", "))
	}
	return question
}

// takeOver runs the plan of a restore, and removes what the cluster had at its first site.
func (c *Cluster) takeOver(ctx context.Context, r Result, o FailoverOptions) (Result, error) {
	r, err := c.execute(ctx, c.withVolumeDirs(ctx, r))
	if err == nil && o.Force {
		err = c.awaitOwnServers(ctx)
	}
	if err != nil {
		return r, err
	}
	return c.complete(ctx, o, func() (Result, error) { return c.joinOthers(ctx, r.Before, o.Ignore) })
}

// resume completes what an earlier run has begun, unless the first site was started again since then.
func (c *Cluster) resume(ctx context.Context, s State, o FailoverOptions) (Result, error) {
	if !o.Force {
		if err := c.runsHereOnly(ctx, o); err != nil {
			return Result{}, unchanged(err)
		}
	}
	if c.Options.DryRun {
		return Result{Before: s, Question: &Question{Text: fmt.Sprintf("Cluster %s runs at this site already. This completes it, and removes the nodes of the primary site: %s.",
			c.Inventory.Cluster, cmp.Or(prose.ShortList(s.FormerNodes(c.Inventory)), "none"))}}, nil
	}
	c.note(fmt.Sprintf("cluster %s runs at this site already: completing it", c.Inventory.Cluster))
	return c.complete(ctx, o, func() (Result, error) { return c.applyRestored(ctx, o.Ignore) })
}

// complete removes the nodes of the first site, has the hosts of this one join, and ends the fetching of backups.
func (c *Cluster) complete(ctx context.Context, o FailoverOptions, join func() (Result, error)) (Result, error) {
	fetched, err := c.adoptVolumes(ctx)
	if err == nil {
		err = c.removeFormerNodes(ctx, o.Ignore, fetched)
	}
	if err != nil {
		return Result{}, errors.Join(err, errors.New("the cluster has started here, but still has nodes of the primary site: run the same command again"))
	}
	r, err := join()
	if err != nil {
		return r, err
	}
	s, err := c.observe(ctx)
	if err == nil {
		_, err = c.reach(ctx, s, EndStandby{})
	}
	return r, errors.Join(err, volumeFill{}.await(ctx, c))
}

// removeFormerNodes removes the nodes of the first site, so that their pods start here. Until then,
// Services choose pods that no longer run, and CoreDNS has no others. The fetched PersistentVolumes are restored once this site has nodes.
func (c *Cluster) removeFormerNodes(ctx context.Context, ignore, fetched []string) error {
	s, err := c.observe(ctx)
	nodes := s.FormerNodes(c.Inventory)
	if err != nil || len(nodes) == 0 {
		return err
	}
	// Its controllers find out that the nodes are lost.
	r, err := c.prepare(ctx, Converge{Phase: controlplane.Phase{}.Name(), Ignore: ignore})
	if err == nil {
		_, err = c.execute(ctx, r)
	}
	if err != nil {
		return err
	}
	c.note("removing the nodes of the primary site, so that their pods start here: " + prose.ShortList(nodes))
	// Volumes without backups stay at the first site, and must not keep the second from starting.
	if r, err = c.planRemoval(ctx, Remove{Hosts: union(nodes, nil), Dead: true, formerSite: true, fetched: fetched, Drain: leave.Drain{DeleteLocalData: true}}); err == nil {
		_, err = c.runRemoval(ctx, r)
	}
	return err
}

// runsHereOnly returns an error if an API server of the first site answers.
func (c *Cluster) runsHereOnly(ctx context.Context, o FailoverOptions) error {
	first, err := c.firstInventory(ctx, o)
	if err != nil {
		return err
	}
	ca, err := c.Pool.Authority(ctx, pki.Kubernetes)
	if err != nil {
		return err
	}
	answers := c.backups().Answering(ctx, first, ca, nil)
	if len(answers) == 0 {
		return nil
	}
	return fmt.Errorf("cluster %s runs at both sites, with different data: %s answers, too. Delete the one with the older data: `muster reset -f %s` at the primary site, "+
		"or `muster reset -f %s` at this one, which `muster standby setup -f %[4]s` then prepares again", c.Inventory.Cluster, strings.Join(answers, ", "), c.Inventory.Standby.Primary, c.File)
}

// firstInventory reads the inventory of the first site, or that of the newest copy if the file
// is lost with the site.
func (c *Cluster) firstInventory(ctx context.Context, o FailoverOptions) (inventory.Inventory, error) {
	first, _, lost := inventoryfile.ReadInstalled(c.Inventory.Standby.Primary)
	if lost == nil {
		return first, nil
	}
	hosts, _ := c.backups().Copies(ctx) // openCopy needs one of them
	a, err := c.openCopy(ctx, hosts, o)
	if err != nil {
		return first, errors.Join(lost, err)
	}
	defer a.Close()
	return backupInventory(a)
}

// openCopy reads the newest backup of the second site, and verifies it.
func (c *Cluster) openCopy(ctx context.Context, hosts []backups.Copies, o FailoverOptions) (*backup.Archive, error) {
	b := backups.NewestCopy(hosts)
	if b == nil {
		return nil, errors.New("the standby site has no backup that can be restored: `muster standby status` shows why; `muster restore FILE` restores a backup from elsewhere")
	}
	identities, err := c.keys(o.Keys)
	if err != nil {
		return nil, err
	}
	r, w := io.Pipe()
	read := make(chan error, 1)
	go func() {
		err := c.backups().Download(ctx, *b, w)
		w.CloseWithError(err)
		read <- err
	}()
	a, err := backup.Open(r, identities...)
	r.CloseWithError(err) // ends the download
	if failed := <-read; err == nil {
		err = failed
	}
	if err == nil {
		err = c.checkAuthor(a, o.Kubeconfig, o.Unverified)
	}
	if err != nil {
		if a != nil {
			a.Close()
		}
		return nil, fmt.Errorf("read %s of %s: %w", b.Backup.Name, b.On, err)
	}
	return a, nil
}
