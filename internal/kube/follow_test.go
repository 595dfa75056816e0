// SPDX-License-Identifier: Apache-2.0

package kube_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/kube"
)

// pages is an API server that returns a list in two parts, and then events.
type pages struct{ events string }

func (pages) Call(_ context.Context, _ kube.Credentials, c kube.Call) ([]byte, error) {
	switch c.Path {
	case "/api/v1/pods?a=b&limit=500":
		return []byte(`{"metadata": {"resourceVersion": "7", "continue": "next page"}, "items": ["one", "two"]}`), nil
	case "/api/v1/pods?a=b&continue=next+page&limit=500":
		return []byte(`{"metadata": {"resourceVersion": "7"}, "items": ["three"]}`), nil
	default:
		return nil, fmt.Errorf("list %s", c.Path)
	}
}

func (p pages) Stream(_ context.Context, _ kube.Credentials, c kube.Call) (io.ReadCloser, error) {
	if !strings.HasPrefix(c.Path, "/api/v1/pods?a=b&watch=1&") || !strings.HasSuffix(c.Path, "&resourceVersion=7") {
		return nil, fmt.Errorf("watch %s", c.Path)
	}
	return io.NopCloser(strings.NewReader(p.events)), nil
}

func TestFollow(t *testing.T) {
	const added = `{"type": "ADDED", "object": "four"}`
	for events, wantErr := range map[string]string{
		added: "",
		added + `{"type": "ERROR", "object": {"code": 410}}{"type": "ADDED", "object": "five"}`: "",
		added + `{"type": "ADD`:                    "",
		added + `<html>`:                           "watch /api/v1/pods?a=b: invalid character",
		added + `{"type": "DELETED", "object": 5}`: "watch /api/v1/pods?a=b: decode an event",
	} {
		var got []string
		err := kube.Follow(t.Context(), pages{events}, kube.Credentials{}, "/api/v1/pods?a=b", func(all []string) { got = all }, func(event, one string) { got = append(got, event+" "+one) })
		if want := []string{"one", "two", "three", "ADDED four"}; !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", events, got, want)
		}
		if (err == nil) != (wantErr == "") || err != nil && !strings.HasPrefix(err.Error(), wantErr) {
			t.Errorf("%s: %v, want %q", events, err, wantErr)
		}
	}
}

// watches is an API server whose watches last five minutes. Each has the events for its version.
type watches struct {
	events map[string]string
	asked  *[]string
}

func (w watches) Call(context.Context, kube.Credentials, kube.Call) ([]byte, error) {
	*w.asked = append(*w.asked, "list")
	return []byte(`{"metadata": {"resourceVersion": "7"}}`), nil
}

func (w watches) Stream(_ context.Context, _ kube.Credentials, c kube.Call) (io.ReadCloser, error) {
	_, version, _ := strings.Cut(c.Path, "resourceVersion=")
	*w.asked = append(*w.asked, "watch "+version)
	time.Sleep(5 * time.Minute)
	return io.NopCloser(strings.NewReader(w.events[version])), nil
}

func TestFollowContinuesWithoutAList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []string
		api := watches{asked: &got, events: map[string]string{
			"7":  `{"type": "ADDED", "object": {"metadata": {"resourceVersion": "8"}}}`,
			"8":  `{"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": "20"}}}`,
			"20": `{"type": "ERROR", "object": {"code": 410}}`,
		}}
		err := kube.Follow(t.Context(), api, kube.Credentials{}, "/api/v1/nodes", func([]struct{}) {}, func(event string, _ struct{}) { got = append(got, event) })
		if want := []string{"list", "watch 7", "ADDED", "watch 8", "watch 20"}; err != nil || !slices.Equal(got, want) {
			t.Errorf("%q, %v; want %q", got, err, want)
		}
	})
}
