// SPDX-License-Identifier: Apache-2.0

package member

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	etcdmembers "go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/etcd/server/v3/storage"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// damage is why data cannot be used, or may not be used any more.
type damage struct{ reason error }

func (d damage) Error() string { return d.reason.Error() }
func (d damage) Unwrap() error { return d.reason }

func damaged(format string, args ...any) error { return damage{fmt.Errorf(format, args...)} }

// identity has the IDs of the member whose data a directory holds, and of its
// cluster. It is zero for a directory without data.
type identity struct{ member, cluster types.ID }

// inspect reads the data directory before etcd does: etcd ends the process on
// data that it cannot read (bootstrap.go, openWALFromSnapshot; storage/backend,
// newBackend). whole reads every page of the database too. Damage is a damage;
// other errors say nothing about the data.
func inspect(dir string, whole bool) (identity, error) {
	if !wal.Exist(datadir.ToWALDir(dir)) {
		index, err := readDatabase(datadir.ToBackendFileName(dir), false)
		if err == nil && index > 0 {
			err = damaged("%s: there is a database, but no log", dir)
		}
		return identity{}, err
	}
	log, err := readLog(dir)
	if err != nil {
		return identity{}, err
	}
	index, err := readDatabase(datadir.ToBackendFileName(dir), whole)
	if err != nil {
		return identity{}, err
	}
	if log.last == 0 && log.term == 0 && index == 0 {
		// The first start ended before the member had said or heard anything.
		// etcd would wait for ever: it only forms a cluster without a log.
		return identity{}, os.RemoveAll(datadir.ToMemberDir(dir))
	}
	if err := log.check(dir, index); err != nil {
		return identity{}, err
	}
	return log.identity, nil
}

// history is what a log says.
type history struct {
	identity
	term      uint64
	snapshot  uint64 // index of the newest snapshot
	last      uint64 // index of the last entry
	committed uint64
	members   []uint64 // IDs of all members, learners too
}

// check compares the log with the index up to which the database has applied it.
func (h history) check(dir string, database uint64) error {
	if last := max(database, h.committed); last > h.last {
		return damaged("%s: the log ends at entry %d, but %d were committed", dir, h.last, last)
	}
	if database >= h.snapshot {
		return nil
	}
	// etcd received a snapshot and was ended before it took it for its database.
	if _, err := snap.New(zap.NewNop(), datadir.ToSnapDir(dir)).DBFilePath(h.snapshot); err != nil {
		return damaged("%s: the database has %d entries, the log begins after %d: %w", dir, database, h.snapshot, err)
	}
	return nil
}

func readLog(dir string) (h history, err error) {
	defer func() { // etcd panics on records that it cannot decode
		if r := recover(); r != nil {
			err = damaged("read the log in %s: %v", dir, r)
		}
	}()
	walDir := datadir.ToWALDir(dir)
	newest, from, err := newestSnapshot(dir)
	if err != nil {
		return h, err
	}
	w, err := wal.OpenForRead(zap.NewNop(), walDir, from)
	if err != nil {
		return h, classify(fmt.Errorf("open the log in %s after entry %d: %w", walDir, from.GetIndex(), err))
	}
	defer w.Close()
	metadata, state, entries, err := w.ReadAll()
	if err != nil {
		return h, classify(fmt.Errorf("read the log in %s after entry %d: %w", walDir, from.GetIndex(), err))
	}
	var owner pb.Metadata
	if err := proto.Unmarshal(metadata, &owner); err != nil {
		return h, damaged("read the log in %s: whose it is: %w", walDir, err)
	}
	h = history{
		identity: identity{types.ID(owner.GetNodeID()), types.ID(owner.GetClusterID())},
		term:     state.GetTerm(), committed: state.GetCommit(), snapshot: from.GetIndex(), last: from.GetIndex(),
		members: storage.GetEffectiveNodeIDsFromWALEntries(zap.NewNop(), newest, entries),
	}
	if len(entries) > 0 {
		h.last = entries[len(entries)-1].GetIndex()
	}
	return h, nil
}

// newestSnapshot returns the snapshot after which a log is read, and its place there. As
// for etcd (recoverSnapshot in etcdserver/bootstrap.go), that is the last record of one in the
// log: the files *.snap, which etcd still writes for a downgrade, do not count. A log begins with
// a snapshot at entry 0.
func newestSnapshot(dir string) (*raftpb.Snapshot, *walpb.Snapshot, error) {
	walDir := datadir.ToWALDir(dir)
	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), walDir)
	if err != nil {
		return nil, nil, classify(fmt.Errorf("read the log in %s: %w", walDir, err))
	}
	if len(snapshots) == 0 {
		return nil, nil, damaged("read the log in %s: it has no record of a snapshot", walDir)
	}
	from := snapshots[len(snapshots)-1]
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: from.Index, Term: from.Term, ConfState: from.ConfState}}, from, nil
}

