// SPDX-License-Identifier: Apache-2.0

package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
)

// askTimeout bounds a question that needs a quorum: etcd gives up on one itself
// after five seconds and two elections (config.ReqTimeout).
const askTimeout = 10 * time.Second

// Members asks who is in the cluster, and each member how it is. It asks the local
// member, and another one if that does not answer or has no vote.
func Members(ctx context.Context, c etcd.Config) (etcd.MemberList, error) {
	s, err := reach(ctx, c)
	if err != nil {
		return etcd.MemberList{}, err
	}
	defer s.Close()
	members, err := survey(ctx, s)
	if err != nil {
		return etcd.MemberList{}, err
	}
	return etcd.MemberList{APIVersion: etcd.ReportVersion, Members: members, Tolerates: membership.Tolerates(members)}, nil
}

// reach connects to the local member, or to the others if it cannot answer for
// the cluster.
func reach(ctx context.Context, c etcd.Config) (*session, error) {
	s, err := dial(ctx, c)
	if err != nil {
		return nil, err
	}
	status, err := s.status(ctx)
	if err == nil && !status.IsLearner {
		return s, nil
	}
	if err == nil {
		err = errors.New("it is a learner, and has no vote yet")
	}
	err = fmt.Errorf("ask member %s at %s: %w", c.Name, s.endpoint, errors.Join(err, s.Close()))
	initial, fault := c.Initial()
	if fault != nil {
		return nil, errors.Join(err, fault)
	}
	others, fault := newRunner(c, nil).others(ctx, initial)
	if fault != nil {
		return nil, errors.Join(err, fault)
	}
	return others, nil
}

// survey asks for the members of the cluster, sorted by name, and each of them how
// it is. Without a quorum it gives what the member knows that was asked.
func survey(ctx context.Context, s *session) ([]etcd.Member, error) {
	answer, err := listMembers(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("ask %s for the members of the cluster: %w", s.endpoint, err)
	}
	members := make([]etcd.Member, len(answer.Members))
	var all sync.WaitGroup
	for i, m := range answer.Members {
		members[i] = etcd.Member{ID: hex(m.ID), Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.IsLearner}
		all.Go(func() { s.describe(ctx, &members[i]) })
	}
	all.Wait()
	slices.SortFunc(members, func(a, b etcd.Member) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return members, nil
}

func listMembers(ctx context.Context, s *session) (*clientv3.MemberListResponse, error) {
	quorum, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answer, err := s.MemberList(quorum)
	if err == nil || ctx.Err() != nil {
		return answer, err
	}
	local, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return s.MemberList(local, clientv3.WithSerializable())
}

func (s *session) describe(ctx context.Context, m *etcd.Member) {
	if !m.Started() {
		m.Problem = "has not started yet"
		return
	}
	status, err := s.statusOf(ctx, m.ClientURLs[0])
	if err != nil {
		m.Problem = fmt.Sprintf("does not answer at %s: %v", m.ClientURLs[0], err)
		return
	}
	m.Version, m.DBSize, m.DBSizeInUse = status.Version, status.DbSize, status.DbSizeInUse
	m.DBQuota, m.Alarms = status.DbSizeQuota, alarmsOf(status)
	m.StorageVersion, m.Downgrading = status.StorageVersion, status.DowngradeInfo.GetEnabled()
	switch {
	case hex(status.Header.MemberId) != m.ID:
		m.Problem = fmt.Sprintf("another member, %s, answers at %s", hex(status.Header.MemberId), m.ClientURLs[0])
	case status.Leader == 0:
		m.Problem = "has no leader"
	default:
		m.Healthy, m.Leader = true, status.Leader == status.Header.MemberId
	}
}
