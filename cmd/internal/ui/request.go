// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/inventory"
)

// page is a kind of page.
type page struct {
	path  string
	tab   string   // the entry of the menu that it belongs to
	needs []string // parameters that name an object
	build func(*request)
}

// clusterPages returns the pages about one cluster. The first one of each tab is in the menu.
func clusterPages() []page {
	return []page{
		{"overview", "Overview", nil, overviewPage},
		{"hosts", "Hosts", nil, hostsPage},
		{"host", "Hosts", []string{"host"}, hostPage},
		{"journal", "Hosts", []string{"host", "unit"}, journalPage},
		{"etcd", "etcd", nil, etcdPage},
		{"backups", "Backups", nil, backupsPage},
		{"certificates", "Certificates", nil, certificatesPage},
		{"releases", "Releases", nil, releasesPage},
		{"runs", "Runs", nil, runsPage},
		{"run", "Runs", []string{"id"}, runPage},
		{"workloads", "Workloads", nil, workloadsPage},
		{"pods", "Pods", nil, podsPage},
		{"pod", "Pods", []string{"namespace", "name"}, podPage},
		{"log", "Pods", []string{"namespace", "name", "container"}, logPage},
		{"shell", "Pods", []string{"namespace", "name", "container"}, shellPage},
		{"services", "Services", nil, servicesPage},
		{"service", "Services", []string{"namespace", "name"}, servicePage},
		{"events", "Events", nil, eventsPage},
	}
}

// request is a request for a page, with the view that is built for it.
type request struct {
	*server
	view
	path    string
	query   url.Values
	fleet   []fleet.Cluster
	cluster fleet.Cluster  // of all pages but the fleet's
	host    inventory.Host // that the query names
	now     time.Time
	reads   reads
	pending []chan struct{}
}

const (
	// renderTimeout is how long a page waits for its readings, so that quick ones need no second request.
	renderTimeout = 250 * time.Millisecond
	// pollHeader marks a request for what has been read since the last one. It reads nothing again.
	pollHeader = "Muster-Poll"
)

// reads is which readings a request begins.
type reads int

const (
	readOld reads = iota // those that are missing, or no longer current
	readAll
	readNone
)

// handler serves a page. A POST reads all of it again.
func (s *server) handler(p page) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		which := readOld
		switch {
		case r.Method == http.MethodPost:
			s.build(p, r.URL.Query(), readAll)
			w.Header().Set("Location", "./"+p.path+"?"+r.URL.Query().Encode())
			w.WriteHeader(http.StatusSeeOther)
			return
		case r.Header.Get(pollHeader) != "":
			which = readNone
		}
		built := s.build(p, r.URL.Query(), which)
		if built.await(r.Context()) {
			built = s.build(p, r.URL.Query(), readNone)
		}
		s.render(w, built.view)
	})
}

// await waits a moment for the readings, and reports whether there were any to wait for.
func (r *request) await(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, renderTimeout)
	defer cancel()
	for _, done := range r.pending {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
	return len(r.pending) > 0
}

// build returns a request with its view, which may be that of an error.
func (s *server) build(p page, query url.Values, which reads) *request {
	r := &request{server: s, path: p.path, query: query, now: time.Now(), reads: which}
	for key := range query {
		query.Set(key, strings.TrimSpace(query.Get(key)))
	}
	switch err := r.resolve(p); {
	case err == nil:
		p.build(r)
	case len(p.needs) == 0 && r.Tabs != nil: // only a field of the form is wrong
		r.refuseWithForm(p, err)
	default:
		r.refuse(err)
	}
	r.Pending = len(r.pending) > 0
	return r
}