// openLog opens a log for writing, which is possible once it has been read to its end.
func openLog(dir string, from *walpb.Snapshot) (*wal.WAL, error) {
	walDir := datadir.ToWALDir(dir)
	if !wal.Repair(zap.NewNop(), walDir) { // of a last entry that was cut off
		return nil, fmt.Errorf("repair the log in %s: its last file cannot be read", walDir)
	}
	w, err := wal.Open(zap.NewNop(), walDir, from)
	if err != nil {
		return nil, fmt.Errorf("open the log in %s: %w", walDir, err)
	}
	return w, nil
}

// readMembers returns the members that a database has; none without a database, which etcd creates from its log.
func readMembers(file string) ([]etcdmembers.Member, error) {
	if info, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return nil, nil
	}
	db, err := bbolt.Open(file, 0, &bbolt.Options{ReadOnly: true, Timeout: lockTimeout})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", file, err)
	}
	defer db.Close()
	var all []etcdmembers.Member
	err = db.View(func(tx *bbolt.Tx) error {
		members := tx.Bucket(schema.Members.Name())
		if members == nil {
			return nil
		}
		return members.ForEach(func(_, value []byte) error {
			all = append(all, etcdmembers.Member{})
			return json.Unmarshal(value, &all[len(all)-1])
		})
	})
	if err != nil {
		return nil, fmt.Errorf("read the members in %s: %w", file, err)
	}
	return all, nil
}

// lockTimeout is for a database that another process has open.
const lockTimeout = time.Second

// readDatabase returns the index of the last entry that the database has applied;
// 0 without a database.
func readDatabase(file string, whole bool) (index uint64, err error) {
	info, err := os.Stat(file)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	} else if err != nil {
		return 0, fmt.Errorf("read the database: %w", err)
	}
	if info.Size() == 0 {
		return 0, nil
	}
	// A page that is not what it should be is a panic; one behind the end of the
	// file is a fault of memory, which is one only if asked for.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = damaged("read %s: %v", file, r)
		}
	}()
	db, err := bbolt.Open(file, 0, &bbolt.Options{ReadOnly: true, Timeout: lockTimeout})
	if err != nil {
		return 0, classify(fmt.Errorf("open %s: %w", file, err))
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		if tx.Size() > info.Size() {
			return damaged("%s has %d bytes, and should have %d", file, info.Size(), tx.Size())
		}
		if whole {
			if err := readKeys(tx); err != nil {
				return err
			}
		}
		meta := tx.Bucket(schema.Meta.Name())
		if meta == nil {
			return nil
		}
		if value := meta.Get(schema.MetaConsistentIndexKeyName); len(value) == 8 {
			index = binary.BigEndian.Uint64(value)
		}
		return nil
	})
	return index, err
}

func readKeys(tx *bbolt.Tx) error {
	return tx.ForEach(func(_ []byte, bucket *bbolt.Bucket) error {
		return bucket.ForEach(func(_, _ []byte) error { return nil })
	})
}

// classify makes err a damage unless it comes from the system, such as a missing
// permission, or from another process that uses the data.
func classify(err error) error {
	var errno syscall.Errno
	system := errors.As(err, &errno) && errno != syscall.EIO
	if system || errors.Is(err, bolterrors.ErrTimeout) {
		return err
	}
	return damage{err}
}

// setAside renames the directory of the member's data, so that the member can start
// without data. It deletes nothing, and returns the new path.
func setAside(dir, why string) (string, error) {
	to := fmt.Sprintf("%s.%s-%s", datadir.ToMemberDir(dir), why, time.Now().UTC().Format("20060102T150405.000Z"))
	if err := atomicfile.Rename(datadir.ToMemberDir(dir), to); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("rename the data of etcd: %w", err)
	}
	return to, nil
}

// hadData reports whether data was ever set aside here: such a member was part of
// a cluster, and never forms a new one.
func hadData(dir string) bool {
	old, err := filepath.Glob(datadir.ToMemberDir(dir) + ".*-*")
	return err == nil && len(old) > 0
}

// removedMark is the path of a file that exists once a member has stopped because it was
// removed. Others that were removed with it may have a quorum in their old data, to which
// the file belongs: it moves with them.
func removedMark(dir string) string { return filepath.Join(datadir.ToMemberDir(dir), "removed") }

// startMark is the path of a file that exists from a member's start until it is
// ready. A member that finds it reads the whole database before it starts etcd,
// which ends the process when it reads a damaged page.
func startMark(dir string) string { return filepath.Join(dir, "starting") }
