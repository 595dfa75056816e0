// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	bolterrors "go.etcd.io/bbolt/errors"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

// quorumLost is in the names of directories with data from before a recovery.
const quorumLost = "quorum-lost"

// WhatIfRecovered reports whether Recover would make the local member a cluster of its
// own. The member may run.
func WhatIfRecovered(ctx context.Context, c etcd.Config) (etcd.Recovery, error) {
	report := etcd.Recovery{APIVersion: etcd.ReportVersion, Member: c.Name, Former: formerData(c.DataDir)}
	s, err := dial(ctx, c)
	if err != nil {
		return report, err
	}
	defer s.Close()
	status, silent := s.status(ctx)
	if silent == nil && status.Leader != 0 {
		answer, err := listMembers(ctx, s)
		if err != nil {
			return report, err
		}
		report.Alone = len(answer.Members) == 1
		if !report.Alone {
			report.Reason = "etcd has a leader, and so a quorum: `muster replace HOST` restores each host that was lost"
		}
		return report, nil
	}
	interrupted := report.Former != "" && !wal.Exist(datadir.ToWALDir(c.DataDir))
	if silent != nil && !interrupted {
		log, err := readLog(c.DataDir)
		if err != nil {
			return report, fmt.Errorf("read the data of etcd member %s: %w", c.Name, err)
		}
		report.Alone = log.alone()
	}
	if !report.Alone {
		report.Reason, err = newRunner(c, nil).needless()
	}
	return report, err
}

// needless returns why a recovery would lose data that need not be lost; "" if no other
// member answers. It asks the initial members and more.
func (r runner) needless(more ...etcd.Peer) (string, error) {
	initial, err := r.c.Initial()
	if err != nil {
		return "", err
	}
	var answering []string
	for i, p := range slices.Concat(initial.Cluster, more) {
		if i >= len(initial.Cluster) && slices.Contains(initial.Cluster, p) {
			continue
		}
		if views, _ := r.views(etcd.Initial{Cluster: []etcd.Peer{p}}); len(views) > 0 {
			answering = append(answering, p.Name)
		}
	}
	if len(answering) == 0 {
		return "", nil
	}
	return fmt.Sprintf("%s answers, and may have writes that %s lacks: start enough members for a quorum, "+
		"or turn the machine of %[1]s off if the others are lost for good", strings.Join(answering, " and "), r.c.Name), nil
}

// Recover makes the local member, which must not run, a cluster of its own after the
// other members were lost for good. The cluster keeps its ID and all data that the member
// has; the others are removed from it, so that one that returns with its data stops by
// itself (see Rejoin). The old data stay in a directory beside the new ones. Recover does
// nothing for the only member of a cluster, and may be interrupted and repeated. The error
// is a membership.Refusal if another member answers. It returns the changes that it has
// made.
func Recover(ctx context.Context, c etcd.Config) ([]string, error) {
	done, err := newRunner(c, nil).separate(ctx)
	if err != nil {
		return nil, fmt.Errorf("recover etcd from member %s: %w", c.Name, err)
	}
	return done, nil
}

func (r runner) separate(ctx context.Context) ([]string, error) {
	dir := r.c.DataDir
	if err := returnData(dir); err != nil {
		return nil, err
	}
	data, err := inspect(dir, true)
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, errors.New("the member runs: stop it first")
	} else if errors.As(err, new(damage)) {
		return nil, fmt.Errorf("%w: recover from another member, or restore a backup", err)
	} else if err != nil {
		return nil, err
	}
	if data == (identity{}) {
		return nil, fmt.Errorf("%s has no data: recover from a member that has, or restore a backup", dir)
	}
	log, err := readLog(dir)
	if err != nil || log.alone() {
		return nil, err
	}
	peers, err := readPeers(datadir.ToBackendFileName(dir))
	if err != nil {
		return nil, err
	}
	if reason, err := r.needless(peers...); err != nil {
		return nil, err
	} else if reason != "" {
		return nil, membership.Refusal(reason)
	}
	// All changes are made to a copy, which then takes the place of the data.
	draft := filepath.Join(dir, "recovery")
	if err := errors.Join(copyData(dir, draft), removeFile(removedMark(draft))); err != nil {
		return nil, err
	}
	r.reached("copied")
	if err := r.force(ctx, draft); err != nil {
		return nil, err
	}
	r.reached("forced")
	former, err := setAside(dir, quorumLost)
	if err != nil {
		return nil, err
	}
	r.reached("set aside")
	if err := atomicfile.Rename(datadir.ToMemberDir(draft), datadir.ToMemberDir(dir)); err != nil {
		return nil, fmt.Errorf("rename the recovered data: %w", err)
	}
	r.reached("renamed")
	return []string{
		fmt.Sprintf("member %s is a cluster of its own", r.c.Name), "the data from before are in " + former,
	}, errors.Join(os.RemoveAll(draft), syncAll(dir))
}

// readPeers returns the members that a database has. The initial members are those of
// the inventory, which may lack some.
func readPeers(file string) ([]etcd.Peer, error) {
	members, err := readMembers(file)
	var peers []etcd.Peer
	for _, m := range members {
		for _, url := range m.PeerURLs {
			peers = append(peers, etcd.Peer{Name: m.Name, URL: url})
		}
	}
	return peers, err
}

// alone reports whether the member is the only one of its cluster.
func (h history) alone() bool { return slices.Equal(h.members, []uint64{uint64(h.member)}) }

// formerData returns the directory with the data from before the latest recovery.
func formerData(dir string) string {
	all, err := filepath.Glob(datadir.ToMemberDir(dir) + "." + quorumLost + "-*") // sorted by time
	if err != nil || len(all) == 0 {
		return ""
	}
	return all[len(all)-1]
}

