// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distribution/distribution/v3/registry/storage"
	"github.com/distribution/distribution/v3/registry/storage/driver"
)

// reserve is the free space in bytes below which uploads are refused: deletions need some, too.
const reserve = 64 << 20

// store has the images. Clients with a certificate of the cluster may read them, and publishers may change them.
type store struct {
	images     http.Handler
	publishers []string // groups
	driver     driver.StorageDriver
	free       func() (bytes uint64, err error)
	record     record

	tagging  sync.Mutex   // held while tags and their record change
	changing sync.RWMutex // held by requests that change images, and by collect
	changed  atomic.Int64 // time of the last change, in nanoseconds of Unix; 0: none since the last collect
}

func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	if reads && r.URL.Path == "/v2/" { // for probes
		s.pull(w, r)
		return
	}
	who, err := s.admit(r.Context(), r.TLS, reads)
	if err != nil {
		refuse(w, http.StatusForbidden, "DENIED", err.Error())
		return
	}
	if reads {
		s.pull(w, r)
		return
	}
	if free, err := s.free(); r.Method != http.MethodDelete && err == nil && free < reserve {
		refuse(w, http.StatusInsufficientStorage, "DENIED", fmt.Sprintf("the volume of the registry is full: %d MiB are free", free>>20))
		return
	}
	s.changing.RLock()
	defer s.changing.RUnlock()
	defer func() { s.changed.Store(time.Now().UnixNano()) }()
	if r.Method == http.MethodDelete || strings.Contains(r.URL.Path, "/manifests/") {
		slog.Info("change", "method", r.Method, "path", r.URL.Path, "user", who)
	}
	s.change(w, r)
}

// refuse answers with an error as the OCI distribution specification has it.
func refuse(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	type one struct {
		Code    string `json:"code"`
		Message string `json:"message"`
	}
	_ = json.NewEncoder(w).Encode(map[string][]one{"errors": {{code, message}}}) // fails if the client has left
}

// collect deletes the layers that no image uses, and images without a tag that no other one refers to,
// if images have changed, but not after the given time.
func (s *store) collect(ctx context.Context, since time.Time) error {
	if !s.changing.TryLock() {
		return nil
	}
	defer s.changing.Unlock()
	if last := s.changed.Load(); last == 0 || last > since.UnixNano() {
		return nil
	}
	if _, errs := storage.PurgeUploads(ctx, s.driver, since, true); len(errs) > 0 {
		return fmt.Errorf("delete interrupted uploads: %w", errs[0])
	}
	all, err := storage.NewRegistry(ctx, s.driver)
	if err != nil {
		return err
	}
	if err := storage.MarkAndSweep(ctx, s.driver, all, storage.GCOpts{RemoveUntagged: true, Quiet: true}); err != nil {
		return err
	}
	s.changed.Store(0)
	return nil
}
