// SPDX-License-Identifier: Apache-2.0

// Package uitest is a client of `muster ui` for tests that need no browser.
package uitest

import (
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/muster-project/muster/internal/terminal"
)

// timeout is how long a page or a shell may take on a busy computer.
const timeout = 90 * time.Second

// Client has a session.
type Client struct {
	HTTP         *http.Client
	Origin, Base string // http://ADDRESS, and that with the session's prefix and a slash
}

// Login uses a link that the server has printed.
func Login(t testing.TB, link string) *Client {
	t.Helper()
	jar, _ := cookiejar.New(nil) // which has no error
	c := &Client{HTTP: &http.Client{Jar: jar, Transport: &http.Transport{}}}
	c.Origin, _, _ = strings.Cut(link, "/?")
	answer := c.Do(t, http.MethodGet, link, nil)
	prefix, ok := strings.CutPrefix(answer.Header.Get("Refresh"), "0; url=")
	if !ok {
		t.Fatalf("%s: %s", link, answer.HTML)
	}
	c.Base = c.Origin + prefix
	return c
}

// Page is an answer.
type Page struct {
	Status int
	Header http.Header
	HTML   string
}

// Do sends one request.
func (c *Client) Do(t testing.TB, method, url string, header map[string]string) Page {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range header {
		request.Header.Set(name, value)
	}
	request.Host = header["Host"]
	answer, err := c.HTTP.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return Page{answer.StatusCode, answer.Header, string(body)}
}

// Open returns a page once all of it has been read.
func (c *Client) Open(t testing.TB, path string) Page {
	t.Helper()
	p := c.Do(t, http.MethodGet, c.Base+path, nil)
	for limit := time.Now().Add(timeout); p.Pending(); {
		if time.Now().After(limit) {
			t.Fatalf("%s is still being read:\n%s", path, p.Text())
		}
		p = c.Do(t, http.MethodGet, c.Base+path, map[string]string{"Muster-Poll": "1"}) // the server waits a moment
	}
	return p
}

// Crawl opens the fleet's page and the pages that it leads to, the first one of each kind. It returns them by their paths
// without the query.
func (c *Client) Crawl(t testing.TB) map[string]Page {
	t.Helper()
	pages := map[string]Page{}
	link := regexp.MustCompile(`href="([a-z]+\?[^"]*)"`)
	for todo := []string{""}; len(todo) > 0; todo = todo[1:] {
		kind, _, _ := strings.Cut(todo[0], "?")
		if _, seen := pages[kind]; seen {
			continue
		}
		pages[kind] = c.Open(t, todo[0])
		for _, found := range link.FindAllStringSubmatch(pages[kind].HTML, -1) {
			todo = append(todo, html.UnescapeString(found[1]))
		}
	}
	return pages
}

// Pending reports whether some of the page is being read.
func (p Page) Pending() bool { return strings.Contains(p.HTML, `id="sections" data-pending`) }

// Text returns the text of the page's sections, with a line for each row.
func (p Page) Text() string {
	_, body, _ := strings.Cut(p.HTML, `<div id="sections"`)
	var out strings.Builder
	for line := range strings.Lines(regexp.MustCompile(`<[^>]*>`).ReplaceAllString("<"+body, " ")) {
		if words := strings.Fields(html.UnescapeString(line)); len(words) > 0 {
			out.WriteString(strings.Join(words, " ") + "\n")
		}
	}
	return out.String()
}

// Shell is the WebSocket of a terminal.
type Shell struct {
	*websocket.Conn
	scrolled string
}

// Shell opens a terminal of 80 by 24 characters. query is that of its page.
func (c *Client) Shell(t testing.TB, query string) *Shell {
	t.Helper()
	dialer := websocket.Dialer{Jar: c.HTTP.Jar}
	socket, answer, err := dialer.DialContext(t.Context(), "ws"+strings.TrimPrefix(c.Base, "http")+"terminal?"+query, http.Header{"Origin": {c.Origin}})
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	t.Cleanup(func() { socket.Close() })
	s := &Shell{Conn: socket}
	s.Send(t, terminal.Input{Columns: 80, Rows: 24})
	return s
}

// Send sends messages of a browser.
func (s *Shell) Send(t testing.TB, inputs ...terminal.Input) {
	t.Helper()
	for _, in := range inputs {
		if err := s.WriteJSON(in); err != nil {
			t.Fatal(err)
		}
	}
}

// Enter types a line.
func (s *Shell) Enter(t testing.TB, line string) {
	t.Helper()
	s.Send(t, terminal.Input{Text: line}, terminal.Input{Key: "Enter"})
}

// Await waits for a frame with a text, also in the lines that have left the screen, or as the reason of its end.
func (s *Shell) Await(t testing.TB, want string) {
	t.Helper()
	_ = s.SetReadDeadline(time.Now().Add(timeout)) // a read has the error
	for shown := ""; ; {
		var f terminal.Frame
		if err := s.ReadJSON(&f); err != nil {
			t.Fatalf("wait for %q: %v\n%s", want, err, shown)
		}
		s.scrolled += join(f.Scrolled)
		if f.End == "" {
			shown = s.scrolled + join(f.Screen)
		}
		if shown += f.End; strings.Contains(shown, want) {
			return
		}
	}
}

func join(lines []terminal.Line) string {
	var text strings.Builder
	for _, l := range lines {
		text.WriteString(l.String() + "\n")
	}
	return text.String()
}
