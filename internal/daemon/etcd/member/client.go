// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/muster-project/muster/internal/daemon/etcd"
)

// The member is on this host, and answers within these times if it answers at all.
const (
	dialTimeout   = 2 * time.Second
	statusTimeout = 3 * time.Second // its own state; no other member is asked
)

// Health asks the member of the configuration how it is. The error is for
// "could not ask because of this side"; a member that does not answer, or
// answers that it has no leader, is a Health that is not healthy.
func Health(ctx context.Context, c etcd.Config) (etcd.Health, error) {
	report := etcd.Health{APIVersion: etcd.ReportVersion, Member: c.Name, DBQuota: c.QuotaBytes}
	s, err := dial(ctx, c)
	if err != nil {
		return report, err
	}
	defer s.Close()
	status, err := s.status(ctx)
	if err != nil {
		report.Problem = fmt.Sprintf("member does not answer at %s: %v", s.endpoint, err)
		return report, nil
	}
	fill(&report, status)
	if status.Leader == 0 {
		report.Problem = "member has no leader: a majority of the members has to run and reach each other"
		return report, nil
	}
	if status.IsLearner { // which may answer neither of what follows
		report.Problem = "member is a learner: it has no vote until it is in sync"
		return report, nil
	}
	members, err := s.MemberList(ctx)
	if err != nil {
		report.Problem = fmt.Sprintf("member has a leader but no quorum answers: %v", err)
		return report, nil
	}
	report.Members = len(members.Members)
	for _, m := range members.Members {
		if m.IsLearner {
			report.Learners++
		}
	}
	// A linearizable read goes through the leader and a quorum; the key need
	// not exist.
	if _, err := s.Get(ctx, "health"); err != nil {
		report.Problem = fmt.Sprintf("a read through the quorum was not answered: %v", err)
		return report, nil
	}
	if len(report.Alarms) > 0 {
		report.Problem = fmt.Sprintf("alarms are raised: %q", report.Alarms)
		return report, nil
	}
	report.Healthy = true
	return report, nil
}

func fill(report *etcd.Health, s *clientv3.StatusResponse) {
	report.MemberID = hex(s.Header.MemberId)
	if s.Leader != 0 {
		report.LeaderID = hex(s.Leader)
	}
	report.Learner = s.IsLearner
	report.Version = s.Version
	report.DBSize, report.DBSizeInUse = s.DbSize, s.DbSizeInUse
	if s.DbSizeQuota != 0 {
		report.DBQuota = s.DbSizeQuota
	}
	// "no leader" is among the errors and has its own place.
	for _, e := range s.Errors {
		if s.Leader != 0 {
			report.Alarms = append(report.Alarms, e)
		}
	}
}

// session is a client of one or more members.
type session struct {
	*clientv3.Client
	endpoint string // the first of them
	tls      *tls.Config
}

// dial connects to the local member.
func dial(ctx context.Context, c etcd.Config) (*session, error) {
	endpoint, err := localEndpoint(c)
	if err != nil {
		return nil, fmt.Errorf("ask etcd member %s: %w", c.Name, err)
	}
	return connect(ctx, c, endpoint)
}

// connect connects to members with the credentials of c.
func connect(ctx context.Context, c etcd.Config, endpoints ...string) (*session, error) {
	config, err := transport.TLSInfo{CertFile: c.Health.Cert, KeyFile: c.Health.Key, TrustedCAFile: c.Health.CA}.ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("ask etcd: load %s and %s: %w", c.Health.Cert, c.Health.CA, err)
	}
	client, err := clientv3.New(clientv3.Config{
		Context: ctx, Endpoints: endpoints, TLS: config, DialTimeout: dialTimeout, Logger: zap.NewNop(),
	})
	if err != nil {
		return nil, fmt.Errorf("ask etcd at %s: %w", strings.Join(endpoints, ", "), err)
	}
	return &session{client, endpoints[0], config}, nil
}

// status requests the first member's own state. It opens a TLS connection first,
// because etcd's client retries until its context ends, and then returns only the
// context's error: a port without a listener, or a server of another authority,
// should be reported at once and with its cause.
func (s *session) status(ctx context.Context) (*clientv3.StatusResponse, error) {
	return s.statusOf(ctx, s.endpoint)
}

func (s *session) statusOf(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	u, err := url.Parse(endpoint)
	if err != nil {
		return nil, err
	}
	dialer := tls.Dialer{Config: s.tls}
	conn, err := dialer.DialContext(ctx, "tcp", u.Host)
	if err != nil {
		return nil, err
	}
	if err := conn.Close(); err != nil {
		return nil, err
	}
	return s.Status(ctx, endpoint)
}

// localEndpoint is where this host reaches the member: its first listener,
// with "any address" read as loopback.
func localEndpoint(c etcd.Config) (string, error) {
	u, err := url.Parse(c.ListenClientURLs[0])
	if err != nil {
		return "", err
	}
	if ip := net.ParseIP(u.Hostname()); ip != nil && ip.IsUnspecified() {
		u.Host = net.JoinHostPort("127.0.0.1", u.Port())
	}
	return u.String(), nil
}

func hex(id uint64) string { return strconv.FormatUint(id, 16) }

// parseID is the inverse of hex.
func parseID(id string) uint64 {
	n, _ := strconv.ParseUint(id, 16, 64) // 0 is no member's ID: etcd returns an error for it
	return n
}
