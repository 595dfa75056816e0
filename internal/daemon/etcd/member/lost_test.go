// SPDX-License-Identifier: Apache-2.0

package member_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
)

// A follower has sent the writes to a leader whose machine is frozen or has no power.
func TestWritesSurviveTheLossOfTheLeader(t *testing.T) {
	t.Parallel()
	m1, m3 := clusterWithProcess(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	moveLeader(ctx, t, m1, "m3")
	client := m1.client()
	if _, err := client.Get(ctx, "connect"); err != nil {
		t.Fatal(err)
	}
	if err := m3.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	write := client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision("a"), "=", 0)).Then(clientv3.OpPut("a", "1"))
	if answer, err := write.Commit(); err != nil || !answer.Succeeded {
		t.Errorf("write: %+v, %v", answer, err)
	}
	if lease, err := client.Grant(ctx, 60); err != nil {
		t.Errorf("lease: %+v, %v", lease, err)
	}
}

// Each member hands over while its own client writes. A leader refuses writes meanwhile,
// with an error that etcd has no type for. Timeouts are those of a busy machine.
func TestWritesSurviveAMoveOfTheLeader(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1", "m2", "m3")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	moved := make(chan struct{})
	var writers sync.WaitGroup
	for _, m := range all {
		client := m.client()
		writers.Go(func() {
			revision := int64(0)
			for n := 0; ; n++ {
				select {
				case <-moved:
					t.Logf("%s: %d writes", m.c.Name, n)
					return
				default:
				}
				condition := clientv3.Compare(clientv3.ModRevision(m.c.Name), "=", revision)
				answer, err := client.Txn(ctx).If(condition).Then(clientv3.OpPut(m.c.Name, "text")).Commit()
				if err != nil {
					if !errors.As(err, new(rpctypes.EtcdError)) && status.Code(err) == codes.Unknown {
						t.Errorf("%s: write %d: %v", m.c.Name, n, err)
					}
					return
				}
				if !answer.Succeeded {
					t.Errorf("%s: write %d was made twice", m.c.Name, n)
					return
				}
				revision = answer.Header.Revision
			}
		})
	}
	for i := range 4 * len(all) {
		moveLeader(ctx, t, all[0], all[i%len(all)].c.Name)
	}
	close(moved)
	writers.Wait()
}

// The leader drops writes for an election timeout, and then remains the leader.
func TestWritesSurviveAHandoverThatFails(t *testing.T) {
	t.Parallel()
	m1, m3 := clusterWithProcess(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	moveLeader(ctx, t, m1, "m1")
	client := m1.client()
	list, err := client.MemberList(ctx)
	if err = errors.Join(err, m3.Signal(syscall.SIGSTOP)); err != nil {
		t.Fatal(err)
	}
	frozen := list.Members[slices.IndexFunc(list.Members, func(m *pb.Member) bool { return m.Name == "m3" })]
	moving, stop := context.WithTimeout(ctx, m1.c.Election/2)
	defer stop()
	if _, err := client.MoveLeader(moving, frozen.ID); err == nil {
		t.Fatal("a frozen member has become the leader")
	}
	write := client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision("a"), "=", 0)).Then(clientv3.OpPut("a", "1"))
	if answer, err := write.Commit(); err != nil || !answer.Succeeded {
		t.Errorf("write: %+v, %v", answer, err)
	}
}

// clusterWithProcess starts three members, of which m3 is a process that a test can freeze.
func clusterWithProcess(t *testing.T) (m1 *running, m3 *os.Process) {
	t.Helper()
	configs := etcdtest.Configs(t, etcdtest.NewCA(t), "m1", "m2", "m3")
	for i := range configs {
		configs[i].Election *= 3 // a busy machine must not look like a dead one
	}
	m1 = start(t, configs[0])
	start(t, configs[1])
	m3 = startProcess(t, configs[2], "").Process
	voters(t, m1.waitReady().c, "m1", "m2", "m3")
	return m1, m3
}

// moveLeader tries again while members elect a leader, as they do on a busy machine.
func moveLeader(ctx context.Context, t *testing.T, asked *running, to string) {
	t.Helper()
	for {
		_, err := member.MoveLeader(ctx, asked.c, to)
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			t.Fatal(err)
		}
	}
}
