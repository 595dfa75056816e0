// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver"
	etcdmembers "go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.uber.org/zap"

	"github.com/muster-project/muster/internal/daemon/etcd"
)

// locatePeers writes the peer URLs of the initial cluster to the database of a member that does not run. If most
// hosts have new addresses, no quorum exists that could record them. It reports whether the member's own URLs are
// outdated, and leaves these to announce.
func (r runner) locatePeers(self types.ID) (moved bool, err error) {
	initial, err := r.c.Initial()
	if err != nil {
		return false, nil // a member with data can start without that file
	}
	file := datadir.ToBackendFileName(r.c.DataDir)
	members, err := readMembers(file)
	if err != nil {
		return false, err
	}
	var changed []etcdmembers.Member
	for _, m := range members {
		i := slices.IndexFunc(initial.Cluster, func(p etcd.Peer) bool { return p.Name == m.Name })
		if m.ID == self {
			moved = !slices.Equal(m.PeerURLs, r.c.AdvertisePeerURLs)
		} else if i >= 0 && !slices.Contains(m.PeerURLs, initial.Cluster[i].URL) {
			m.PeerURLs = []string{initial.Cluster[i].URL}
			changed = append(changed, m)
		}
	}
	if len(changed) == 0 {
		return moved, nil
	}
	db := backend.NewDefaultBackend(zap.NewNop(), file)
	defer func() { err = errors.Join(err, db.Close()) }()
	if err := skipApplied(r.c.DataDir, db); err != nil {
		return false, err
	}
	r.reached("skipped the applied entries")
	for _, m := range changed {
		schema.NewMembershipBackend(zap.NewNop(), db).MustSaveMemberToBackend(&m)
	}
	return moved, nil
}

// skipApplied records a snapshot at the last entry that the database has applied. A start would otherwise repeat
// the entries before it, and with them the peer URLs of an earlier move (applyConfChange in etcdserver/server.go).
func skipApplied(dir string, db backend.Backend) error {
	tx := db.ReadTx()
	tx.RLock()
	index, term := schema.UnsafeReadConsistentIndex(tx)
	voters := schema.UnsafeConfStateFromBackend(zap.NewNop(), tx)
	tx.RUnlock()
	_, from, err := newestSnapshot(dir)
	if err != nil || index <= from.GetIndex() {
		return err
	}
	w, err := openLog(dir, from)
	if err != nil {
		return err
	}
	_, state, _, err := w.ReadAll()
	if err == nil && state.GetCommit() < index { // a snapshot beyond the commit does not count
		state.Commit = &index
		err = w.Save(state, nil)
	}
	if err == nil {
		err = w.SaveSnapshot(&walpb.Snapshot{Index: &index, Term: &term, ConfState: voters})
	}
	if err := errors.Join(err, w.Close()); err != nil {
		return fmt.Errorf("write the log in %s: %w", dir, err)
	}
	return nil
}

// announce tells the cluster the peer URLs of this member, until that has succeeded. The error is the context's.
func (r runner) announce(ctx context.Context, s *etcdserver.EtcdServer) error {
	self := etcdmembers.Member{ID: s.MemberID(), RaftAttributes: etcdmembers.RaftAttributes{PeerURLs: r.c.AdvertisePeerURLs}}
	for {
		attempt, cancel := context.WithTimeout(ctx, r.c.Election) // see changeTimeout
		_, err := s.UpdateMember(attempt, self)
		cancel()
		if err == nil {
			return nil
		}
		r.progress.Status(fmt.Sprintf("announces its new address: %v", err))
		if err := pause(ctx, promoteInterval); err != nil {
			return err
		}
	}
}
