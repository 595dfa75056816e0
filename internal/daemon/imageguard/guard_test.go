// SPDX-License-Identifier: Apache-2.0

package imageguard_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/daemon/imageguard"
	"github.com/muster-project/muster/internal/image"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/templates"
)

// api has the record with some names, or fails. Its watch has one event with later, and then calls done.
type api struct {
	names, later string
	err          error
	done         func()
}

func configMap(names string) string { return fmt.Sprintf(`{"data": {"names": %q}}`, names) }

func (a api) Call(_ context.Context, _ kube.Credentials, c kube.Call) ([]byte, error) {
	if strings.HasSuffix(c.Path, "/registry-images") {
		return []byte(configMap(a.names)), a.err
	}
	return []byte(`{"items": [` + configMap(a.names) + `]}`), a.err
}

func (a api) Stream(context.Context, kube.Credentials, kube.Call) (io.ReadCloser, error) {
	a.done()
	return io.NopCloser(strings.NewReader(`{"type": "MODIFIED", "object": ` + configMap(a.later) + `}`)), nil
}

func newGuard(t *testing.T, a api) imageguard.Guard {
	h := &host.Host{Root: t.TempDir()}
	if err := os.MkdirAll(h.Path(templates.ImageGuardStateDir), 0o700); err != nil {
		t.Fatal(err)
	}
	return imageguard.Guard{API: a, Host: h, Log: log.New(t.Output(), "", 0)}
}

// refusal sends the requests of containerd for a tag. It returns the reason, or "" if containerd tries the next host.
func refusal(t *testing.T, g imageguard.Guard, registry, path, tag string) string {
	t.Helper()
	send := func(method string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		g.ServeHTTP(w, httptest.NewRequest(method, "/v2/"+path+"/manifests/"+tag+"?ns="+registry, nil))
		return w
	}
	head := send(http.MethodHead)
	if head.Code == http.StatusNotFound {
		return ""
	}
	get := send(http.MethodGet)
	if head.Code != http.StatusOK || head.Header().Get("Docker-Content-Digest") != "" || get.Code != http.StatusForbidden {
		t.Fatalf("HEAD returns %d and GET %d, which does not end containerd's search", head.Code, get.Code)
	}
	return get.Body.String()
}

func TestOnlyPushedNamesAreRefused(t *testing.T) {
	for _, test := range []struct{ image, registry, path string }{
		{"nginx:1", "docker.io", "library/nginx"},
		{"shop/web:1", "docker.io", "shop/web"},
		{"quay.io/library/web:1", "quay.io", "library/web"},
		{"Example.org:5000/shop/web:1", "Example.org:5000", "shop/web"},
	} {
		name, err := image.Rename(test.image)
		if err != nil {
			t.Fatal(err)
		}
		g := newGuard(t, api{names: "a:1\n" + name})
		if got := refusal(t, g, test.registry, test.path, "1"); !strings.Contains(got, name+" was pushed") {
			t.Errorf("%s: %q", test.image, got)
		}
		if got := refusal(t, g, test.registry, test.path, "10"); got != "" {
			t.Errorf("another tag of %s: %s", test.image, got)
		}
		if got := refusal(t, g, "ghcr.io", test.path, "1"); got != "" {
			t.Errorf("%s of another registry: %s", test.image, got)
		}
	}
}

func TestCopyDecidesWithoutAPI(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	g := newGuard(t, api{names: "shop/web:1", later: "shop/web:1\nshop/web:2", done: cancel})
	g.KeepCopy(ctx)
	for _, err := range []error{errors.New("connection refused"), &kube.StatusError{Code: http.StatusNotFound}} {
		g.API = api{err: err}
		if got := refusal(t, g, "docker.io", "shop/web", "2"); !strings.Contains(got, "shop/web:2 was pushed") {
			t.Errorf("%v: a pushed image: %q", err, got)
		}
		if got := refusal(t, g, "docker.io", "shop/web", "3"); got != "" {
			t.Errorf("%v: another image: %s", err, got)
		}
	}
	g.API = api{names: "shop/web:3"}
	if refusal(t, g, "docker.io", "shop/web", "3") == "" || refusal(t, g, "docker.io", "shop/web", "2") != "" {
		t.Error("the copy decides although the API has a newer record")
	}
}

func TestWithoutCopy(t *testing.T) {
	for code, refused := range map[int]bool{
		http.StatusNotFound: false, http.StatusForbidden: false, http.StatusUnauthorized: true, http.StatusServiceUnavailable: true,
	} {
		g := newGuard(t, api{err: &kube.StatusError{Code: code}})
		if got := refusal(t, g, "docker.io", "shop/web", "1"); strings.Contains(got, "cannot check") != refused {
			t.Errorf("status %d of the API: %q", code, got)
		}
	}
}

func TestDigestsNeedNoRecord(t *testing.T) {
	g := newGuard(t, api{err: errors.New("connection refused")})
	if got := refusal(t, g, "docker.io", "shop/web", "sha256:"+strings.Repeat("0", 64)); got != "" {
		t.Error(got)
	}
}

func TestUnreadableCopy(t *testing.T) {
	g := newGuard(t, api{err: &kube.StatusError{Code: http.StatusNotFound}})
	if err := os.MkdirAll(g.Host.Path(templates.PushedImagesPath), 0o700); err != nil {
		t.Fatal(err)
	}
	if got := refusal(t, g, "docker.io", "shop/web", "1"); !strings.Contains(got, "cannot check") {
		t.Errorf("%q", got)
	}
}
