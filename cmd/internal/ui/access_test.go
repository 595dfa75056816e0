// SPDX-License-Identifier: Apache-2.0

package ui_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/testutil/uitest"
)

func TestOnlyTheUsersBrowserGetsIn(t *testing.T) {
	f := newFake(t, "berlin", 1)
	s := serve(t, f)
	first := <-s.links
	c := uitest.Login(t, first)
	next := <-s.links
	base, _ := url.Parse(c.Base)
	cookie := c.HTTP.Jar.Cookies(base)[0].String()
	stranger := &uitest.Client{HTTP: &http.Client{Transport: &http.Transport{}}}
	type header = map[string]string
	socket := c.Base + "terminal?cluster=berlin&namespace=shop&name=web-1&container=web"
	upgrade := func(origin string) header {
		return header{"Cookie": cookie, "Origin": origin, "Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA=="}
	}
	for name, try := range map[string]struct {
		method, url string
		header      header
	}{
		"no token":                  {"GET", c.Origin + "/", nil},
		"a used token":              {"GET", first, nil},
		"a wrong token":             {"GET", next + "A", nil},
		"the token by another name": {"GET", next, header{"Host": "evil.example:" + base.Port()}},
		"the prefix alone":          {"GET", c.Base, nil},
		"a file by the prefix":      {"GET", c.Base + "static/style.css", nil},
		"a wrong cookie":            {"GET", c.Base, header{"Cookie": cookie + "A"}},
		"the cookie alone":          {"GET", c.Origin + "/other/", header{"Cookie": cookie}},
		"an empty cookie":           {"GET", c.Origin + "/other/", header{"Cookie": "muster="}},
		"DNS rebinding":             {"GET", c.Base, header{"Cookie": cookie, "Host": "evil.example:" + base.Port()}},
		"an image on another port":  {"GET", c.Base, header{"Cookie": cookie, "Sec-Fetch-Site": "same-site"}},
		"a form on another port":    {"POST", c.Base, header{"Cookie": cookie, "Origin": "http://127.0.0.1:1"}},
		"a form without origin":     {"POST", c.Base, header{"Cookie": cookie}},
		"a socket of another port":  {"GET", socket, upgrade("http://127.0.0.1:1")},
		"a socket without origin":   {"GET", socket, upgrade("")},
	} {
		if p := stranger.Do(t, try.method, try.url, try.header); p.Status != http.StatusForbidden {
			t.Errorf("%s: status %d", name, p.Status)
		}
	}
	if f.tested.Load() != 0 {
		t.Error("a stranger has had a cluster tested")
	}
	p := stranger.Do(t, "GET", c.Base, header{"Cookie": "muster=planted; " + cookie})
	if policy := p.Header.Get("Content-Security-Policy"); p.Status != http.StatusOK || !strings.HasPrefix(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
		t.Errorf("with both secrets: status %d, policy %q", p.Status, policy)
	}
	if other := uitest.Login(t, next); other.Base == c.Base {
		t.Error("two browsers have the same session")
	}
	elsewhere, _ := url.Parse("http://127.0.0.1:1/")
	if sent := c.HTTP.Jar.Cookies(elsewhere); len(sent) > 0 || base.Hostname() != "127.0.0.1" {
		t.Errorf("another port of %s gets %v", base.Hostname(), sent)
	}
}
