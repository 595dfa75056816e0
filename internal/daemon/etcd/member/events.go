// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"google.golang.org/grpc"

	"github.com/muster-project/muster/internal/daemon/etcd"
)

// Events is the etcd for the Events of Kubernetes on one control plane. Events expire after an hour and nothing depends
// on them, so they are not replicated: each control plane has a server that is a cluster of its own, and all API
// servers use the first one that answers, through a relay on their host. When that changes, the Events so far are
// missing (docs/development/decisions.md).
type Events struct {
	DataDir string
	// Listen is the address of this host's server, and Relay the one for its API server.
	Listen, Relay string
	// Servers are the addresses of all servers, in the same order on each host.
	Servers []string
	// TLS is presented to clients, and to the other servers.
	TLS etcd.TLS
	// Interval is the time between two checks of the servers, and Timeout how long the one in use may be silent.
	Interval, Timeout time.Duration
	QuotaBytes        int64
}

// Serve runs the server and the relay until the context ends. If the server fails, the relay continues with the
// others, and the server starts again without data. Progress is ready when the relay has made its first choice.
func (e Events) Serve(ctx context.Context, p Progress) error {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", e.Relay)
	if err != nil {
		return fmt.Errorf("listen for the API server: %w", err)
	}
	var work sync.WaitGroup
	defer work.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	tried := make(chan struct{})
	started := sync.OnceFunc(func() { close(tried) })
	work.Go(func() {
		for {
			if err := e.store(ctx, started); err != nil {
				p.Status(fmt.Sprintf("the server for Events on this host starts again, without data: %v", err))
			}
			started()
			if pause(ctx, e.Interval) != nil {
				return
			}
		}
	})
	<-tried
	r := &relay{events: e, progress: p}
	r.choose(ctx)
	p.Ready()
	work.Go(func() {
		for pause(ctx, e.Interval) == nil {
			r.choose(ctx)
		}
	})
	return r.serve(ctx, listener)
}

// store runs this host's server until the context ends, or until it fails.
func (e Events) store(ctx context.Context, started func()) error {
	if err := e.prepare(); err != nil {
		return err
	}
	var running atomic.Pointer[etcdserver.EtcdServer]
	cfg, err := e.embedded(&running)
	if err != nil {
		return err
	}
	server, err := embed.StartEtcd(cfg)
	if err != nil {
		return err
	}
	select {
	case <-server.Server.ReadyNotify():
	case err := <-server.Err():
		return stopEarly(server, err)
	case <-ctx.Done():
		return stopEarly(server, nil)
	}
	if err = seed(ctx, server.Server); err == nil {
		running.Store(server.Server)
		started()
		err = e.watch(ctx, server)
	}
	server.Close()
	if err != nil {
		return err
	}
	return e.keep()
}

// seed creates the key by which API servers agree on compactions. One that has seen it in another server, or before the
// data were deleted, panics if it is missing (k8s.io/apiserver/pkg/storage/etcd3/compact.go, Compact).
func seed(ctx context.Context, server *etcdserver.EtcdServer) error {
	key := []byte("compact_rev_key")
	found, err := server.Range(ctx, &pb.RangeRequest{Key: key})
	if err == nil && found.Count == 0 {
		_, err = server.Put(ctx, &pb.PutRequest{Key: key, Value: []byte("0")})
	}
	return err
}

// watch returns why a server cannot continue, or nil when the context ends.
func (e Events) watch(ctx context.Context, server *embed.Etcd) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-server.Err():
			return fmt.Errorf("serve: %w", err)
		case <-server.Server.StopNotify():
			return errors.New("it has stopped")
		case <-time.After(e.Interval):
		}
		if alarms := server.Server.Alarms(); len(alarms) > 0 { // it would refuse all writes from now on
			return fmt.Errorf("it has raised the alarm %s", alarms[0].Alarm)
		}
	}
}

// keptMark is the file that has the version of etcd while its data are complete on the disk.
func (e Events) keptMark() string { return filepath.Join(e.DataDir, "complete") }

// prepare deletes data that another version has written, or a server that did not stop in good order.
func (e Events) prepare() error {
	remove := e.DataDir
	if kept, err := os.ReadFile(e.keptMark()); err == nil && string(kept) == version.Version {
		remove = e.keptMark()
	}
	if err := errors.Join(os.RemoveAll(remove), os.MkdirAll(e.DataDir, 0o700), flush(e.DataDir)); err != nil {
		return err
	}
	return enoughSpace(e.DataDir, 0) // etcd ends the process on a full disk
}

// keep writes the data of a server that has stopped to the disk, for its next start.
func (e Events) keep() error {
	err := filepath.WalkDir(e.DataDir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return flush(path)
	})
	if err != nil {
		return err
	}
	return os.WriteFile(e.keptMark(), []byte(version.Version), 0o600)
}

func flush(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// embedded configures a server without peers. It does not wait for the disk, which may be that of the cluster's database.
// It refuses requests until running is set.
func (e Events) embedded(running *atomic.Pointer[etcdserver.EtcdServer]) (*embed.Config, error) {
	const name, peer = "events", "https://127.0.0.1:2380" // etcd requires one; nothing connects to it
	cfg, err := isolated(etcd.Config{Name: name, DataDir: e.DataDir, AdvertisePeerURLs: []string{peer}})
	if err != nil {
		return nil, err
	}
	cfg.InitialCluster = name + "=" + peer
	cfg.ListenClientUrls = []url.URL{{Scheme: "https", Host: e.Listen}}
	cfg.AdvertiseClientUrls = cfg.ListenClientUrls
	cfg.ClientTLSInfo, cfg.TlsMinVersion, cfg.EnableGRPCGateway = mutual(e.TLS), "TLS1.3", false
	cfg.QuotaBackendBytes = e.QuotaBytes
	cfg.WarningUnaryRequestDuration = embed.DefaultWarningUnaryRequestDuration
	cfg.GRPCAdditionalServerOptions = append(cfg.GRPCAdditionalServerOptions, grpc.ChainStreamInterceptor(
		func(service any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
			if server := running.Load(); server != nil {
				return handle(service, foreignWatches{stream, server})
			}
			return rpctypes.ErrGRPCNoLeader
		}), grpc.ChainUnaryInterceptor(
		func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			if running.Load() == nil {
				return nil, rpctypes.ErrGRPCNoLeader // after which clients try again
			}
			return handle(ctx, request)
		}))
	return cfg, nil
}

// foreignWatches refuses watches from a revision that this server has not reached: their clients have it from another
// one, and would silently get no Events until then.
type foreignWatches struct {
	grpc.ServerStream
	server *etcdserver.EtcdServer
}

// RecvMsg makes such a revision negative. etcd answers that it is compacted, and clients list again
// (etcdserver/api/v3rpc/watch.go, recvLoop).
func (w foreignWatches) RecvMsg(m any) error {
	if err := w.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	request, _ := m.(*pb.WatchRequest)
	if create := request.GetCreateRequest(); create != nil && create.StartRevision > w.server.KV().Rev()+1 {
		create.StartRevision = -1
	}
	return nil
}
