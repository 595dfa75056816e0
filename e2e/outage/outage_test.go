// SPDX-License-Identifier: Apache-2.0

package outage

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// server keeps one ConfigMap, and can be out of order.
type server struct {
	broken atomic.Bool
	mute   atomic.Bool // it stores writes, and does not answer them

	mu     sync.Mutex
	stored configMap
}

func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	answer := func(code int, body string) (*http.Response, error) {
		return &http.Response{StatusCode: code, Status: http.StatusText(code), Body: io.NopCloser(strings.NewReader(body)), Request: r}, nil
	}
	switch {
	case s.broken.Load():
		time.Sleep(time.Second)
		return answer(http.StatusServiceUnavailable, "etcdserver: no leader")
	case !strings.Contains(r.URL.Path, "history") && r.Method != http.MethodPost:
		return answer(http.StatusOK, "{}")
	}
	time.Sleep(time.Millisecond) // on the clock of synctest, so that calls have an order
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Method == http.MethodGet {
		text, _ := json.Marshal(s.stored)
		return answer(http.StatusOK, string(text))
	}
	var next configMap
	if json.NewDecoder(r.Body).Decode(&next) != nil || next.Metadata.ResourceVersion != s.stored.Metadata.ResourceVersion {
		return answer(http.StatusConflict, "")
	}
	next.Metadata.ResourceVersion += "+"
	s.stored = next
	if s.mute.Load() {
		return nil, io.ErrUnexpectedEOF
	}
	return answer(http.StatusOK, "{}")
}

func TestLostWriteIsFoundAfterLaterOnes(t *testing.T) {
	for _, setBack := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := &server{}
			w := start("way", &http.Client{Transport: s}, Ordinary().Pause)
			var earlier configMap
			for _, event := range []func(){
				func() { s.mute.Store(true) },
				func() { s.mute.Store(false) },
				func() { earlier = s.stored },
				func() {
					if setBack {
						s.stored = earlier
					}
				},
			} {
				s.mu.Lock()
				event()
				s.mu.Unlock()
				time.Sleep(2 * historyPause) // on the clock of synctest: each client writes in this state
			}
			w.Stop()
			if err := w.Lost(t.Context()); (err != nil) != setBack {
				t.Errorf("set back: %t, and the check returns %v", setBack, err)
			}
		})
	}
}

func TestOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &server{}
		w := start("way", &http.Client{Transport: s}, Eager().Pause)
		time.Sleep(time.Minute)
		all, err := During(t.Context(), []*Writer{w}, func() error {
			s.broken.Store(true)
			time.AfterFunc(3*time.Second, func() { s.broken.Store(false) })
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if o := all[0]; len(o.Failed) != 3 || o.Longest < 3*time.Second || o.Longest > 4*time.Second || !strings.Contains(o.String(), "no leader") {
			t.Errorf("three seconds of failures: %s", o)
		}
		w.Stop()
		if err := w.Lost(t.Context()); err != nil {
			t.Error(err)
		}
		s.stored = configMap{}
		if err := w.Lost(t.Context()); err == nil {
			t.Error("an older state went unnoticed")
		}
	})
}

// Requests go on at their rate while earlier ones wait, and the last ones are waited for.
func TestLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &server{}
		time.AfterFunc(4010*time.Millisecond, func() { s.broken.Store(true) })
		ctx, cancel := context.WithTimeout(t.Context(), 6010*time.Millisecond)
		defer cancel()
		o := Load(ctx, &http.Client{Transport: s}, "https://server/", 25)
		if o.Answered != 101 || len(o.Failed) != 50 || o.Took != 7*time.Second {
			t.Errorf("after %s: %s", o.Took, o)
		}
	})
}
