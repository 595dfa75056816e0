// SPDX-License-Identifier: Apache-2.0

// Package apiuse finds the deprecated APIs that clients of an API server request, and which
// clients these are.
//
// An API server has a metric with the deprecated APIs that were requested since it was
// started, without the clients, and marks these requests in its audit log (MonitorRequest in
// k8s.io/apiserver/pkg/endpoints/metrics). Some requests are in one of the two only: the
// log also has those from before the start, and the audit policy leaves some out, by default
// those for leases and events.
//
// The package runs on hosts, as the log has up to a gigabyte and the result a few lines.
package apiuse

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/metrics"
)

// API is a version of a resource.
type API struct {
	Group       string `json:",omitempty"` // empty for core
	Version     string
	Resource    string
	Subresource string `json:",omitempty"`
}

func (a API) String() string {
	text := a.Version + " " + a.Resource
	if a.Group != "" {
		text = a.Group + "/" + text
	}
	if a.Subresource != "" {
		text += "/" + a.Subresource
	}
	return text
}

// Use is a deprecated API that was requested.
type Use struct {
	API
	// Removed is the first release without the API, such as "1.37"; empty if it stays.
	Removed string `json:",omitempty"`
	// Clients are those in the audit log, with the latest request first, and More is how
	// many others there are.
	Clients []Client `json:",omitempty"`
	More    int      `json:",omitempty"`
	// Internal is how many requests are from Kubernetes' own programs, which an upgrade
	// replaces.
	Internal int `json:",omitempty"`
}

// Client is a program that has requested an API.
type Client struct {
	User     string
	Program  string // as it names itself, such as kubectl/v1.36.3
	Requests int
	Last     time.Time
}

// Report has the deprecated APIs that were requested from one API server, by name.
type Report struct {
	Uses []Use
	// Since is the time of the first event in the part of the audit log that was read; zero
	// if there is none.
	Since time.Time `json:",omitzero"`
}

// requested is the metric with the APIs.
const requested = "apiserver_requested_deprecated_apis"

// logTimeout is how long the audit log is read. A core decompresses all of it in less.
const logTimeout = 20 * time.Second

// Read returns what an API server's metrics, in the text format, and its audit log have. The
// log has the given path, with former logs beside it. Read begins with the newest one, and
// ends at a file that it cannot read, or after 20 seconds.
func Read(ctx context.Context, text []byte, log string) Report {
	c := collector{}
	for l := range metrics.Labels(text, requested) {
		u := c.use(API{l["group"], l["version"], l["resource"], l["subresource"]})
		u.removed, u.current = l["removed_release"], true
	}
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	return c.report(c.logs(ctx, log))
}

// Merge returns what several API servers have reported as one report. Since is the latest
// one of theirs, and zero if one has no log.
func Merge(reports ...Report) Report {
	c := collector{}
	var since time.Time
	for i, r := range reports {
		for _, of := range r.Uses {
			u := c.use(of.API)
			u.removed = cmp.Or(u.removed, of.Removed)
			u.internal += of.Internal
			u.more = max(u.more, of.More) // they may be the same
			for _, by := range of.Clients {
				u.request(by)
			}
		}
		if i == 0 || r.Since.IsZero() || !since.IsZero() && r.Since.After(since) {
			since = r.Since
		}
	}
	return c.report(since)
}

// collector collects uses.
type collector map[API]*use

type use struct {
	removed string
	// current is set if removed is from the metrics, and latest is the time of the request
	// that it is from otherwise: an earlier release may have announced another one.
	current bool
	latest  time.Time

	internal, more int
	clients        map[who]*Client
}

type who struct{ user, program string }

// use returns the entry of an API, and creates it if it is missing.
func (c collector) use(a API) *use {
	if c[a] == nil {
		c[a] = &use{clients: make(map[who]*Client)}
	}
	return c[a]
}

// Clients name their programs themselves, so one may have any number of names. maxClients of
// an API are kept in memory, and maxReported returned.
const (
	maxClients  = 1000
	maxReported = 20
)

// request adds the requests of a client.
func (u *use) request(by Client) {
	key := who{by.User, by.Program}
	known := u.clients[key]
	switch {
	case known != nil:
		known.Requests += by.Requests
		if by.Last.After(known.Last) {
			known.Last = by.Last
		}
	case len(u.clients) < maxClients:
		u.clients[key] = &by
	}
}

func (c collector) report(since time.Time) Report {
	r := Report{Since: since}
	for a, u := range c {
		clients := u.sorted()
		n := min(len(clients), maxReported)
		r.Uses = append(r.Uses, Use{API: a, Removed: u.removed, Internal: u.internal, Clients: clients[:n:n], More: len(clients) - n + u.more})
	}
	slices.SortFunc(r.Uses, func(a, b Use) int { return cmp.Compare(a.String(), b.String()) })
	return r
}

// sorted returns the clients with the latest request first.
func (u *use) sorted() []Client {
	var all []Client
	for _, c := range u.clients {
		all = append(all, *c)
	}
	slices.SortFunc(all, func(a, b Client) int {
		return cmp.Or(b.Last.Compare(a.Last), cmp.Compare(a.User, b.User), cmp.Compare(a.Program, b.Program))
	})
	return all
}

// String returns the client with the number of its requests.
func (c Client) String() string {
	requests := "1 request"
	if c.Requests != 1 {
		requests = fmt.Sprintf("%d requests, the last", c.Requests)
	}
	return fmt.Sprintf("%s with %s (%s on %s)", c.User, cmp.Or(c.Program, "a program without a name"), requests, c.Last.UTC().Format(TimeFormat))
}

// TimeFormat is the format of times in messages, which are in UTC.
const TimeFormat = "2006-01-02 15:04 UTC"
