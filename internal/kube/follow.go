// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// StreamAPI also returns responses without an end, such as watches.
type StreamAPI interface {
	API
	Stream(ctx context.Context, as Credentials, c Call) (io.ReadCloser, error)
}

// Follow lists the objects of a path, which may have a query, and then passes on each event until
// its connection breaks, or the server no longer has the events. An event is ADDED, MODIFIED or DELETED.
// A watch that the server ends is continued without another list: if each node listed all nodes
// then, the load would grow with the square of their number.
func Follow[T any](ctx context.Context, api StreamAPI, as Credentials, path string, replace func([]T), update func(event string, object T)) error {
	all, version, err := Snapshot[T](Reader(ctx, api, as), path)
	if err != nil {
		return fmt.Errorf("list %s: %w", path, err)
	}
	replace(all)
	for {
		begun := time.Now()
		timeout := 5*time.Minute + rand.N(5*time.Minute) // nodes that have started together should not stay in step
		version, err = Watch(ctx, api, as, path, version, timeout, func(event string, object T) error {
			update(event, object)
			return nil
		})
		if err != nil && !errors.As(err, new(brokenError)) {
			return fmt.Errorf("watch %s: %w", path, err)
		}
		if version == "" || time.Since(begun) < shortWatch {
			return nil
		}
	}
}

// brokenError is the end of the connection of a watch, as when its server restarts.
type brokenError struct{ error }

// shortWatch is the time below which a watch is not continued: the caller pauses before the next attempt.
const shortWatch = 10 * time.Second

// Watch passes on the events of a path after a version, until the server ends the watch after timeout, or update
// returns an error. It returns the version from which to continue, or "" if there is none.
func Watch[T any](ctx context.Context, api StreamAPI, as Credentials, path, version string, timeout time.Duration, update func(event string, object T) error) (string, error) {
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	// Bookmarks keep the version recent.
	query := fmt.Sprintf("watch=1&allowWatchBookmarks=true&timeoutSeconds=%.0f&resourceVersion=%s", timeout.Seconds(), url.QueryEscape(version))
	stream, err := api.Stream(ctx, as, Call{Method: http.MethodGet, Path: path + separator + query})
	if err != nil {
		return "", err
	}
	defer stream.Close()
	dec := json.NewDecoder(stream)
	for {
		var event struct {
			Type   string
			Object json.RawMessage
		}
		var syntax *json.SyntaxError
		switch err := dec.Decode(&event); {
		case errors.As(err, &syntax):
			return "", err
		case errors.Is(err, io.EOF) && ctx.Err() == nil:
			return version, nil
		case err != nil:
			return "", brokenError{err}
		case event.Type == "ERROR": // the version is too old
			return "", nil
		}
		var head Any
		var object T
		if err := json.Unmarshal(event.Object, &object); err != nil {
			return "", fmt.Errorf("decode an event: %w", err)
		}
		_ = json.Unmarshal(event.Object, &head) // without a version, the objects are listed again
		version = head.Metadata.ResourceVersion
		if event.Type == "BOOKMARK" {
			continue
		}
		if err := update(event.Type, object); err != nil {
			return "", err
		}
	}
}
