// SPDX-License-Identifier: Apache-2.0

package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// An image is found for its own registry, and for no other one.
func TestMirror(t *testing.T) {
	s, a, address := run(t)
	get := func(path string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		s.pull(w, httptest.NewRequest(http.MethodGet, path, nil))
		return w
	}
	for _, test := range []struct{ pushed, registry, path string }{
		{"nginx", "docker.io", "library/nginx"},
		{"shop/web", "docker.io", "shop/web"},
		{"quay.io/shop/web", "quay.io", "shop/web"},
		{"quay.io/library/nginx", "quay.io", "library/nginx"},
		{"example.org_5000/shop/web", "example.org:5000", "shop/web"},
		{"own", "registry.muster.local", "own"},
	} {
		one := image(t)
		if err := remote.Write(tag(t, address+"/"+test.pushed+":1"), one, a.client(t, "publishers")); err != nil {
			t.Fatal(err)
		}
		manifest, err := one.Manifest()
		if err != nil {
			t.Fatal(err)
		}
		layer := manifest.Layers[0].Digest.String()
		if w := get("/v2/" + test.path + "/manifests/1?ns=" + test.registry); !strings.Contains(w.Body.String(), layer) {
			t.Errorf("%+v: manifest: %s", test, w.Body)
		}
		if w := get("/v2/" + test.path + "/blobs/" + layer + "?ns=" + test.registry); w.Code != http.StatusOK {
			t.Errorf("%+v: layer: %s", test, w.Body)
		}
		for _, other := range []string{"ghcr.io", "%5B2001:db8::5%5D:5000"} {
			if w := get("/v2/" + test.path + "/manifests/1?ns=" + other); w.Code != http.StatusNotFound {
				t.Errorf("%+v: status %d for %s", test, w.Code, other)
			}
		}
	}
	if w := get("/refused/v2/shop/web/manifests/2?ns=quay.io"); w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "registries.only") {
		t.Errorf("refused: status %d, %s", w.Code, w.Body)
	}
}
