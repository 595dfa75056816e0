// SPDX-License-Identifier: Apache-2.0

// Package member runs one etcd member inside this process, and checks and changes
// running ones. The server is etcd's own, without modifications.
package member

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/pkg/v3/featuregate"
	"go.etcd.io/etcd/server/v3/embed"
	"google.golang.org/grpc"

	"github.com/muster-project/muster/internal/daemon/etcd"
)

// ErrStopped means that the member ended by itself: it was removed from its
// cluster, or could not continue.
var ErrStopped = errors.New("the member stopped by itself, which happens when it was removed from its cluster; " +
	"`muster-etcd rejoin` lets it join again")

// Progress receives a member's progress, from several goroutines.
type Progress interface {
	// Ready is called when the member has a vote and a leader, and answers clients,
	// and again after the member has replaced its data.
	Ready()
	Status(text string)
}

// Serve runs the member until the context ends, then stops it in good order: a
// leader hands over first. A data directory with a member in it goes on with what
// it knows. One without forms a cluster or joins one, see etcd.Initial; one that is
// damaged is renamed, and the member joins again, if the others can do without it.
func Serve(ctx context.Context, c etcd.Config, p Progress) error {
	return newRunner(c, p).serve(ctx)
}

type runner struct {
	c        etcd.Config
	progress Progress
	reached  func(point string) // tests end the process there
}

func newRunner(c etcd.Config, p Progress) runner {
	return runner{c: c, progress: p, reached: func(string) {}}
}

func (r runner) serve(ctx context.Context) error {
	for {
		err := r.once(ctx)
		var found damage
		if errors.As(err, &found) {
			err = r.mend(ctx, found)
			if err == nil {
				continue
			}
		}
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, ErrStopped) {
			err = errors.Join(err, os.WriteFile(removedMark(r.c.DataDir), nil, 0o600))
		}
		return err
	}
}

// once runs the member until it ends. The error is a damage if the member's data have
// to be replaced.
func (r runner) once(ctx context.Context) error {
	// The mark counts once: if the others lack a quorum now, a new leader can still repair the log.
	if os.Remove(rewoundMark(r.c.DataDir)) == nil {
		return damaged("its log lacks entries that it has confirmed, as in an older copy of its disk")
	}
	_, err := os.Stat(startMark(r.c.DataDir))
	data, err := inspect(r.c.DataDir, err == nil)
	if err != nil {
		return fmt.Errorf("start etcd member %s: %w", r.c.Name, err)
	}
	if _, err := os.Stat(removedMark(r.c.DataDir)); err == nil && data != (identity{}) {
		return fmt.Errorf("start etcd member %s: %w", r.c.Name, ErrStopped)
	}
	var begin beginning
	var moved bool
	if data == (identity{}) {
		begin, err = r.begin(ctx)
	} else {
		// Without the mark, only the next start knows less.
		_ = os.WriteFile(startMark(r.c.DataDir), nil, 0o600)
		moved, err = r.locatePeers(data.member)
	}
	if err != nil {
		return fmt.Errorf("start etcd member %s: %w", r.c.Name, err)
	}
	e, err := r.start(begin)
	if err != nil {
		err = fmt.Errorf("start etcd member %s in %s: %w", r.c.Name, r.c.DataDir, err)
		if data != (identity{}) && r.blamed(ctx, data) {
			return damage{err}
		}
		return err
	}
	r.reached("started")
	return r.run(ctx, e, moved)
}

func (r runner) start(begin beginning) (*embed.Etcd, error) {
	cfg, err := embedded(r.c, begin)
	if err == nil {
		err = markRewound(cfg)
	}
	if err != nil {
		return nil, err
	}
	writes := &lostWrites{settle: r.c.Heartbeat, election: r.c.Election}
	cfg.GRPCAdditionalServerOptions = append(cfg.GRPCAdditionalServerOptions, grpc.ChainUnaryInterceptor(writes.intercept))
	e, err := embed.StartEtcd(cfg)
	if err == nil {
		writes.server.Store(e.Server)
	}
	return e, err
}

