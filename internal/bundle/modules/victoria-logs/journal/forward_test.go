// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	first  = "__CURSOR=s=1;i=1\nMESSAGE=one\n\n"
	second = "__CURSOR=s=1;i=2\nMESSAGE\n\x09\x00\x00\x00\x00\x00\x00\x00two\n\nmore\nPRIORITY=3\n\n"
)

// Each entry is sent, again if that fails, and the position follows.
func TestForward(t *testing.T) {
	var got strings.Builder
	refusals := 1
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if refusals > 0 {
			refusals--
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		if _, err := io.Copy(&got, r.Body); err != nil || r.Header.Get("Content-Type") != "application/vnd.fdo.journal" {
			t.Errorf("%v, %v", err, r.Header)
		}
	}))
	defer server.Close()
	position := file(t)
	f := forwarder{to: server.URL, position: position}
	err := f.forward(t.Context(), bufio.NewReader(strings.NewReader(first+second)))
	if !errors.Is(err, io.EOF) || got.String() != first+second {
		t.Errorf("%v; sent: %q", err, got.String())
	}
	if cursor, err := io.ReadAll(position); err != nil || strings.TrimSpace(string(cursor)) != "s=1;i=2" {
		t.Errorf("the position is %q, %v", cursor, err)
	}
}

func file(t *testing.T) *os.File {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "position"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// An entry that vlagent cannot read does not stop those after it.
func TestForwardLeavesOutWhatIsRefused(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadRequest) }))
	defer server.Close()
	position := file(t)
	f := forwarder{to: server.URL, position: position}
	if err := f.forward(t.Context(), bufio.NewReader(strings.NewReader(first))); !errors.Is(err, io.EOF) {
		t.Error(err)
	}
	if cursor, err := io.ReadAll(position); err != nil || !strings.HasPrefix(string(cursor), "s=1;i=1 ") {
		t.Errorf("the position is %q, %v", cursor, err)
	}
}
