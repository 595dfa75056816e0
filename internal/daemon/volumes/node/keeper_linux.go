// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/restic/rest-server/repo"

	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
	"github.com/muster-project/muster/internal/volumes/mirror"
)

// grant returns a token. The previous one ends, so a lock in the repository is that of a restic which can do nothing any more.
func (s *Service) grant(_ context.Context, a protocol.Access) (token string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.grants, func(_ string, other protocol.Access) bool {
		return other.Repository == a.Repository && other.Directory == a.Directory
	})
	switch {
	case a.Directory != "":
		err = os.MkdirAll(a.Directory, 0o700)
	case mirror.IsRepository(a.Repository):
		err = s.unlock(a.Repository)
	default:
		err = fmt.Errorf("invalid repository %q", a.Repository)
	}
	if err == nil {
		token = rand.Text()
		s.grants[token] = a
	}
	return token, err
}

// unlock deletes the locks of a repository, and the files that a killed process has left unfinished.
func (s *Service) unlock(repository string) error {
	var errs []error
	for _, pattern := range []string{"locks/*", "*/*.rest-server-temp*", "data/*/*.rest-server-temp*"} {
		files, _ := filepath.Glob(filepath.Join(s.Repositories, repository, pattern)) // the patterns are valid
		for _, file := range files {
			errs = append(errs, os.RemoveAll(file))
		}
	}
	return errors.Join(errs...)
}

func (s *Service) revoke(_ context.Context, token string) (none protocol.None, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := s.grants[token]; a.Repository != "" {
		err = s.unlock(a.Repository)
	}
	delete(s.grants, token)
	return none, err
}

func (s *Service) serveGranted(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	a, granted := s.grants[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")]
	s.mu.Unlock()
	switch {
	case !granted:
		http.Error(w, "the token has ended, as muster-volumes was restarted or has got another request", http.StatusUnauthorized)
	case a.Directory != "":
		if err := s.receive(a.Directory, r); err != nil {
			refuse(w, r, err, http.StatusInternalServerError)
		}
	case a.Rights == protocol.Read && r.Method != http.MethodGet && r.Method != http.MethodHead:
		http.Error(w, "the token can only read", http.StatusForbidden)
	default:
		s.serveRepository(w, r, a)
	}
}

// refuse answers a request whose client may still be sending, and would otherwise only see its connection break.
func refuse(w http.ResponseWriter, r *http.Request, err error, status int) {
	const most = 64 << 20
	_, _ = io.CopyN(io.Discard, r.Body, most) // the body may be shorter
	http.Error(w, err.Error(), status)
}

func (s *Service) serveRepository(w http.ResponseWriter, r *http.Request, a protocol.Access) {
	if r.Method == http.MethodPost && r.URL.Path != protocol.TokenPath { // which only creates the directories
		var more uint64
		if a.Rights == protocol.Delete {
			more = prunePercent
		}
		if r.ContentLength < 0 {
			http.Error(w, "the length is missing", http.StatusLengthRequired)
			return
		} else if err := s.reserver(s.Repositories, more)(r.ContentLength + 1); err != nil {
			refuse(w, r, err, http.StatusInsufficientStorage)
			return
		}
	}
	handler, err := repo.New(filepath.Join(s.Repositories, a.Repository), repo.Options{AppendOnly: a.Rights != protocol.Delete, FsyncWarning: new(sync.Once)})
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	http.StripPrefix(strings.TrimSuffix(protocol.TokenPath, "/"), handler).ServeHTTP(w, r)
}

func (s *Service) serveFile(w http.ResponseWriter, r *http.Request) {
	store := mirror.Local{Dir: s.Repositories, Reserve: s.reserver(s.Repositories, 0)}
	path := r.PathValue("path")
	var data []byte
	var names []string
	var err error
	switch {
	case r.Method == http.MethodDelete:
		err = store.Delete(r.Context(), path)
	case r.Method == http.MethodPut:
		if data, err = mirror.ReadFile(r.Body); err == nil {
			data, err = nil, store.Put(r.Context(), path, data)
		}
	case path == "":
		names, err = store.Repositories(r.Context())
	case mirror.IsRepository(path):
		names, err = store.List(r.Context(), path)
	default:
		data, err = store.Get(r.Context(), path)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		http.NotFound(w, r)
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	default:
		_, _ = w.Write(append(data, strings.Join(names, "\n")...)) // the client reports an answer that is cut off
	}
}