// returnData undoes a recovery that was interrupted after it had set the data aside.
func returnData(dir string) error {
	former := formerData(dir)
	if former == "" || wal.Exist(datadir.ToWALDir(dir)) {
		return nil
	}
	if err := atomicfile.Rename(former, datadir.ToMemberDir(dir)); err != nil {
		return fmt.Errorf("continue an interrupted recovery: %w", err)
	}
	return nil
}

// copyData copies a member's data to another data directory, which it empties before.
func copyData(from, to string) error {
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	source := os.DirFS(datadir.ToMemberDir(from))
	var size int64
	err := fs.WalkDir(source, ".", func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			size += info.Size()
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("measure the data of etcd: %w", err)
	}
	if err := enoughSpace(from, size); err != nil {
		return err
	}
	if err := os.MkdirAll(to, 0o700); err != nil {
		return err
	}
	if err := os.CopyFS(datadir.ToMemberDir(to), source); err != nil {
		return fmt.Errorf("copy the data of etcd: %w", err)
	}
	return nil
}

// syncAll writes all files and directories of a directory's file system to its disk.
func syncAll(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Syncfs(int(f.Fd()))
}

// force removes all other members from the data in a directory, by etcd's own
// --force-new-cluster.
func (r runner) force(ctx context.Context, dir string) error {
	if err := commitAll(dir); err != nil {
		return err
	}
	revision, err := r.startAlone(ctx, dir)
	if err != nil {
		return fmt.Errorf("start etcd without the other members: %w", err)
	}
	if err := skipRevisions(dir, revision); err != nil {
		return err
	}
	if _, err := inspect(dir, true); err != nil {
		return err
	}
	log, err := readLog(dir)
	if err == nil && (!log.alone() || log.snapshot == 0) {
		err = fmt.Errorf("the recovered data have members %x and a snapshot at entry %d: want one member and a snapshot", log.members, log.snapshot)
	}
	return errors.Join(err, syncAll(dir))
}

// commitAll marks all entries of a log as committed, as --force-new-cluster drops the
// others (bootstrapWALFromSnapshot in etcdserver/bootstrap.go). Clients may have had a
// success for them: a follower learns that an entry is committed with the next message. A
// learner is promoted, as raft panics in a cluster without a voter.
func commitAll(dir string) error {
	newest, from, err := newestSnapshot(dir)
	if err != nil {
		return err
	}
	w, err := openLog(dir, from)
	if err != nil {
		return err
	}
	metadata, state, entries, err := w.ReadAll()
	if err == nil {
		last := from.GetIndex()
		if len(entries) > 0 {
			last = entries[len(entries)-1].GetIndex()
		}
		var promoted []*raftpb.Entry
		if promoted, err = promotion(metadata, newest, entries, &raftpb.Entry{Term: state.Term, Index: new(last + 1)}); err == nil {
			state.Commit = new(last + uint64(len(promoted)))
			err = w.Save(state, promoted)
		}
	}
	if err := errors.Join(err, w.Close()); err != nil {
		return fmt.Errorf("write the log in %s: %w", dir, err)
	}
	return nil
}

// startAlone starts etcd as the only member on the data in a directory, and stops it
// when it has applied its log. It returns the latest revision. Clients do not know the
// port.
func (r runner) startAlone(ctx context.Context, dir string) (revision int64, err error) {
	c := r.c
	c.DataDir = dir
	cfg, err := embedded(c, beginning{})
	if err != nil {
		return 0, err
	}
	anyPort := []url.URL{{Scheme: "https", Host: "127.0.0.1:0"}}
	cfg.ListenPeerUrls, cfg.ListenClientUrls, cfg.ListenMetricsUrls = anyPort, anyPort, nil
	cfg.ForceNewCluster = true
	// A snapshot, so that new members copy the database. From a log without one they
	// would repeat its entries, with other revisions than skipRevisions leaves here.
	cfg.SnapshotCount = 1
	e, err := embed.StartEtcd(cfg)
	if err != nil {
		return 0, err
	}
	select {
	case <-e.Server.ReadyNotify():
		defer e.Close()
		return e.Server.KV().Rev(), nil
	case err := <-e.Err():
		return 0, stopEarly(e, err)
	case <-e.Server.StopNotify():
		return 0, stopEarly(e, ErrStopped)
	case <-ctx.Done():
		return 0, stopEarly(e, ctx.Err())
	}
}

// skippedRevisions is more than the lost members can have written since this one last
// heard from them: the value that etcd recommends for `etcdutl snapshot restore
// --bump-revision` (https://etcd.io/docs/v3.6/op-guide/recovery/).
const skippedRevisions = 1_000_000_000

// skipRevisions lets the next start continue after revisions that the lost members may
// have used, and compacts all before. Clients that watch from such a revision, as API
// servers and controllers do, receive an error and list everything again; otherwise they
// would miss changes. etcd continues at a compaction that was scheduled beyond the latest
// revision (restore in storage/mvcc/kvstore.go).
//
// The same data may be restored again, while clients have revisions of the first restore. So the
// revision is at least the time in microseconds, which grows faster than any cluster writes.
func skipRevisions(dir string, latest int64) error {
	db := backend.NewDefaultBackend(zap.NewNop(), datadir.ToBackendFileName(dir))
	tx := db.BatchTx()
	tx.LockOutsideApply()
	mvcc.UnsafeSetScheduledCompact(tx, max(latest+skippedRevisions, time.Now().UnixMicro()))
	tx.Unlock()
	if err := db.Close(); err != nil {
		return fmt.Errorf("write the database in %s: %w", dir, err)
	}
	return nil
}
