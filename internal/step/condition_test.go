// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/steptest"
)

// The program explains what is wrong, and is not started while the URLs answer.
func TestHealthyRequestsURLsFirst(t *testing.T) {
	status := map[string]int{"/health": http.StatusOK, "/readyz": http.StatusOK}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { w.WriteHeader(status[r.URL.Path]) }))
	defer server.Close()
	w := steptest.New(t)
	w.Exec.Programs["health"] = func(context.Context, io.Reader, []string) (string, error) { return "", steptest.ExitError(1) }
	check := apistep.Healthy{Argv: []string{"health"}, URLs: []string{server.URL + "/health", server.URL + "/readyz"}}
	if done, err := check.Done(t.Context(), w.Host); !done || err != nil {
		t.Errorf("both URLs answer: %v, %v", done, err)
	}
	status["/readyz"] = http.StatusServiceUnavailable
	if done, err := check.Done(t.Context(), w.Host); done || err == nil {
		t.Errorf("one URL answers with 503: %v, %v", done, err)
	}
}
