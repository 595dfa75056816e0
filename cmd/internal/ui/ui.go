// SPDX-License-Identifier: Apache-2.0

// Package ui serves the pages of `muster ui` on the loopback address. It shows what the verbs of package cluster
// return, and has no other way to a host.
//
// A page is a function that fills in a view (view.go) from readings (readings.go). It never waits for a host: a
// section whose reading has not ended is shown as such, and the browser requests the page again. access.go decides
// who gets pages at all.
package ui

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/plan/history"
	"github.com/muster-project/muster/remote"
)

// Cluster is what the pages read of a cluster.
type Cluster interface {
	Status(ctx context.Context) (cluster.Status, error)
	Units(ctx context.Context, host string) ([]inspect.Unit, error)
	Journal(ctx context.Context, host, unit string, lines int) (string, error)
	Certificates(ctx context.Context, hosts []string) []inspect.HostCertificates
	EtcdMembers(ctx context.Context) (etcd.MemberList, error)
	Backups(ctx context.Context) (all []cluster.Backup, unreadable []string, err error)
	Releases(ctx context.Context) ([]inspect.Release, []*cluster.HostError)
	History(ctx context.Context) ([]history.Run, error)
	Record(ctx context.Context, id string) ([]history.Run, error)
	API(ctx context.Context) objects.Getter
	PodLog(ctx context.Context, of inspect.Container, lines int, previous bool) (string, error)
	Shell(ctx context.Context, in inspect.Container, size remote.Size) (remote.Terminal, error)
	Explain(ctx context.Context, node, namespace, name string) (string, error)
	Service(ctx context.Context, to inspect.WayTo) (service.Report, error)
}

// Options configure Serve. The functions are called from several goroutines.
type Options struct {
	Port uint16 // 0 is any free one
	// AtOnce is how many clusters the page of the fleet tests at a time.
	AtOnce int
	// Clusters reads the inventories. It is called again while pages are requested.
	Clusters func() ([]fleet.Cluster, error)
	// Open returns a cluster for one reading or one shell, and a function that closes its connections. A pool
	// keeps the first error of each host, so with a longer life a host that has returned would stay unreachable.
	Open func(fleet.Cluster) (c Cluster, done func(), err error)
	// Link receives a URL that lets one browser in: at the start, and whenever the last one was used.
	Link func(url string)
	// Logf reports browsers that were let in, and shells.
	Logf func(format string, args ...any)
}

//go:embed static templates
var files embed.FS

// server answers the requests of browsers that were let in.
type server struct {
	Options
	templates *template.Template
	readings  *readings
	shells    sync.RWMutex // each shell holds it for reading

	mu       sync.Mutex
	listed   time.Time
	clusters []fleet.Cluster
}

// Serve serves the pages until ctx ends, which is no error, and returns once all connections to hosts are closed.
func Serve(ctx context.Context, o Options) error {
	templates, err := template.ParseFS(files, "templates/*.html")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	s := &server{Options: o, templates: templates, readings: newReadings(ctx, o.AtOnce, time.Now)}
	defer s.readings.wait()
	defer s.shells.Lock() // waits until they are hung up
	defer cancel()
	if _, err := s.fleet(); err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), o.Port).String())
	if err != nil {
		return fmt.Errorf("%w: choose another port, or none", err)
	}
	web := &http.Server{
		Handler: newAccess(listener.Addr().String(), o, s.routes()), ReadHeaderTimeout: 10 * time.Second, ReadTimeout: 10 * time.Second, IdleTimeout: time.Minute,
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	context.AfterFunc(ctx, func() { _ = web.Close() }) // Serve has the result
	if err := web.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// routes returns the handler of all paths. They have one level, so that links need not know the session's prefix.
func (s *server) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /static/{file}", http.FileServerFS(files))
	mux.HandleFunc("GET /terminal", s.terminal)
	mux.Handle("/{$}", s.handler(page{build: fleetPage}))
	for _, p := range clusterPages() {
		mux.Handle("/"+p.path, s.handler(p))
	}
	return mux
}

// listTime is how long the inventories are not read again.
const listTime = 5 * time.Second

// fleet returns the clusters as their files are now.
func (s *server) fleet() ([]fleet.Cluster, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.listed) > listTime {
		clusters, err := s.Clusters()
		if err != nil {
			return nil, err
		}
		s.clusters, s.listed = clusters, time.Now()
	}
	return s.clusters, nil
}
