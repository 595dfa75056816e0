// SPDX-License-Identifier: Apache-2.0

package member_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
)

// writer writes until it is stopped, and knows what was acknowledged.
type writer struct {
	stop  context.CancelFunc
	acked chan []string
}

func write(t *testing.T, members []*running) writer {
	t.Helper()
	return writeAs(t, members[0], "key")
}

// writeAs writes keys with a prefix to one member.
func writeAs(t *testing.T, to *running, prefix string) writer {
	t.Helper()
	client := to.client()
	ctx, stop := context.WithCancel(context.Background())
	t.Cleanup(stop)
	w := writer{stop, make(chan []string, 1)}
	go func() {
		var keys []string
		for n := 0; ctx.Err() == nil; n++ {
			key := fmt.Sprintf("%s-%06d", prefix, n)
			once, cancel := context.WithTimeout(ctx, 5*time.Second)
			if _, err := client.Put(once, key, key); err == nil {
				keys = append(keys, key)
			}
			cancel()
		}
		w.acked <- keys
	}()
	return w
}

// check reads every acknowledged write back from each member's own data.
func (w writer) check(t *testing.T, members []*running) {
	t.Helper()
	w.stop()
	keys := <-w.acked
	if len(keys) == 0 {
		t.Fatal("nothing was written")
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for _, m := range members {
		client := m.client()
		missing := 0
		for _, key := range keys {
			if got, err := client.Get(ctx, key); err != nil || len(got.Kvs) != 1 {
				missing++
			}
		}
		if missing > 0 {
			t.Errorf("%s lacks %d of %d acknowledged writes", m.c.Name, missing, len(keys))
		}
	}
	t.Logf("%d writes acknowledged, all read back", len(keys))
}

func TestGrowAndShrinkWhileAClientWrites(t *testing.T) {
	t.Parallel()
	ca := etcdtest.NewCA(t)
	all := cluster(t, ca, "m1")
	w := write(t, all)
	for _, name := range []string{"m2", "m3"} {
		all = append(all, start(t, etcdtest.Joining(t, ca, configs(all), name)).waitReady())
	}
	// Two at once: each waits for its turn.
	four := etcdtest.Joining(t, ca, configs(all), "m4")
	five := etcdtest.Joining(t, ca, append(configs(all), four), "m5")
	four.InitialCluster = five.InitialCluster
	all = append(all, start(t, four), start(t, five))
	all[3].waitReady()
	all[4].waitReady()
	if got := voters(t, all[0].c, "m1", "m2", "m3", "m4", "m5").Tolerates; got != 2 {
		t.Errorf("five members tolerate the loss of %d", got)
	}

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := member.MoveLeader(ctx, all[0].c, "m5"); err != nil {
		t.Fatal(err)
	}
	for i, name := range []string{"m5", "m4"} {
		done, err := member.Remove(ctx, all[0].c, name)
		if moved := slices.ContainsFunc(done, func(s string) bool { return strings.HasPrefix(s, "moved leadership from m5") }); err != nil || moved != (i == 0) {
			t.Errorf("remove %s: %q, %v", name, done, err)
		}
		if err := all[4-i].end(); !errors.Is(err, member.ErrStopped) {
			t.Errorf("%s: %v", name, err)
		}
		if done, err := member.Remove(ctx, all[0].c, name); err != nil || len(done) > 0 {
			t.Errorf("remove %s again: %q, %v", name, done, err)
		}
	}
	voters(t, all[1].c, "m1", "m2", "m3")
	w.check(t, all[:3])
}

func TestAMemberIsNotRemovedWhileItIsNeeded(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1", "m2", "m3")
	all[2].stopNow()
	const want = "3 voting members, 1 does not answer: removing m2 would leave 1 of 2, which is no quorum; start m3 first"
	var refusal membership.Refusal
	if _, err := member.Remove(t.Context(), all[0].c, "m2"); !errors.As(err, &refusal) || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	report, err := member.WhatIfRemoved(t.Context(), all[0].c, "m2")
	if err != nil || report.Allowed || report.Reason != want || report.ToleratesAfter != -1 {
		t.Errorf("%+v, %v", report, err)
	}
	if _, err := member.Defragment(t.Context(), all[0].c, true); !errors.As(err, &refusal) {
		t.Errorf("defragment with a member down: %v", err)
	}
	// The host of the member that is down can ask the others.
	if _, err := member.Remove(t.Context(), all[2].c, "m3"); err != nil {
		t.Error(err)
	}
	voters(t, all[2].c, "m1", "m2")

	// The member returns with the data that it had.
	stopped := start(t, all[2].c)
	if err := stopped.end(); !errors.Is(err, member.ErrStopped) {
		t.Errorf("a removed member: %v", err)
	}
	done, err := member.Rejoin(t.Context(), all[2].c)
	if err != nil || len(done) != 1 {
		t.Errorf("rejoin: %q, %v", done, err)
	}
	start(t, existing(all[2].c)).waitReady()
	if done, err := member.Rejoin(t.Context(), all[2].c); err != nil || len(done) > 0 {
		t.Errorf("rejoin a member that is one: %q, %v", done, err)
	}
	voters(t, all[2].c, "m1", "m2", "m3")
}

// Two of three members are stopped: each has to start for the other to be of use.
func TestRejoinWithoutAQuorum(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1", "m2", "m3")
	all[1].stopNow()
	all[2].stopNow()
	if done, err := member.Rejoin(t.Context(), all[2].c); err != nil || len(done) > 0 {
		t.Errorf("%q, %v", done, err)
	}
}

func TestDefragment(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1", "m2")
	if done, err := member.Defragment(t.Context(), all[0].c, false); err != nil || len(done) > 0 {
		t.Errorf("small databases: %q, %v", done, err)
	}
	done, err := member.Defragment(t.Context(), all[0].c, true)
	if err != nil || len(done) != 2 {
		t.Fatalf("%q, %v", done, err)
	}
	for _, m := range voters(t, all[0].c, "m1", "m2").Members {
		if m.Leader && !strings.HasPrefix(done[1], "defragmented member "+m.Name) {
			t.Errorf("the leader is %s and was not the last: %q", m.Name, done)
		}
	}
}

func TestAMemberWhoseDataDifferIsReplaced(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1", "m2", "m3")
	before := memberID(t, all[0].c, "m3")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	client := all[0].client()
	alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: before, Alarm: pb.AlarmType_CORRUPT}
	if _, err := pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(ctx, alarm); err != nil {
		t.Fatal(err)
	}
	// etcd takes no writes until the member has left.
	for _, err := client.Put(ctx, "a", "1"); err != nil; _, err = client.Put(ctx, "a", "1") {
		if pause := ctx.Err(); pause != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
	for id := before; id == before || id == 0; id = memberID(t, all[0].c, "m3") {
		if ctx.Err() != nil {
			t.Fatal("m3 has not joined again")
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// memberID is 0 while there is no such member.
func memberID(t *testing.T, c etcd.Config, name string) uint64 {
	t.Helper()
	list, err := member.Members(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	var id uint64
	for _, m := range list.Members {
		if m.Name == name && !m.Learner {
			if _, err := fmt.Sscanf(m.ID, "%x", &id); err != nil {
				t.Fatal(err)
			}
		}
	}
	return id
}
