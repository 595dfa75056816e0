// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
)

// Remove takes a member out of the cluster, given by its name, ID or peer URL. It
// moves leadership away from it first, and does nothing if there is no such member.
// The error is a membership.Refusal if the cluster needs the member. It returns the
// changes that it has made.
func Remove(ctx context.Context, c etcd.Config, name string) ([]string, error) {
	s, err := reach(ctx, c)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	var done []string
	for {
		members, err := survey(ctx, s)
		if err != nil {
			return done, err
		}
		gone, found, err := find(members, name)
		if err != nil || !found {
			return done, err
		}
		if err := membership.Removal(members, gone); err != nil {
			return done, err
		}
		if gone.Leader {
			to, err := handOver(ctx, c, members, gone, "")
			if err != nil {
				return done, err
			}
			done = append(done, fmt.Sprintf("moved leadership from %s to %s", gone.Label(), to))
		}
		err = removeMember(ctx, s, gone)
		if err == nil {
			return append(done, "removed member "+gone.Label()), nil
		}
		// etcd refuses while members have known each other for less than five
		// seconds (etcdserver.HealthInterval), as after a restart.
		again := errors.Is(err, rpctypes.ErrUnhealthy) || errors.Is(err, context.DeadlineExceeded)
		if !again || pause(ctx, joinInterval) != nil {
			return done, fmt.Errorf("remove member %s: %w", gone.Label(), err)
		}
	}
}

// removeMember removes the member and its alarms, which would otherwise outlive it
// and stop all writes.
func removeMember(ctx context.Context, s *session, m etcd.Member) error {
	id := parseID(m.ID)
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	answer, err := s.AlarmList(ctx)
	if err != nil {
		return err
	}
	for _, a := range answer.Alarms {
		if a.MemberID != id {
			continue
		}
		if _, err := s.AlarmDisarm(ctx, (*clientv3.AlarmMember)(a)); err != nil {
			return err
		}
	}
	if _, err := s.MemberRemove(ctx, id); !errors.Is(err, rpctypes.ErrMemberNotFound) {
		return err
	}
	return nil
}

// WhatIfRemoved reports whether a member can be removed, and how many failures the
// cluster tolerates with and without it. A member that does not exist is an error.
func WhatIfRemoved(ctx context.Context, c etcd.Config, name string) (etcd.WhatIf, error) {
	list, err := Members(ctx, c)
	if err != nil {
		return etcd.WhatIf{}, err
	}
	gone, found, err := find(list.Members, name)
	if err == nil && !found {
		err = fmt.Errorf("%s is not a member of this cluster", name)
	}
	if err != nil {
		return etcd.WhatIf{}, err
	}
	report := etcd.WhatIf{
		APIVersion: etcd.ReportVersion, Member: gone.Label(), Allowed: true,
		Tolerates: list.Tolerates, ToleratesAfter: membership.ToleratesWithout(list.Members, gone),
	}
	if err := membership.Removal(list.Members, gone); err != nil {
		report.Allowed, report.Reason = false, err.Error()
	}
	return report, nil
}

// find returns the member with this name, ID or peer URL.
func find(members []etcd.Member, name string) (m etcd.Member, found bool, err error) {
	for _, one := range members {
		if one.Name != name && one.ID != name && !slices.Contains(one.PeerURLs, name) {
			continue
		}
		if found {
			return m, false, fmt.Errorf("members %s and %s are both called %s: give the ID", m.ID, one.ID, name)
		}
		m, found = one, true
	}
	return m, found, nil
}

// MoveLeader makes the named member the leader. Without a name it makes another
// member the leader if the local one is, and there is another. It returns the
// changes that it has made.
func MoveLeader(ctx context.Context, c etcd.Config, name string) ([]string, error) {
	list, err := Members(ctx, c)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(list.Members, func(m etcd.Member) bool { return m.Leader })
	if at < 0 {
		return nil, errors.New("move leadership: no member that answers is the leader; try again after the election")
	}
	leader := list.Members[at]
	voters := slices.DeleteFunc(slices.Clone(list.Members), func(m etcd.Member) bool { return m.Learner })
	if name == leader.Name || name == "" && (leader.Name != c.Name || len(voters) == 1) {
		return nil, nil
	}
	to, err := handOver(ctx, c, list.Members, leader, name)
	if err != nil {
		return nil, err
	}
	return []string{fmt.Sprintf("moved leadership from %s to %s", leader.Label(), to)}, nil
}

// handOver moves leadership to the named member, or to any if name is "". It returns
// the name of the new leader.
func handOver(ctx context.Context, c etcd.Config, members []etcd.Member, leader etcd.Member, name string) (string, error) {
	at := slices.IndexFunc(members, func(m etcd.Member) bool {
		return m.Healthy && !m.Learner && m.ID != leader.ID && (name == "" || m.Name == name)
	})
	if at < 0 {
		return "", fmt.Errorf("move leadership from %s: no such voting member that answers: %q", leader.Label(), name)
	}
	s, err := connect(ctx, c, leader.ClientURLs...) // only the leader can
	if err != nil {
		return "", err
	}
	defer s.Close()
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if _, err := s.MoveLeader(ctx, parseID(members[at].ID)); err != nil {
		return "", fmt.Errorf("move leadership from %s to %s: %w", leader.Label(), members[at].Label(), err)
	}
	return members[at].Label(), nil
}
