// SPDX-License-Identifier: Apache-2.0

package protocol

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
)

// Repositories implements mirror.Store, as do the next four methods.
func (c Client) Repositories(ctx context.Context) ([]string, error) { return c.List(ctx, "") }

// List returns the files of a repository.
func (c Client) List(ctx context.Context, repository string) ([]string, error) {
	text, err := c.Get(ctx, repository)
	return strings.Fields(string(text)), err
}

// Get returns a file.
func (c Client) Get(ctx context.Context, path string) ([]byte, error) {
	return c.Do(ctx, http.MethodGet, FilesPath+path, "", nil)
}

// Put stores a file.
func (c Client) Put(ctx context.Context, path string, data []byte) error {
	_, err := c.Do(ctx, http.MethodPut, FilesPath+path, "", bytes.NewReader(data))
	return err
}

// Delete deletes a file.
func (c Client) Delete(ctx context.Context, path string) error {
	_, err := c.Do(ctx, http.MethodDelete, FilesPath+path, "", nil)
	return err
}

// Relay is the restic.Backend for a token.
type Relay struct {
	httputil.ReverseProxy
	failure atomic.Pointer[error]
}

// Relay returns a handler that passes restic's requests on to the node.
func (c Client) Relay(token string) *Relay {
	r := &Relay{}
	r.Transport, r.ErrorLog = c.transport, log.New(io.Discard, "", 0)
	r.Rewrite = func(p *httputil.ProxyRequest) {
		p.SetURL(&url.URL{Scheme: "https", Host: c.Address.String(), Path: TokenPath})
		p.Out.Header.Set("Authorization", "Bearer "+token)
	}
	r.ModifyResponse = func(response *http.Response) error {
		switch {
		case response.StatusCode == http.StatusInsufficientStorage || response.StatusCode == http.StatusUnauthorized:
			r.failure.Store(new(c.refusal(response)))
			response.Body, response.ContentLength = http.NoBody, 0
			response.Header.Del("Content-Length")
		case response.Request.Method != http.MethodDelete: // as of its lock, when restic gives up
			r.failure.Store(nil)
		}
		return nil
	}
	r.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, err error) {
		if !errors.Is(err, context.Canceled) {
			r.failure.Store(new(c.unreachable(err)))
		}
		w.WriteHeader(http.StatusBadGateway)
	}
	return r
}

// Failure returns why the last request was not served, or nil.
func (r *Relay) Failure() error {
	if err := r.failure.Load(); err != nil {
		return *err
	}
	return nil
}
