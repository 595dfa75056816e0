// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
)

// A database is defragmented if that frees at least this much: the thresholds of
// OpenShift's operator for etcd (pkg/operator/defragcontroller).
const (
	minDefragBytes   = 100 << 20
	minDefragPercent = 45
)

func worthDefragmenting(m etcd.Member) bool {
	free := m.DBSize - m.DBSizeInUse
	return free >= minDefragBytes && free*100 >= m.DBSize*minDefragPercent
}

// Defragment returns the free space of the members' databases to the file system:
// one member at a time, because a member does not answer meanwhile, and the leader
// last. It skips members that would free little space unless all is set. The error
// is a membership.Refusal if a member is not healthy. It returns the changes that it
// has made. If a database is nearly full, it compacts the history before, and disarms the alarms after.
func Defragment(ctx context.Context, c etcd.Config, all bool) ([]string, error) {
	s, err := reach(ctx, c)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	members, err := survey(ctx, s)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(members, func(a, b etcd.Member) int {
		if a.Leader == b.Leader {
			return 0
		} else if a.Leader {
			return 1
		}
		return -1
	})
	var done []string
	full := slices.ContainsFunc(members, lacksSpace)
	if full {
		if err := compact(ctx, s); err != nil {
			return nil, err
		}
		done = append(done, "compacted the history")
	}
	for _, m := range members {
		if !all && !full && !worthDefragmenting(m) {
			continue
		}
		if err := healthy(ctx, s); err != nil {
			return done, fmt.Errorf("defragment member %s: %w", m.Label(), err)
		}
		began := time.Now()
		if _, err := s.Defragment(ctx, m.ClientURLs[0]); err != nil {
			return done, fmt.Errorf("defragment member %s: %w", m.Label(), err)
		}
		done = append(done, fmt.Sprintf("defragmented member %s in %s", m.Label(), time.Since(began).Round(time.Millisecond)))
	}
	if full {
		return done, disarm(ctx, s)
	}
	return done, nil
}

func healthy(ctx context.Context, s *session) error {
	members, err := survey(ctx, s)
	if err != nil {
		return err
	}
	for _, m := range members {
		if !m.Healthy {
			return membership.Refusal(fmt.Sprintf("member %s %s: repair it first, because a member does not answer while it is defragmented", m.Label(), m.Problem))
		}
	}
	return nil
}

// alarmsOf returns the alarms about the member that has answered. Its status has those of all members as text
// (Status in etcdserver/api/v3rpc/maintenance.go), and unlike AlarmList it needs no quorum.
func alarmsOf(status *clientv3.StatusResponse) []string {
	var alarms []string
	for _, text := range status.Errors {
		var id uint64
		var alarm string
		if _, err := fmt.Sscanf(strings.TrimSpace(text), "memberID:%d alarm:%s", &id, &alarm); err == nil && id == status.Header.MemberId {
			alarms = append(alarms, alarm)
		}
	}
	return alarms
}

func lacksSpace(m etcd.Member) bool { return m.NearlyFull() || slices.Contains(m.Alarms, etcd.NoSpace) }

// compact deletes all former revisions. API servers cannot while etcd is full: they begin with a write.
func compact(ctx context.Context, s *session) error {
	now, err := s.Get(ctx, "health")
	if err == nil {
		_, err = s.Compact(ctx, now.Header.Revision, clientv3.WithCompactPhysical())
	}
	if err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
		return fmt.Errorf("compact the history: %w", err)
	}
	return nil
}

// disarm ends the alarms about space, unless a database is still nearly full.
func disarm(ctx context.Context, s *session) error {
	members, err := survey(ctx, s)
	if err != nil {
		return err
	}
	for _, m := range members {
		if m.NearlyFull() {
			return fmt.Errorf("member %s still %s: delete objects and run the command again, or raise `etcd.quota` in the inventory and run `muster apply`", m.Label(), m.Warning())
		}
		if _, err := s.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: parseID(m.ID), Alarm: pb.AlarmType_NOSPACE}); err != nil {
			return fmt.Errorf("disarm the alarm of member %s: %w", m.Label(), err)
		}
	}
	return nil
}

// disarmOwn ends this member's alarm about space if it has room again, as after a start with a larger quota.
func (r runner) disarmOwn(ctx context.Context, s *etcdserver.EtcdServer) {
	own := func(a *pb.AlarmMember) bool {
		return a.MemberID == uint64(s.MemberID()) && a.Alarm == pb.AlarmType_NOSPACE
	}
	if !slices.ContainsFunc(s.Alarms(), own) || (etcd.Member{DBSize: s.Backend().Size(), DBQuota: r.c.QuotaBytes}).NearlyFull() {
		return
	}
	if _, err := s.Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: uint64(s.MemberID()), Alarm: pb.AlarmType_NOSPACE}); err != nil {
		r.progress.Status(fmt.Sprintf("has room again, and cannot disarm its alarm yet: %v", err))
	}
}
