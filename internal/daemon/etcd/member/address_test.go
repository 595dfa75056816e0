// SPDX-License-Identifier: Apache-2.0

package member_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
)

// relocated stops the members, and returns their configurations with new addresses for the first n.
func relocated(t *testing.T, ca etcdtest.CA, all []*running, n int) []etcd.Config {
	t.Helper()
	moved := configs(all)
	var peers []etcd.Peer
	for i, m := range all {
		m.stopNow()
		if i < n {
			moved[i] = etcdtest.Configs(t, ca, m.c.Name)[0]
			moved[i].DataDir = m.c.DataDir
		}
		peers = append(peers, etcd.Peer{Name: m.c.Name, URL: moved[i].AdvertisePeerURLs[0]})
	}
	for i := range moved {
		moved[i].InitialCluster, moved[i].InitialState = peers, etcd.Existing
	}
	return moved
}

// The second move has the changes of the first one in its log.
func TestMembersGetNewAddresses(t *testing.T) {
	t.Parallel()
	ca := etcdtest.NewCA(t)
	all := cluster(t, ca, "m1", "m2", "m3")
	putKeys(t, all[0])
	for round, n := range []int{3, 3, 2, 1} {
		moved := relocated(t, ca, all, n)
		if round == 1 {
			killedAt(t, moved[0], "skipped the applied entries")
			one(t, member.StartMark(moved[0].DataDir)) // by which a crash on a damaged page is noticed
			killedAt(t, moved[1], "started")
		}
		for i, c := range moved {
			all[i] = start(t, c)
		}
		for _, m := range all {
			m.waitReady()
		}
		for _, m := range all {
			for i, listed := range voters(t, m.c, "m1", "m2", "m3").Members {
				if !slices.Equal(listed.PeerURLs, moved[i].AdvertisePeerURLs) {
					t.Errorf("move %d: %s has %s at %s, want %s", round, m.c.Name, listed.Name, listed.PeerURLs, moved[i].AdvertisePeerURLs)
				}
			}
			if got := countKeys(t, m); got != keys {
				t.Fatalf("move %d: %s has %d keys, want %d", round, m.c.Name, got, keys)
			}
		}
	}
	fourth := start(t, etcdtest.Joining(t, ca, configs(all), "m4")).waitReady()
	if got := countKeys(t, fourth); got != keys {
		t.Errorf("a member that joins after the moves has %d keys, want %d", got, keys)
	}
}

func TestAMemberWithoutADatabaseStartsFromItsLog(t *testing.T) {
	t.Parallel()
	m := cluster(t, etcdtest.NewCA(t), "m1")[0]
	putKeys(t, m)
	m.stopNow()
	remove(t, filepath.Join(m.c.DataDir, "member/snap/db"))
	if got := countKeys(t, start(t, m.c).waitReady()); got != keys {
		t.Errorf("it has %d keys, want %d", got, keys)
	}
}
