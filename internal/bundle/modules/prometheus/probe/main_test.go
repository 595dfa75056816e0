// SPDX-License-Identifier: Apache-2.0

package main

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestProbe(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/-/ready" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()
	for path, want := range map[string]bool{"/-/ready": true, "/starts": false} {
		if err := probe([]string{server.URL + path}); (err == nil) != want {
			t.Errorf("%s: %v", path, err)
		}
	}
	server.Close()
	if probe([]string{server.URL + "/-/ready"}) == nil || probe(nil) == nil {
		t.Error("without a server, or without a URL: no error")
	}
}
