// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/wal"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
)

// beginning is how a member without data starts, in the words of etcd's
// configuration: initial-cluster, its token and its state. A member with data
// needs none of them.
type beginning struct {
	cluster string
	token   string
	state   etcd.ClusterState
}

// begin forms a cluster or joins one.
func (r runner) begin(ctx context.Context) (beginning, error) {
	initial, err := r.c.Initial()
	if err != nil {
		return beginning{}, err
	}
	if initial.State == etcd.New && !hadData(r.c.DataDir) {
		views, _ := r.views(initial) // members that do not answer have no part in this decision
		if !led(views) {
			return beginning{initialCluster(initial.Cluster), initial.Token, etcd.New}, nil
		}
	}
	if len(initial.Cluster) == 1 {
		return beginning{}, fmt.Errorf("%s is empty, and there is no other member to join: restore a backup "+
			"(initialState: %s would start a cluster without any objects)", r.c.DataDir, etcd.New)
	}
	return r.join(ctx)
}

// changeTimeout bounds one change of the members. Raft drops a change that is
// proposed while another one is pending, and etcd then answers only when the client's
// context ends (etcdserver/server.go, configure).
const changeTimeout = 5 * time.Second

// joinInterval is between two attempts to join.
const joinInterval = 500 * time.Millisecond

// join takes one step after the other until this member can start. Each step reads
// the members again, so that join continues where an earlier attempt ended. It waits
// for a quorum of the other members, and for members that join before this one.
func (r runner) join(ctx context.Context) (beginning, error) {
	for {
		start, err := r.joinStep(ctx)
		if err == nil && start.state != "" {
			return start, nil
		}
		if err == nil {
			continue
		}
		r.progress.Status(fmt.Sprintf("joins the cluster: %v", err))
		if err := pause(ctx, joinInterval); err != nil {
			return beginning{}, err
		}
	}
}

// joinStep takes one step. It returns a beginning when this member can start. It reads
// the initial cluster again, which may have changed since the last attempt.
func (r runner) joinStep(ctx context.Context) (beginning, error) {
	initial, err := r.c.Initial()
	if err != nil {
		return beginning{}, err
	}
	views, silent := r.views(initial)
	if cluster := r.forming(views); cluster != "" {
		return beginning{cluster, initial.Token, etcd.New}, nil
	}
	s, err := r.voters(ctx, views, silent)
	if err != nil {
		return beginning{}, err
	}
	defer s.Close()
	members, err := survey(ctx, s)
	if err != nil {
		return beginning{}, err
	}
	step, err := membership.Next(members, r.wanted(members, initial))
	if err != nil {
		return beginning{}, err
	}
	r.progress.Status(fmt.Sprintf("joins the cluster: %s", step))
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	switch step.Kind {
	case membership.Start:
		return beginning{cluster: r.clusterOf(members), token: initial.Token, state: etcd.Existing}, nil
	case membership.Add:
		_, err = s.MemberAddAsLearner(ctx, r.c.AdvertisePeerURLs)
	case membership.Remove:
		err = removeMember(ctx, s, step.Member)
	case membership.Promote:
		if _, err = s.MemberPromote(ctx, parseID(step.Member.ID)); errors.Is(err, rpctypes.ErrMemberNotLearner) {
			err = nil
		}
	default:
		return beginning{}, fmt.Errorf("another host answers as member %s: a host has a name and an address of its own", r.c.Name)
	}
	if err != nil {
		return beginning{}, fmt.Errorf("%s: %w", step, err)
	}
	r.reached("after " + string(step.Kind))
	return beginning{}, nil
}

