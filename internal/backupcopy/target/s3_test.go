// SPDX-License-Identifier: Apache-2.0

package target_test

import (
	"crypto/rand"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/target"
)

func credentials(t *testing.T, mode os.FileMode) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "credentials")
	text := "[default]\naws_access_key_id = muster\naws_secret_access_key = muster-secret\n"
	if err := os.WriteFile(file, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestS3(t *testing.T) {
	backend := s3mem.New()
	if err := backend.CreateBucket("backups"); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(gofakes3.New(backend).Server())
	t.Cleanup(server.Close)
	open := func(prefix string) backup.Target {
		return backup.Target{Name: "bucket", S3: &backup.S3{
			Endpoint: server.URL, Bucket: "backups", Prefix: prefix, Credentials: credentials(t, 0o600),
		}}
	}
	for _, prefix := range []string{"", "clusters"} { // which are other directories
		if err := target.Use(t.Context(), open(prefix), func(s backup.Store) error {
			put(t, s, "notes", nil)
			names(t, s, "notes")
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	conform(t, open("clusters/prod/"))
	// The server receives what is for another one, as a proxy does.
	far := open("clusters")
	far.S3.Endpoint, far.S3.Proxy = "http://s3.invalid", server.URL
	if err := target.Use(t.Context(), far, func(s backup.Store) error {
		names(t, s, "notes")
		return nil
	}); err != nil {
		t.Error(err)
	}
	c := backup.Target{Name: "bucket", S3: &backup.S3{Endpoint: server.URL, Bucket: "missing", Credentials: credentials(t, 0o600)}}
	list := func(s backup.Store) error {
		_, err := s.List(t.Context())
		return err
	}
	if err := target.Use(t.Context(), c, list); err == nil || !strings.Contains(err.Error(), "list bucket missing") {
		t.Errorf("no bucket: %v", err)
	}
	c.S3.Credentials = credentials(t, 0o644)
	if err := target.Use(t.Context(), c, list); err == nil || !strings.Contains(err.Error(), "chmod 600") {
		t.Errorf("credentials that all can read: %v", err)
	}
}

// The server refuses an upload without a checksum, as one with Object Lock does, and is busy at each first attempt.
func TestS3WithObjectLockAndThrottling(t *testing.T) {
	backend := s3mem.New()
	if err := backend.CreateBucket("backups"); err != nil {
		t.Fatal(err)
	}
	var tried sync.Map
	s3 := gofakes3.New(backend).Server()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, again := tried.LoadOrStore(r.Method+r.URL.String(), true)
		switch upload := r.Method == http.MethodPut; {
		case upload && r.Header.Get("Content-MD5") == "":
			w.WriteHeader(http.StatusBadRequest)
		case upload && !again:
			_, _ = io.Copy(io.Discard, r.Body)
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			s3.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	ca := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	c := backup.Target{Name: "bucket", S3: &backup.S3{Endpoint: server.URL, Bucket: "backups", Credentials: credentials(t, 0o600), CA: ca}}
	for name, size := range map[string]int64{"one-part": 1000, "two-parts": 17 << 20} {
		if err := target.Use(t.Context(), c, func(s backup.Store) error { return s.Put(t.Context(), name, io.LimitReader(rand.Reader, size), size) }); err != nil {
			t.Fatal(err)
		}
		if stored, err := backend.HeadObject("backups", name); err != nil || stored.Size != size {
			t.Errorf("%s: %+v, %v", name, stored, err)
		}
	}
}

func TestS3DeletesVersions(t *testing.T) {
	for locked, want := range map[bool]int{false: 1, true: 3} { // the other object, and a version with its marker
		backend := s3mem.New()
		if err := errors.Join(backend.CreateBucket("backups"),
			backend.SetVersioningConfiguration("backups", gofakes3.VersioningConfiguration{Status: gofakes3.VersioningEnabled})); err != nil {
			t.Fatal(err)
		}
		s3 := gofakes3.New(backend).Server()
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if locked && r.Method == http.MethodDelete && r.URL.Query().Has("versionId") {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			s3.ServeHTTP(w, r)
		}))
		t.Cleanup(server.Close)
		var names []string
		c := backup.Target{Name: "bucket", S3: &backup.S3{Endpoint: server.URL, Bucket: "backups", Credentials: credentials(t, 0o600)}}
		err := target.Use(t.Context(), c, func(s backup.Store) (err error) {
			if err = errors.Join(s.Put(t.Context(), "old", strings.NewReader("a"), 1), s.Put(t.Context(), "older", strings.NewReader("b"), 1), s.Delete(t.Context(), "old")); err == nil {
				names, err = s.List(t.Context())
			}
			return err
		})
		if err != nil || !slices.Equal(names, []string{"older"}) {
			t.Fatalf("locked %t: %q, %v", locked, names, err)
		}
		if left, err := backend.ListBucketVersions("backups", nil, nil); err != nil || len(left.Versions) != want {
			t.Errorf("locked %t: %+v, %v; want %d versions", locked, left, err, want)
		}
	}
}
