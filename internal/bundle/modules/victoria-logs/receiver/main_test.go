// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	authentication "k8s.io/api/authentication/v1"
)

// Only the collectors may write logs, and no client may read them.
func TestHandler(t *testing.T) {
	reviews := 0
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reviews++
		var review authentication.TokenReview
		if err := json.NewDecoder(r.Body).Decode(&review); err != nil || r.URL.Path != "/apis/authentication.k8s.io/v1/tokenreviews" || review.Kind != "TokenReview" {
			t.Errorf("%s: %+v, %v", r.URL.Path, review, err)
		}
		if slices.Equal(review.Spec.Audiences, []string{audience}) {
			review.Status = authentication.TokenReviewStatus{Authenticated: review.Spec.Token != "expired", User: authentication.UserInfo{Username: review.Spec.Token}}
		}
		w.WriteHeader(http.StatusCreated)
		if err := json.NewEncoder(w).Encode(review); err != nil {
			t.Error(err)
		}
	}))
	defer api.Close()
	next := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	h := handler(newTokens(api.Client(), api.URL, "collector"), next)
	for _, test := range []struct {
		method, path, token string
		want                int
	}{
		{"GET", "/health", "", http.StatusNoContent},
		{"POST", "/insert/native?version=v1", "Bearer collector", http.StatusNoContent},
		{"POST", "/insert/native?version=v1", "Bearer collector", http.StatusNoContent},
		{"POST", "/insert/native", "", http.StatusUnauthorized},
		{"POST", "/insert/native", "Bearer expired", http.StatusUnauthorized},
		{"POST", "/insert/native", "Bearer other", http.StatusUnauthorized},
		{"POST", "/insert/jsonline", "Bearer collector", http.StatusNotFound},
		{"GET", "/select/logsql/query", "Bearer collector", http.StatusNotFound},
	} {
		r := httptest.NewRequest(test.method, test.path, nil)
		r.Header.Set("Authorization", test.token)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != test.want {
			t.Errorf("%s %s with %q: %d %s, want %d", test.method, test.path, test.token, w.Code, w.Body, test.want)
		}
	}
	if reviews != 3 {
		t.Errorf("%d reviews of three tokens", reviews)
	}
}