// wanted are the hosts as far as this one may judge: all members stay, but for
// its own former self, and for learners that neither answer nor are expected.
func (r runner) wanted(members []etcd.Member, initial etcd.Initial) []membership.Host {
	hosts := []membership.Host{{Name: r.c.Name, PeerURL: r.c.AdvertisePeerURLs[0], Empty: true}}
	for _, m := range members {
		expected := slices.ContainsFunc(initial.Cluster, func(p etcd.Peer) bool { return p.Name == m.Name || slices.Contains(m.PeerURLs, p.URL) })
		if r.isSelf(m) || m.Learner && !m.Healthy && !expected {
			continue
		}
		hosts = append(hosts, membership.Host{Name: m.Name, PeerURL: m.PeerURLs[0]})
	}
	return hosts
}

// clusterOf gives the members to etcd, which wants exactly those that there are,
// and compares their addresses only (membership.ValidateClusterAndAssignIDs).
// Names are for this member alone, and two old entries may share one.
func (r runner) clusterOf(members []etcd.Member) string {
	var parts []string
	for _, m := range members {
		name := m.ID
		if slices.Contains(m.PeerURLs, r.c.AdvertisePeerURLs[0]) {
			name = r.c.Name
		}
		for _, url := range m.PeerURLs {
			parts = append(parts, name+"="+url)
		}
	}
	return strings.Join(parts, ",")
}

// mend makes room for new data, if the other members can give them: they need a
// quorum without this one.
func (r runner) mend(ctx context.Context, found damage) error {
	r.progress.Status(fmt.Sprintf("mends its data: %v", found))
	if err := r.expendable(ctx); err != nil {
		return fmt.Errorf("data of etcd member %s are damaged, and stay as they are, because the other members cannot replace them: "+
			"start those first, or restore a backup: %w; the damage: %w", r.c.Name, err, found)
	}
	_, err := setAside(r.c.DataDir, "damaged")
	r.reached("after setting aside")
	return err
}

// expendable reports why the cluster needs the data of this member; nil if it does
// not.
func (r runner) expendable(ctx context.Context) error {
	initial, err := r.c.Initial()
	if err != nil {
		return err
	}
	s, err := r.others(ctx, initial)
	if err != nil {
		return err
	}
	defer s.Close()
	members, err := survey(ctx, s)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(members, r.isSelf)
	if at < 0 {
		return nil // it was removed
	}
	members[at].Healthy = false // it may still run, and is to stop
	return membership.Removal(members, members[at])
}

// isSelf reports whether the cluster's member is this one, or was it once.
func (r runner) isSelf(m etcd.Member) bool {
	return m.Name == r.c.Name || slices.Contains(m.PeerURLs, r.c.AdvertisePeerURLs[0])
}

// Rejoin lets a member that was removed from its cluster join it again: it renames
// the member's data, and the member joins without data at its next start. It does
// nothing for a member without data, or one that is still in the cluster. It returns
// the changes that it has made.
func Rejoin(ctx context.Context, c etcd.Config) ([]string, error) {
	if !wal.Exist(datadir.ToWALDir(c.DataDir)) {
		return nil, nil
	}
	log, err := readLog(c.DataDir)
	if err != nil {
		return nil, err
	}
	initial, err := c.Initial()
	if err != nil || len(initial.Cluster) == 1 { // no other member could have removed it
		return nil, err
	}
	r := newRunner(c, nil)
	s, err := r.others(ctx, initial)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	// The answer of one member is enough: without this member there may be no quorum.
	answer, err := listMembers(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("ask for the members of the cluster: %w", err)
	}
	if answer.Header.ClusterId != uint64(log.cluster) {
		return nil, fmt.Errorf("%s has data of cluster %s, but the other members are in cluster %s: if the data are not needed, move them to another directory",
			c.DataDir, log.cluster, hex(answer.Header.ClusterId))
	}
	for _, m := range answer.Members {
		if m.ID == uint64(log.member) {
			return nil, removeFile(removedMark(c.DataDir))
		}
	}
	to, err := setAside(c.DataDir, "removed")
	if err != nil {
		return nil, err
	}
	return []string{fmt.Sprintf("the cluster had removed member %s: its data are in %s", log.member, to)}, nil
}

// removeFile deletes a file that need not exist.
func removeFile(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// pause waits; the error is the context's.
func pause(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
