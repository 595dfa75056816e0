// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// api is an API server with the ConfigMap of the record.
type api struct {
	*httptest.Server
	record record

	mu     sync.Mutex
	object configMap
	// noRecord makes requests for the record fail.
	noRecord bool
}

// revoked is a group whose certificates the API refuses.
const revoked = "revoked"

func newAPI(t *testing.T) *api {
	a := &api{}
	a.Server = httptest.NewTLSServer(a)
	t.Cleanup(a.Close)
	a.record = record{server: a.URL, account: t.TempDir()}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.Certificate().Raw})
	for file, text := range map[string][]byte{"ca.crt": ca, "token": []byte("secret")} {
		if err := os.WriteFile(filepath.Join(a.record.account, file), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return a
}

func (a *api) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var asked review
	switch {
	case r.URL.Path == reviewPath && json.NewDecoder(r.Body).Decode(&asked) == nil:
		asked.Status.Allowed = !slices.Contains(asked.Spec.Groups, revoked)
		_ = json.NewEncoder(w).Encode(asked)
	case a.noRecord || r.URL.Path != recordPath || r.Header.Get("Authorization") != "Bearer secret":
		w.WriteHeader(http.StatusForbidden)
	case r.Method == http.MethodPatch && json.NewDecoder(r.Body).Decode(&a.object) != nil:
		w.WriteHeader(http.StatusBadRequest)
	default:
		_ = json.NewEncoder(w).Encode(a.object)
	}
}

func (a *api) want(t *testing.T, when string, names ...string) {
	t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	if got := a.object.Data.Names; got != strings.Join(names, "\n") {
		t.Errorf("%s the record has %q, want %q", when, got, names)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestRecordFollowsTags(t *testing.T) {
	s, a, address := run(t)
	api := newAPI(t)
	s.record = api.record
	client := a.client(t, "publishers")
	shared := image(t)
	must(t, remote.Write(tag(t, address+"/shop/web:1"), shared, client))
	must(t, remote.Write(tag(t, address+"/shop/web:latest"), shared, client))
	must(t, remote.Write(tag(t, address+"/shop/web:2"), image(t), client))
	must(t, remote.Write(tag(t, address+"/example.org_5000/manifests/web:1"), image(t), client))
	must(t, remote.Write(tag(t, address+"/quay.io/web:1"), image(t), client))
	api.want(t, "after the pushes", "example.org_5000/manifests/web:1", "quay.io/web:1", "shop/web:1", "shop/web:2", "shop/web:latest")

	must(t, remote.Delete(tag(t, address+"/example.org_5000/manifests/web:1"), client))
	digest, err := shared.Digest()
	must(t, err)
	must(t, remote.Delete(tag(t, address+"/shop/web:1").Digest(digest.String()), client))
	api.want(t, "after the deletion of a tag and of a digest", "quay.io/web:1", "shop/web:2")

	for _, name := range []string{"/nginx:1", "/shop/web:2"} {
		if err := remote.Put(tag(t, address+name), image(t), client); err == nil {
			t.Errorf("%s is accepted without its layers", name)
		}
	}
	api.want(t, "after refused pushes", "quay.io/web:1", "shop/web:2")
}

func TestNoChangeWithoutRecord(t *testing.T) {
	s, a, address := run(t)
	api := newAPI(t)
	s.record = api.record
	client := a.client(t, "publishers")
	once := remote.WithRetryBackoff(remote.Backoff{Steps: 1})
	first := tag(t, address+"/shop/web:1")
	second := tag(t, address+"/shop/web:2")
	must(t, remote.Write(first, image(t), client))
	api.mu.Lock()
	api.noRecord = true
	api.mu.Unlock()
	if err := remote.Write(second, image(t), client, once); err == nil || !strings.Contains(err.Error(), "its name cannot be recorded") {
		t.Errorf("push: %v", err)
	}
	if pulled(second, client) == nil {
		t.Error("the registry has an image that is not recorded")
	}
	if remote.Delete(first, client, once) == nil {
		t.Error("a deletion succeeds, and its name stays in the record")
	}
	api.Close()
	must(t, pulled(first, a.client(t, "system:nodes")))
}

func TestRecordAll(t *testing.T) {
	s, a, address := run(t)
	client := a.client(t, "publishers")
	for _, name := range []string{"/shop/web:1", "/shop:1", "/quay.io/shop/web:1", "/removed:1"} {
		must(t, remote.Write(tag(t, address+name), image(t), client))
	}
	must(t, remote.Delete(tag(t, address+"/removed:1"), client))
	api := newAPI(t)
	s.record = api.record
	must(t, s.recordAll(t.Context()))
	api.want(t, "for a volume with images", "quay.io/shop/web:1", "shop/web:1", "shop:1")

	must(t, s.driver.Delete(t.Context(), "/docker"))
	must(t, s.recordAll(t.Context()))
	api.want(t, "after the loss of the volume", "quay.io/shop/web:1", "shop/web:1", "shop:1")

	lost := tag(t, address+"/shop/web:1")
	must(t, remote.Delete(lost, client))
	api.want(t, "after the deletion of a lost image", "quay.io/shop/web:1", "shop:1")
	if remote.Delete(lost, client) == nil {
		t.Error("an unknown image can be deleted")
	}
}
