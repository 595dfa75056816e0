// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver"
	etcdmembers "go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.uber.org/zap"

	"github.com/muster-project/muster/internal/daemon/etcd"
)

// peerTimeout is for a connection to another host.
const peerTimeout = 2 * time.Second

// views asks each other initial member, at its peer address, who is in its
// cluster. Members answer that without a quorum, and learners too. Those that do
// not answer are named in the error.
func (r runner) views(initial etcd.Initial) ([]*etcdmembers.RaftCluster, error) {
	transport, err := rafthttp.NewRoundTripper(mutual(r.c.Peer), peerTimeout)
	if err != nil {
		return nil, fmt.Errorf("load %s and %s: %w", r.c.Peer.Cert, r.c.Peer.CA, err)
	}
	var views []*etcdmembers.RaftCluster
	var silent []string
	for _, p := range initial.Cluster {
		if p.Name == r.c.Name {
			continue
		}
		view, err := etcdserver.GetClusterFromRemotePeers(zap.NewNop(), []string{p.URL}, transport)
		if err != nil {
			silent = append(silent, fmt.Sprintf("%s (%s)", p.Name, p.URL))
			continue
		}
		views = append(views, view)
	}
	if len(silent) > 0 {
		return views, fmt.Errorf("no answer from %s", strings.Join(silent, ", "))
	}
	return views, nil
}

// led reports whether a cluster has ever had a leader: before that, no member can
// publish where clients reach it.
func led(views []*etcdmembers.RaftCluster) bool {
	for _, view := range views {
		for _, m := range view.Members() {
			if len(m.ClientURLs) > 0 {
				return true
			}
		}
	}
	return false
}

// forming gives the members of a cluster that waits for this one to get its first
// leader; "" if there is none. It has no data yet that could be lost.
func (r runner) forming(views []*etcdmembers.RaftCluster) string {
	if len(views) == 0 || led(views) {
		return ""
	}
	var peers []etcd.Peer
	awaited := false
	for _, m := range views[0].VotingMembers() {
		peers = append(peers, etcd.Peer{Name: m.Name, URL: m.PeerURLs[0]})
		awaited = awaited || m.Name == r.c.Name && m.PeerURLs[0] == r.c.AdvertisePeerURLs[0]
	}
	if !awaited {
		return ""
	}
	return initialCluster(peers)
}

// others connects to the voting members of the cluster, without this one.
func (r runner) others(ctx context.Context, initial etcd.Initial) (*session, error) {
	views, silent := r.views(initial)
	return r.voters(ctx, views, silent)
}

func (r runner) voters(ctx context.Context, views []*etcdmembers.RaftCluster, silent error) (*session, error) {
	var endpoints []string
	for _, view := range views {
		if view.ID() != views[0].ID() {
			return nil, fmt.Errorf("the initial members are of different clusters, %s and %s: move the data of the wrong one away",
				views[0].ID(), view.ID())
		}
		for _, m := range view.VotingMembers() {
			if m.Name != r.c.Name {
				endpoints = append(endpoints, m.ClientURLs...)
			}
		}
	}
	if len(endpoints) == 0 {
		return nil, errors.Join(errors.New("no other member of the cluster to ask"), silent)
	}
	return connect(ctx, r.c, endpoints...)
}
