// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver"
)

const (
	promoteInterval = 200 * time.Millisecond
	alarmInterval   = 5 * time.Second
)

// promote asks for this member's vote until it has one. etcd refuses as long as
// the member is not in sync. The error is the context's.
func (r runner) promote(ctx context.Context, s *etcdserver.EtcdServer) error {
	for {
		m := s.Cluster().Member(s.MemberID())
		if m != nil && !m.IsLearner {
			return nil
		}
		if m != nil {
			if _, err := s.PromoteMember(ctx, uint64(m.ID)); err != nil {
				r.progress.Status(fmt.Sprintf("learns: %d of %d entries applied; no vote yet: %v", s.AppliedIndex(), s.CommittedIndex(), err))
			}
		}
		if err := pause(ctx, promoteInterval); err != nil {
			return err
		}
	}
}

// watchAlarms returns a damage when the other members found that the data of this
// one differ from theirs, and can do without it. Until it leaves, the cluster
// accepts no writes (etcdserver/apply/corrupt.go).
func (r runner) watchAlarms(ctx context.Context, s *etcdserver.EtcdServer) error {
	for {
		r.disarmOwn(ctx, s)
		if accused(s.Alarms(), uint64(s.MemberID())) {
			err := r.expendable(ctx)
			if err == nil {
				return damaged("the other members found that data differ from theirs")
			}
			r.progress.Status(fmt.Sprintf("data differ from those of the other members, and cannot be replaced now: %v", err))
		}
		if err := pause(ctx, alarmInterval); err != nil {
			return err
		}
	}
}

// blamed reports the same of a member that does not run. Its own check at the start
// only says that there is a difference, not whose fault it is
// (etcdserver/corrupt.go, InitialCheck).
func (r runner) blamed(ctx context.Context, data identity) bool {
	initial, err := r.c.Initial()
	if err != nil {
		return false
	}
	s, err := r.others(ctx, initial)
	if err != nil {
		return false
	}
	defer s.Close()
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answer, err := s.AlarmList(ctx)
	return err == nil && accused(answer.Alarms, uint64(data.member))
}

func accused(alarms []*pb.AlarmMember, id uint64) bool {
	for _, a := range alarms {
		if a.MemberID == id && a.Alarm == pb.AlarmType_CORRUPT {
			return true
		}
	}
	return false
}
