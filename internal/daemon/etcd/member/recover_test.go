// SPDX-License-Identifier: Apache-2.0

package member_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
)

const keys = 50

// putKeys writes keys and returns the revision of the last one.
func putKeys(t *testing.T, m *running) int64 {
	t.Helper()
	var revision int64
	for n := range keys {
		answer, err := m.client().Put(t.Context(), fmt.Sprintf("key-%d", n), "text")
		if err != nil {
			t.Fatal(err)
		}
		revision = answer.Header.Revision
	}
	return revision
}

// countKeys reads from the member's own data.
func countKeys(t *testing.T, m *running) int {
	t.Helper()
	answer, err := m.client().Get(t.Context(), "key-", clientv3.WithPrefix(), clientv3.WithSerializable())
	if err != nil {
		t.Fatal(err)
	}
	return len(answer.Kvs)
}

// reason returns why a member cannot be recovered.
func reason(t *testing.T, c etcd.Config) string {
	t.Helper()
	report, err := member.WhatIfRecovered(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return report.Reason
}

func TestTwoOfThreeAreLost(t *testing.T) {
	t.Parallel()
	ca := etcdtest.NewCA(t)
	all := cluster(t, ca, "m1", "m2", "m3")
	for i := range all {
		all[i].c = existing(all[i].c)
	}
	seen := putKeys(t, all[0])
	if got := reason(t, all[0].c); !strings.Contains(got, "has a leader") {
		t.Errorf("with a quorum: %q", got)
	}
	if _, err := member.Recover(t.Context(), all[0].c); err == nil {
		t.Error("a member that runs was recovered")
	}
	all[0].stopNow()
	all[2].stopNow()
	if got := reason(t, all[0].c); !strings.HasPrefix(got, "m2 answers") {
		t.Errorf("with another member: %q", got)
	}
	if _, err := member.Recover(t.Context(), all[0].c); !errors.As(err, new(membership.Refusal)) {
		t.Errorf("with another member: %v", err)
	}
	unlisted := all[0].c
	unlisted.InitialCluster = unlisted.InitialCluster[:1]
	if _, err := member.Recover(t.Context(), unlisted); !errors.As(err, new(membership.Refusal)) {
		t.Errorf("with another member that the inventory lacks: %v", err)
	}
	all[1].stopNow()
	member.AppendPut(t, all[0].c.DataDir, "key-last", "text") // the others had it, and m1 did not know that yet

	done, err := member.Recover(t.Context(), all[0].c)
	if err != nil || len(done) != 2 {
		t.Fatalf("%q, %v", done, err)
	}
	if repeated, err := member.Recover(t.Context(), all[0].c); err != nil || len(repeated) > 0 {
		t.Errorf("repeated: %q, %v", repeated, err)
	}
	first := start(t, all[0].c).waitReady()
	voters(t, first.c, "m1")
	if got := countKeys(t, first); got != keys+1 {
		t.Errorf("%d keys, want %d", got, keys+1)
	}
	report, err := member.WhatIfRecovered(t.Context(), first.c)
	if err != nil || !report.Alone || !strings.HasSuffix(done[1], report.Former) {
		t.Errorf("%+v, %v, want the directory in %q", report, err, done[1])
	}
	one(t, filepath.Join(report.Former, "wal/*.wal"))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if answer := <-first.client().Watch(ctx, "key-", clientv3.WithPrefix(), clientv3.WithRev(seen+1)); !errors.Is(answer.Err(), rpctypes.ErrCompacted) {
		t.Errorf("a client that continues after revision %d: %+v", seen, answer)
	}

	// The others return with their data. Together they had a quorum, and yet they stop.
	returned := []*running{start(t, all[1].c), start(t, all[2].c)}
	for _, m := range returned {
		if err := m.end(); !errors.Is(err, member.ErrStopped) {
			t.Errorf("%s was removed: %v", m.c.Name, err)
		}
	}
	voters(t, first.c, "m1")
	// Nor do they start again while the only member is away.
	first.stopNow()
	returned = []*running{start(t, all[1].c), start(t, all[2].c)}
	for _, m := range returned {
		if err := m.end(); !errors.Is(err, member.ErrStopped) {
			t.Errorf("%s started without the others: %v", m.c.Name, err)
		}
	}
	first = start(t, first.c).waitReady()
	// One joins again without them.
	if done, err := member.Rejoin(t.Context(), all[1].c); err != nil || len(done) != 1 {
		t.Fatalf("%q, %v", done, err)
	}
	second := start(t, all[1].c).waitReady()
	// The other is a new machine.
	remove(t, all[2].c.DataDir)
	third := start(t, all[2].c).waitReady()
	voters(t, first.c, "m1", "m2", "m3")
	sameData(t, first, second, third)
}

// sameData compares members' databases with all their revisions.
func sameData(t *testing.T, members ...*running) {
	t.Helper()
	answer, err := members[0].client().Put(t.Context(), "key-new", "text")
	if err != nil {
		t.Fatal(err)
	}
	var want uint32
	for _, m := range members {
		client := m.client()
		if _, err := client.Get(t.Context(), "key-new"); err != nil { // it has all that was written before
			t.Fatal(err)
		}
		got, err := client.HashKV(t.Context(), m.c.ListenClientURLs[0], answer.Header.Revision)
		if err != nil {
			t.Fatal(err)
		}
		if want == 0 {
			want = got.Hash
		}
		if got.Hash != want || countKeys(t, m) != keys+2 {
			t.Errorf("%s: hash %x, want %x; %d keys, want %d", m.c.Name, got.Hash, want, countKeys(t, m), keys+2)
		}
	}
}

// cut is what a recovery panics with where it is interrupted.
type cut struct{}

func TestARecoveryThatIsInterrupted(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1", "m2")
	c := existing(all[0].c)
	putKeys(t, all[0])
	all[1].stopNow()
	all[0].stopNow()
	before := filepath.Join(t.TempDir(), "data")
	if err := os.CopyFS(before, os.DirFS(c.DataDir)); err != nil {
		t.Fatal(err)
	}
	for _, point := range []string{"copied", "forced", "set aside", "renamed"} {
		remove(t, c.DataDir)
		if err := os.CopyFS(c.DataDir, os.DirFS(before)); err != nil {
			t.Fatal(err)
		}
		func() {
			defer func() {
				if r := recover(); r != (cut{}) {
					t.Errorf("%s: not reached: %v", point, r)
				}
			}()
			_, err := member.RecoverThrough(t.Context(), c, func(at string) {
				if at == point {
					panic(cut{})
				}
			})
			t.Error(err)
		}()
		if got := reason(t, c); got != "" {
			t.Errorf("%s: cannot be repeated: %s", point, got)
		}
		if _, err := member.Recover(t.Context(), c); err != nil {
			t.Errorf("%s: %v", point, err)
		}
		m := start(t, c).waitReady()
		if got := countKeys(t, m); got != keys {
			t.Errorf("%s: %d keys, want %d", point, got, keys)
		}
		m.stopNow()
	}
}

func TestDataThatCannotBeRecovered(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1")
	all[0].stopNow()
	c := all[0].c
	damageLog(t, c.DataDir)
	if _, err := member.Recover(t.Context(), c); err == nil || !strings.Contains(err.Error(), "recover from another member") {
		t.Errorf("damaged: %v", err)
	}
	remove(t, c.DataDir)
	if _, err := member.Recover(t.Context(), c); err == nil || !strings.Contains(err.Error(), "has no data") {
		t.Errorf("without data: %v", err)
	}
}

// A host that was still joining may be all that is left.
func TestRecoveredFromALearner(t *testing.T) {
	t.Parallel()
	ca := etcdtest.NewCA(t)
	first := cluster(t, ca, "m1")
	putKeys(t, first[0])
	c := etcdtest.Joining(t, ca, configs(first), "m2")
	killedAt(t, c, "ready to learn")
	first[0].stopNow()
	if done, err := member.Recover(t.Context(), c); err != nil || len(done) == 0 {
		t.Fatalf("%q, %v", done, err)
	}
	m := start(t, c).waitReady()
	voters(t, m.c, "m2")
}
