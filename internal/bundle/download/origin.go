// SPDX-License-Identifier: Apache-2.0

// Package download fetches release files, and checks them.
package download

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/poll"
)

// Origin is the source of release files: a directory or a web server.
type Origin struct {
	Client *http.Client // nil: one that refuses redirects from https to http

	dir string   // or
	url *url.URL // without a host, each path begins with its own
}

// MirrorVariable is the environment variable with the directory or URL of a mirror.
const MirrorVariable = "MUSTER_MIRROR"

// ErrBusy reports that a server has no answer for now.
var ErrBusy = errors.New("try again later")

// ErrNotFound reports that an origin lacks a file.
var ErrNotFound = errors.New("not found")

// Public returns the origin whose paths are addresses without "https://": the mirror, or else the internet.
func Public() (Origin, error) {
	mirror := os.Getenv(MirrorVariable)
	if mirror == "" {
		return Origin{url: &url.URL{Scheme: "https"}}, nil
	}
	o, err := Parse(mirror)
	if err != nil {
		return o, fmt.Errorf("$%s: %w", MirrorVariable, err)
	}
	return o, nil
}

func (o Origin) address(path string) *url.URL {
	base := *o.url
	if base.Host == "" {
		base.Host, path, _ = strings.Cut(path, "/")
	}
	return base.JoinPath(path)
}

func defaultClient() *http.Client { return &http.Client{CheckRedirect: stayEncrypted} }

// stayEncrypted refuses redirects from https to http.
func stayEncrypted(r *http.Request, via []*http.Request) error {
	if r.URL.Scheme == "http" && via[len(via)-1].URL.Scheme == "https" {
		return fmt.Errorf("the server redirects from https to http://%s", r.URL.Host)
	}
	if len(via) >= 10 {
		return errors.New("more than 10 redirects")
	}
	return nil
}

// Parse returns the origin that a directory or a URL names.
func Parse(from string) (Origin, error) {
	if !strings.Contains(from, "://") {
		info, err := os.Stat(from)
		if err != nil {
			return Origin{}, fmt.Errorf("release files: %w", err)
		}
		if !info.IsDir() {
			return Origin{}, fmt.Errorf("release files: %s is no directory", from)
		}
		return Origin{dir: from}, nil
	}
	u, err := url.Parse(from)
	if err != nil {
		return Origin{}, fmt.Errorf("release files: invalid URL: %w", withoutURL(err))
	}
	if u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return Origin{}, fmt.Errorf("release files: %s: want a directory, or a URL with http or https and a host", u.Redacted())
	}
	return Origin{url: u}, nil
}

// Insecure reports whether others could change files on the way. They could
// change the checksums beside the files too.
func (o Origin) Insecure() bool {
	if o.url == nil || o.url.Scheme == "https" || o.url.Hostname() == "localhost" {
		return false
	}
	address, err := netip.ParseAddr(o.url.Hostname())
	return err != nil || !address.IsLoopback()
}

// Name returns path in o for messages, without a password.
func (o Origin) Name(path string) string {
	if o.url == nil {
		return filepath.Join(o.dir, filepath.FromSlash(path))
	}
	return o.address(path).Redacted()
}

// open opens a file at an offset, and asks a busy server three times. A server may not support offsets: at is where
// the reader begins, offset or 0.
func (o Origin) open(ctx context.Context, path string, offset int64) (r io.ReadCloser, at int64, err error) {
	for wait := time.Second; ; wait *= 2 {
		if r, at, err = o.openOnce(ctx, path, offset); !errors.Is(err, ErrBusy) || wait > 2*time.Second || !poll.Sleep(ctx, wait) {
			return r, at, err
		}
	}
}

func (o Origin) openOnce(ctx context.Context, path string, offset int64) (r io.ReadCloser, at int64, err error) {
	if o.url == nil {
		r, err := o.openFile(path, offset)
		return r, offset, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, o.address(path).String(), nil)
	if err != nil {
		return nil, 0, fmt.Errorf("fetch %s: %w", o.Name(path), err)
	}
	// A file stored compressed would be decompressed on the way, and its
	// checksum is that of the stored one.
	req.Header.Set("Accept-Encoding", "identity")
	if offset > 0 {
		req.Header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	resp, err := cmp.Or(o.Client, defaultClient()).Do(req)
	if err != nil {
		return nil, 0, fmt.Errorf("fetch %s: %w", o.Name(path), withoutURL(err))
	}
	switch {
	case resp.StatusCode == http.StatusOK:
		return resp.Body, 0, nil
	case resp.StatusCode == http.StatusPartialContent && strings.HasPrefix(resp.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-", offset)):
		return resp.Body, offset, nil
	case resp.StatusCode == http.StatusRequestedRangeNotSatisfiable && offset > 0:
		// The local file is complete, or the file has changed.
		resp.Body.Close()
		return o.open(ctx, path, 0)
	}
	resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound {
		return nil, 0, fmt.Errorf("fetch %s: 404 %w", o.Name(path), ErrNotFound)
	}
	if resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode >= http.StatusInternalServerError {
		return nil, 0, fmt.Errorf("fetch %s: the server answers %s: %w", o.Name(path), resp.Status, ErrBusy)
	}
	return nil, 0, fmt.Errorf("fetch %s: the server answers %s", o.Name(path), resp.Status)
}

func (o Origin) openFile(path string, offset int64) (io.ReadCloser, error) {
	f, err := os.Open(o.Name(path))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("fetch %s: %w", o.Name(path), ErrNotFound)
	}
	if err != nil {
		return nil, fmt.Errorf("release files: %w", err)
	}
	if _, err := f.Seek(offset, io.SeekStart); err != nil {
		f.Close()
		return nil, fmt.Errorf("release files: %w", err)
	}
	return f, nil
}

// withoutURL removes the URL, which may contain a password, from an HTTP client's
// error.
func withoutURL(err error) error {
	var urlError *url.Error
	if errors.As(err, &urlError) {
		return urlError.Err
	}
	return err
}
