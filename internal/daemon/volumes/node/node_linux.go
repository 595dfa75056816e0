// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/volumes/mirror"
	"github.com/muster-project/muster/internal/volumes/restic"
	"github.com/muster-project/muster/internal/volumes/tree"
)

// Service is that of one node.
type Service struct {
	Identity protocol.Identity
	// Repositories is the directory of those that it keeps, Programs that of restic, and Work that of restic's caches.
	Repositories, Programs, Work string
	// Volumes are the directories in which it may create volumes.
	Volumes []string
	// System are directories whose disks keep a fifth free.
	System  []string
	Freezer Freezer
	Log     *log.Logger

	mu      sync.Mutex
	grants  map[string]protocol.Access // by token
	sources map[string]*tree.Source    // by the directory on the other node
	locks   map[string]*sync.Mutex
}

// Serve answers requests until ctx ends.
func (s *Service) Serve(ctx context.Context, l net.Listener) error {
	s.grants, s.sources, s.locks = map[string]protocol.Access{}, map[string]*tree.Source{}, map[string]*sync.Mutex{}
	if err := errors.Join(s.Freezer.ThawAll(), s.removeStages(), restic.RemoveOldCaches(s.caches())); err != nil {
		s.Log.Printf("clean up after the previous process: %v", err)
	}
	controller := s.calls()
	server := &http.Server{
		ReadHeaderTimeout: time.Minute, IdleTimeout: time.Minute, MaxHeaderBytes: 8 << 10, ErrorLog: log.New(io.Discard, "", 0),
		BaseContext: func(net.Listener) context.Context { return ctx },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case strings.HasPrefix(r.URL.Path, protocol.TokenPath):
				s.serveGranted(w, r)
			case pki.Describes(pki.VolumeController(), r.TLS.PeerCertificates[0]) == nil:
				controller.ServeHTTP(w, r)
			default:
				http.Error(w, "only the controller of volumes may do that", http.StatusForbidden)
			}
		}),
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	err := server.Serve(tls.NewListener(l, &tls.Config{MinVersion: tls.VersionTLS13, GetConfigForClient: s.config}))
	if ctx.Err() != nil {
		return s.Freezer.ThawAll()
	}
	return err
}

func (s *Service) config(*tls.ClientHelloInfo) (*tls.Config, error) {
	config, err := s.Identity.Config()
	if err != nil {
		s.Log.Printf("read the certificate: %v", err)
		return nil, err
	}
	config.ClientAuth = tls.RequireAndVerifyClientCert
	return config, nil
}

func (s *Service) calls() http.Handler {
	mux := http.NewServeMux()
	protocol.Describe.Handle(mux, s.describe)
	protocol.Examine.Handle(mux, examine)
	protocol.Measure.Handle(mux, measure)
	protocol.Grant.Handle(mux, s.grant)
	protocol.Revoke.Handle(mux, s.revoke)
	protocol.BackUp.Handle(mux, s.backUp)
	protocol.Restore.Handle(mux, s.restore)
	protocol.Send.Handle(mux, s.send)
	protocol.Replace.Handle(mux, replace)
	protocol.Discard.Handle(mux, discard)
	protocol.Forget.Handle(mux, s.forget)
	mux.HandleFunc("PUT "+protocol.ResticPath, s.installRestic)
	mux.HandleFunc(protocol.FilesPath+"{path...}", s.serveFile)
	return mux
}

func (s *Service) program() string { return filepath.Join(s.Programs, "restic") }
func (s *Service) caches() string  { return filepath.Join(s.Work, "repositories") }

func (s *Service) describe(context.Context, protocol.None) (protocol.Node, error) {
	n := protocol.Node{Arch: runtime.GOARCH, Room: s.room(s.Repositories), Volumes: map[string]int64{}}
	if sum, err := os.ReadFile(s.program() + ".sha256"); err == nil && exists(s.program()) {
		n.Restic = string(sum)
	}
	for _, dir := range s.Volumes {
		n.Volumes[dir] = s.room(dir)
	}
	return n, nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func (s *Service) installRestic(w http.ResponseWriter, r *http.Request) {
	program, err := mirror.ReadFile(r.Body)
	if err == nil {
		err = atomicfile.Write(s.program(), 0o700, program)
	}
	if err == nil {
		err = atomicfile.Write(s.program()+".sha256", 0o600, []byte(mirror.Sum(program)))
	}
	if err != nil {
		http.Error(w, "install restic: "+err.Error(), http.StatusInternalServerError)
	}
}

// lock waits until an earlier request for the same repository or directory has ended, which may just have been cancelled.
func (s *Service) lock(name string) (unlock func()) {
	s.mu.Lock()
	if s.locks[name] == nil {
		s.locks[name] = new(sync.Mutex)
	}
	lock := s.locks[name]
	s.mu.Unlock()
	lock.Lock()
	return lock.Unlock
}

// open returns a repository, and the function that ends its use.
func (s *Service) open(r protocol.Repository) (restic.Repository, func()) {
	unlock := s.lock(r.Name)
	relay := protocol.NewClient(s.Identity, r.Node, r.Address).Relay(r.Token)
	return restic.Repository{Program: s.program(), Password: r.Password, Backend: relay, Work: filepath.Join(s.caches(), r.Name)}, func() {
		unlock()
		debug.FreeOSMemory() // the service idles for hours
	}
}