// objectName matches names of objects and units. They become parts of paths of the API, where a slash would lead to
// Secrets, and of command lines.
var objectName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$`)

// resolve checks the query, and finds the cluster and the host that it names.
func (r *request) resolve(p page) (err error) {
	if r.fleet, err = r.server.fleet(); err != nil || p.path == "" {
		return err
	}
	i := slices.IndexFunc(r.fleet, func(c fleet.Cluster) bool { return c.Name == r.query.Get("cluster") })
	if i < 0 {
		return fmt.Errorf("no inventory has a cluster %q", r.query.Get("cluster"))
	}
	r.cluster = r.fleet[i]
	r.Cluster = link{Text: r.cluster.Name, URL: r.to("overview")}
	if r.cluster.Err != nil {
		return r.cluster.Err
	}
	for _, other := range clusterPages() {
		if !slices.ContainsFunc(r.Tabs, func(l link) bool { return l.Text == other.tab }) {
			r.Tabs = append(r.Tabs, link{Text: other.tab, URL: r.to(other.path), Current: other.tab == p.tab})
		}
	}
	r.Title = p.tab
	var errs []error
	for _, key := range []string{"namespace", "name", "container", "host", "unit", "id"} {
		if value := r.query.Get(key); (value != "" || slices.Contains(p.needs, key)) && !objectName.MatchString(value) {
			errs = append(errs, fmt.Errorf("%q is not a valid %s", value, key))
		}
	}
	if name, ok := r.query.Get("host"), false; name != "" {
		if r.host, ok = r.cluster.Inventory.Host(name); !ok {
			errs = append(errs, fmt.Errorf("%s has no host %q", r.cluster.File, name))
		}
	}
	return errors.Join(errs...)
}

// refuse makes the view that of an error.
func (r *request) refuse(err error) {
	r.Title, r.status = "This page cannot be shown", http.StatusNotFound
	r.section("Reason").note(bad, "", errorLines(err)...)
}

// refuseWithForm is refuse with the form of a page, so that it can be corrected. It reads nothing.
func (r *request) refuseWithForm(p page, err error) {
	r.reads = readNone
	p.build(r)
	r.Sections, r.pending, r.status = nil, nil, http.StatusNotFound
	r.section("Reason").note(bad, "", errorLines(err)...)
}

// render sends a view. Characters that reorder text or are invisible are replaced, whatever their source.
func (s *server) render(w http.ResponseWriter, v view) {
	var out bytes.Buffer
	if err := s.templates.ExecuteTemplate(&out, "page.html", v); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(max(v.status, http.StatusOK))
	_, _ = w.Write(bytes.Map(func(c rune) rune { // the browser may have left
		if c != '\n' && c != '\t' && unicode.IsControl(c) || c > unicode.MaxLatin1 && unicode.Is(unicode.Bidi_Control, c) {
			return unicode.ReplacementChar
		}
		return c
	}, out.Bytes()))
}

// to returns the URL of a page of the request's cluster. pairs are names and values of parameters.
func (r *request) to(path string, pairs ...string) string { return pageURL(r.cluster, path, pairs...) }

func pageURL(c fleet.Cluster, path string, pairs ...string) string {
	query := url.Values{"cluster": {c.Name}}
	for pair := range slices.Chunk(pairs, 2) {
		query.Set(pair[0], pair[1])
	}
	return path + "?" + query.Encode()
}

// with returns the URL of the request with another value of a parameter.
func (r *request) with(key, value string) string {
	query, _ := url.ParseQuery(r.query.Encode()) // a copy
	query.Set(key, value)
	return "./" + r.path + "?" + query.Encode()
}

// source is something that can be read from a cluster.
type source[T any] struct {
	key     []string      // what it is, with all that read depends on
	current time.Duration // how long it is not read again; 0 is shortly
	read    func(context.Context, Cluster) (T, error)
}

// shortly is how long most readings are current.
const shortly = 5 * time.Second

// start returns the state of a source's reading, which begins if it has to.
func (from source[T]) start(r *request, c fleet.Cluster, queue bool) result {
	open, maxAge := r.Open, max(from.current, shortly)
	if r.reads == readAll {
		maxAge = 0
	}
	got := r.readings.get(wish{
		key: c.File + "\x00" + strings.Join(from.key, "\x00"), maxAge: maxAge, poll: r.reads == readNone, queue: queue,
		read: func(ctx context.Context) (any, error) {
			opened, done, err := open(c)
			if err != nil {
				return nil, err
			}
			defer done()
			return from.read(ctx, opened)
		},
	})
	if got.done != nil {
		r.pending = append(r.pending, got.done)
	}
	return got
}

// show adds a section that has the state of a source's reading. fill is called only with a value that was read, so
// no page can take "could not read" for "there is none".
func (from source[T]) show(r *request, title string, fill func(*section, T)) {
	s, got := r.section(title), from.start(r, r.cluster, false)
	s.stamp(got, r.now)
	if got.err != nil {
		s.note(bad, "This could not be read", errorLines(got.err)...)
	} else if value, ok := got.value.(T); ok {
		fill(s, value)
	}
}
