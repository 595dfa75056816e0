// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/muster-project/muster/internal/daemon/etcd/membership"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
)

// saveBackups prepares a Reset, which deletes the backups on the hosts: it saves all that can be restored, and
// then a new one. It returns them, the newest first. The error, beside them, is why a restore could not
// undo the reset. A cluster that has never served needs no backup.
func (c *Cluster) saveBackups(ctx context.Context, s State, dir string, keys []age.Identity) ([]SavedBackup, error) {
	ended := s.hasEnded(c.Inventory)
	servers := slices.DeleteFunc(c.Inventory.ControlPlanes(), func(name string) bool {
		f := s.Facts[name]
		return !f.Served || ended && len(f.BackupRecipients) == 0 // an interrupted reset has deleted the configuration
	})
	all, _, failed := c.backups().ListOn(ctx, servers)
	var saved []SavedBackup
	for _, b := range slices.DeleteFunc(all, func(b Backup) bool { return !b.Restorable }) { // first: a new one displaces the oldest
		one, err := c.backups().Save(ctx, b, dir, nil)
		failed = errors.Join(failed, err)
		if err != nil && !errtree.Has[*hostconn.HostError](err) { // this computer cannot store the others either
			return saved, failed
		}
		if err == nil {
			one.Untested = "only the newest backup is decrypted"
			saved = append(saved, one)
		}
	}
	serves := len(servers) > 0
	if !serves {
		if nodes, others := c.servedNodes(ctx, s); len(nodes) > 0 {
			return saved, fmt.Errorf("the API server at %s still serves %s, and is on no control plane of the inventory that answers", strings.Join(others, ", "), prose.ShortList(nodes))
		}
	}
	switch {
	case !serves && s.Unreachable(c.Inventory.ControlPlanes()...) != nil && s.runsPods():
		return saved, errors.Join(errors.New("no control plane of the cluster answers"), failed)
	case !serves || ended: // no write follows the newest backup
	case s.Members == nil || membership.Tolerates(s.Members) < 0:
		return saved, errors.Join(errors.New("etcd is down, so the writes since the last backup cannot be saved"), failed)
	default:
		created, err := c.backups().CreateOnFirst(ctx, servers)
		if !created.Restorable { // other errors are about copies
			return saved, errors.Join(err, failed)
		}
		newest, err := c.backups().Save(ctx, created, dir, nil)
		if err != nil {
			return saved, errors.Join(err, failed)
		}
		saved = slices.Insert(saved, 0, newest)
	}
	if len(saved) == 0 {
		return nil, failed
	}
	err := saved[0].Test(keys)
	if err == nil && saved[0].Untested != "" {
		err = errors.New("the newest backup is saved, but " + saved[0].Untested)
	}
	return saved, errors.Join(err, failed)
}

// hasEnded reports whether etcd has no writes that a new backup could save: a switchover or a reset has stopped the
// control planes for good, or all members have lost their data.
func (s State) hasEnded(inv inventory.Inventory) bool {
	members := inventory.Names(inv.WithRole(inventory.Etcd))
	hasData := func(name string) bool { return s.Facts[name].Database || s.isLeftOut(name) }
	if s.Members == nil && !slices.ContainsFunc(members, hasData) {
		return true
	}
	runs := func(name string) bool { return s.Facts[name].Serves || s.Facts[name].KubeletRuns }
	return s.isStopped() && !slices.ContainsFunc(inv.ControlPlanes(), runs)
}

// runsPods reports whether a kubelet runs on a host that has answered.
func (s State) runsPods() bool {
	for _, f := range s.Facts {
		if f.KubeletRuns {
			return true
		}
	}
	return false
}
