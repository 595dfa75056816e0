// SPDX-License-Identifier: Apache-2.0

package member_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
)

// plane is a control plane with an etcd for Events. Its client is that of an API server.
type plane struct {
	member.Events
	t   *testing.T
	api *clientv3.Client
}

func planes(t *testing.T, names ...string) []*plane {
	t.Parallel()
	var all []*plane
	var servers []string
	for _, c := range etcdtest.Configs(t, etcdtest.NewCA(t), names...) {
		listen, relay := strings.TrimPrefix(c.ListenPeerURLs[0], "https://"), strings.TrimPrefix(c.ListenClientURLs[0], "https://")
		servers = append(servers, listen)
		all = append(all, &plane{t: t, api: (&running{t: t, c: c}).client(), Events: member.Events{
			DataDir: c.DataDir, Listen: listen, Relay: relay, TLS: c.Client, Interval: 50 * time.Millisecond, QuotaBytes: 64 << 20,
		}})
	}
	for _, p := range all {
		p.Servers = servers
	}
	return all
}

func (p *plane) start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	progress, ended := &running{t: p.t, c: etcd.Config{Name: p.Listen}, ready: make(chan struct{})}, make(chan error, 1)
	go func() { ended <- p.Serve(ctx, progress) }()
	select {
	case <-progress.ready:
	case err := <-ended:
		p.t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			p.t.Error(err)
		}
	})
	p.t.Cleanup(stop)
	return stop
}

// eventually repeats a request until it reports true.
func (p *plane) eventually(what string, try func(context.Context) bool) {
	p.t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(p.t.Context(), 5*time.Second)
		done := try(ctx)
		cancel()
		if done {
			return
		}
		if time.Now().After(end) {
			p.t.Fatalf("%s: %s: not within a minute", p.Listen, what)
		}
	}
}

func (p *plane) put(key string) {
	p.t.Helper()
	p.eventually("write "+key, func(ctx context.Context) bool { _, err := p.api.Put(ctx, key, "x"); return err == nil })
}

func (p *plane) has(key string, count int64) {
	p.t.Helper()
	p.eventually("read "+key, func(ctx context.Context) bool { r, err := p.api.Get(ctx, key); return err == nil && r.Count == count })
}

func TestEventsMoveToTheNextServerAndBack(t *testing.T) {
	all := planes(t, "cp-1", "cp-2", "cp-3")
	stop := all[0].start()
	all[1].start()
	all[2].start()
	watch := all[2].api.Watch(t.Context(), "first", clientv3.WithRev(1))
	for range 5 {
		all[1].put("first")
		<-watch
	}
	all[2].has("first", 1)

	stop()
	all[1].has("first", 0)
	for answer := range watch {
		if err := answer.Err(); err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
			t.Errorf("a watch of the previous server ends with %v, after which clients do not list again", err)
		}
	}
	all[1].has("compact_rev_key", 1) // without which API servers panic
	all[1].put("second")
	all[2].has("second", 1)

	all[0].start()
	all[2].has("first", 1)
}

func TestEventsStayWithAServerThatRestarts(t *testing.T) {
	all := planes(t, "cp-1", "cp-2")
	all[1].Timeout = time.Hour
	stop := all[0].start()
	all[1].start()
	all[1].put("kept")
	stop()
	ctx, cancel := context.WithTimeout(t.Context(), 30*all[1].Interval)
	defer cancel()
	if _, err := all[1].api.Get(ctx, "kept"); err == nil {
		t.Error("another server has answered")
	}
	all[0].start()
	all[1].has("kept", 1)
}

func TestEventsAreDeletedUnlessComplete(t *testing.T) {
	p := planes(t, "cp-1")[0]
	stop := p.start()
	p.put("lost")
	if _, err := os.Stat(filepath.Join(p.DataDir, "complete")); err == nil {
		t.Error("data count as complete while they are written")
	}
	stop()
	if err := errors.Join(os.Remove(filepath.Join(p.DataDir, "complete")), os.WriteFile(filepath.Join(p.DataDir, "member/snap/db"), []byte("power cut"), 0o600)); err != nil {
		t.Fatal(err)
	}
	p.start()
	p.has("lost", 0)
}

func TestEventsStartAgainWhenFull(t *testing.T) {
	p := planes(t, "cp-1")[0]
	p.QuotaBytes = 1 << 20
	p.start()
	p.put("old")
	p.eventually("fill", func(ctx context.Context) bool {
		_, err := p.api.Put(ctx, "large", strings.Repeat("x", 1<<20))
		return errors.Is(err, rpctypes.ErrNoSpace)
	})
	p.has("old", 0)
	p.put("new")
}

func TestEventsAreRelayedWithoutAnOwnServer(t *testing.T) {
	all := planes(t, "cp-1", "cp-2")
	all[0].DataDir = filepath.Join(all[0].TLS.CA, "no directory")
	all[1].start()
	all[0].start()
	all[0].put("event")
	all[1].has("event", 1)
}
