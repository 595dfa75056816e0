// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"os"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/muster-project/muster/internal/daemon/etcd"
)

// ServeThrough is Serve, and calls reached at each point where a cut would leave
// something half done.
func ServeThrough(ctx context.Context, c etcd.Config, p Progress, reached func(string)) error {
	r := newRunner(c, p)
	r.reached = reached
	return r.serve(ctx)
}

// RecoverThrough is Recover, and calls reached as ServeThrough does.
func RecoverThrough(ctx context.Context, c etcd.Config, reached func(string)) ([]string, error) {
	r := newRunner(c, nil)
	r.reached = reached
	return r.separate(ctx)
}

// AppendPut appends a write to the log of a member that does not run. The log does not
// say that it is committed.
func AppendPut(t testing.TB, dir, key, value string) {
	t.Helper()
	data, err := proto.Marshal(&pb.InternalRaftRequest{
		Header: &pb.RequestHeader{ID: 1}, Put: &pb.PutRequest{Key: []byte(key), Value: []byte(value)},
	})
	if err != nil {
		t.Fatal(err)
	}
	_, from, err := newestSnapshot(dir)
	if err != nil {
		t.Fatal(err)
	}
	w, err := wal.Open(zap.NewNop(), datadir.ToWALDir(dir), from)
	if err != nil {
		t.Fatal(err)
	}
	_, state, entries, err := w.ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	entry := &raftpb.Entry{Term: state.Term, Index: new(entries[len(entries)-1].GetIndex() + 1), Data: data}
	if err := errors.Join(w.Save(state, []*raftpb.Entry{entry}), w.Close()); err != nil {
		t.Fatal(err)
	}
}

// StartMark is where Serve notes a start.
var StartMark = startMark

// Inspect reports whether a directory has data of a member, and whether the error
// is about damage.
func Inspect(dir string, whole bool) (found, damaged bool, err error) {
	data, err := inspect(dir, whole)
	return data != (identity{}), errors.As(err, new(damage)), err
}

// EmptyLog makes the log that etcd begins with.
func EmptyLog(t testing.TB, dir string) {
	t.Helper()
	owner, err := proto.Marshal(&pb.Metadata{NodeID: new(uint64(1)), ClusterID: new(uint64(2))})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(datadir.ToSnapDir(dir), 0o700); err != nil {
		t.Fatal(err)
	}
	w, err := wal.Create(zap.NewNop(), datadir.ToWALDir(dir), owner)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
}

// VerifyThrough is Verify, and calls restored with the directory of the restored data
// before it opens them.
func VerifyThrough(ctx context.Context, file string, restored func(dir string)) (Summary, error) {
	return verify(ctx, file, restored)
}

// RestoreThrough is Restore, and calls reached as ServeThrough does.
func RestoreThrough(ctx context.Context, c etcd.Config, file string, reached func(string)) ([]string, error) {
	r := newRunner(c, nil)
	r.reached = reached
	return r.restore(ctx, file)
}

// DecodeObject and ResourceOf read what the API server writes to etcd.
var (
	DecodeObject = decodeObject
	ResourceOf   = resourceOf
)