// run waits until the member can serve and has its vote, and then for its end.
func (r runner) run(ctx context.Context, e *embed.Etcd, moved bool) error {
	select {
	case <-e.Server.ReadyNotify():
	case err := <-e.Err():
		return stopEarly(e, r.ended(e, err))
	case <-e.Server.StopNotify():
		return stopEarly(e, fmt.Errorf("etcd member %s: %w", r.c.Name, ErrStopped))
	case <-ctx.Done():
		return stopEarly(e, nil)
	}
	var watchers sync.WaitGroup
	defer watchers.Wait()
	defer e.Close()
	_ = os.Remove(startMark(r.c.DataDir))
	r.reached("ready to learn")
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	voter, corrupt := make(chan struct{}), make(chan error, 1)
	watchers.Go(func() {
		if moved && r.announce(ctx, e.Server) != nil {
			return
		}
		if r.promote(ctx, e.Server) == nil {
			close(voter)
		}
	})
	watchers.Go(func() { corrupt <- r.watchAlarms(ctx, e.Server) })
	for {
		select {
		case <-voter:
			r.reached("promoted")
			r.progress.Ready()
			voter = nil
		case err := <-corrupt:
			return err
		case err := <-e.Err():
			return r.ended(e, err)
		case <-e.Server.StopNotify():
			return fmt.Errorf("etcd member %s: %w", r.c.Name, ErrStopped)
		case <-ctx.Done():
			return nil
		}
	}
}

// ended returns the reason for an error of a listener: it also has one when the
// member stops.
func (r runner) ended(e *embed.Etcd, err error) error {
	select {
	case <-e.Server.StoppingNotify():
		err = ErrStopped
	default:
	}
	return fmt.Errorf("etcd member %s: serve: %w", r.c.Name, err)
}

// stopEarly ends a member that never had a leader. embed's Close waits for
// client servers that only start, or give up, once the server is ready or
// stopping (embed/serve.go, serveCtx.serve): without HardStop it waits for ever.
func stopEarly(e *embed.Etcd, err error) error {
	e.Server.HardStop()
	e.Close()
	return err
}

func embedded(c etcd.Config, begin beginning) (*embed.Config, error) {
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir = c.Name, c.DataDir
	var errs []error
	parse := func(list []string) []url.URL {
		out, err := parseURLs(list)
		errs = append(errs, err)
		return out
	}
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = parse(c.ListenPeerURLs), parse(c.AdvertisePeerURLs)
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = parse(c.ListenClientURLs), parse(c.AdvertiseClientURLs)
	cfg.ListenMetricsUrls = parse(c.MetricsURLs)

	if begin.state != "" {
		cfg.InitialCluster, cfg.InitialClusterToken = begin.cluster, begin.token
		cfg.ClusterState = string(begin.state)
	}

	cfg.PeerTLSInfo, cfg.ClientTLSInfo = mutual(c.Peer), mutual(c.Client)
	cfg.TlsMinVersion = "TLS1.3"
	// JSON over HTTP, for clients that cannot speak gRPC; there are none.
	cfg.EnableGRPCGateway = false

	cfg.WatchProgressNotifyInterval = 5 * time.Second // as with kubeadm: it keeps the API server's caches of quiet resources current
	cfg.TickMs, cfg.ElectionMs = uint(c.Heartbeat.Milliseconds()), uint(c.Election.Milliseconds())
	cfg.QuotaBackendBytes = c.QuotaBytes
	cfg.SnapshotCount = c.SnapshotCount
	// No auto-compaction: kube-apiserver compacts every five minutes itself,
	// and keeps the revisions that its watches need.

	cfg.LogOutputs = []string{embed.StdErrLogOutput}
	// The default is set by etcd's own flags, not by embed.NewConfig: at 0 every
	// request is logged with its text (etcdmain/config.go, 3.6).
	cfg.WarningUnaryRequestDuration = embed.DefaultWarningUnaryRequestDuration
	errs = append(errs, checkCorruption(cfg))
	return cfg, errors.Join(errs...)
}

// checkCorruption turns on the comparisons between members that etcd has had
// since the data inconsistency of 3.5 and still keeps off by default
// (https://etcd.io/docs/v3.6/op-guide/data_corruption/).
func checkCorruption(cfg *embed.Config) error {
	gate, ok := cfg.ServerFeatureGate.(featuregate.MutableFeatureGate)
	if !ok {
		return fmt.Errorf("feature gates of etcd are a %T, which cannot be set", cfg.ServerFeatureGate)
	}
	return gate.Set("InitialCorruptCheck=true,CompactHashCheck=true")
}

func initialCluster(peers []etcd.Peer) string {
	parts := make([]string, len(peers))
	for i, p := range peers {
		parts[i] = p.Name + "=" + p.URL
	}
	return strings.Join(parts, ",")
}

func mutual(t etcd.TLS) transport.TLSInfo {
	return transport.TLSInfo{CertFile: t.Cert, KeyFile: t.Key, TrustedCAFile: t.CA, ClientCertAuth: true}
}

func parseURLs(list []string) ([]url.URL, error) {
	out := make([]url.URL, 0, len(list))
	for _, s := range list {
		u, err := url.Parse(s)
		if err != nil {
			return nil, err
		}
		out = append(out, *u)
	}
	return out, nil
}
