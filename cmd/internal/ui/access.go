// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"net/http"
	"strings"
	"sync"
)

// access lets only the user's own browser in.
//
// The token of a link is exchanged, once, for a session, which is two secrets: a prefix of all paths, and a cookie
// for that prefix. A cookie alone would not do, as browsers send it to all ports of a host (RFC 6265, 8.5), where
// other users may listen. A prefix alone would be on every screenshot.
type access struct {
	address string // 127.0.0.1:PORT
	options Options
	next    http.Handler

	mu       sync.Mutex
	token    string
	sessions map[string]string // cookies by prefix
}

const cookieName = "muster"

// newAccess announces the first link.
func newAccess(address string, o Options, next http.Handler) *access {
	a := &access{address: address, options: o, next: next, sessions: map[string]string{}}
	o.Logf("Open this link in a browser; it works once. Press Ctrl-C to stop the server.")
	a.announce()
	return a
}

func (a *access) announce() {
	a.token = rand.Text()
	a.options.Link("http://" + a.address + "/?token=" + a.token)
}

func (a *access) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	for name, value := range map[string]string{
		"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self' ws://" + a.address +
			"; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
		"Cache-Control": "no-store", "X-Content-Type-Options": "nosniff", "Referrer-Policy": "same-origin",
		"Cross-Origin-Opener-Policy": "same-origin", "Cross-Origin-Resource-Policy": "same-origin",
	} {
		w.Header().Set(name, value)
	}
	prefix, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	switch {
	case r.Host != a.address: // DNS rebinding
		http.Error(w, "muster ui answers only as "+a.address, http.StatusForbidden)
	case r.URL.Path == "/" && r.Method == http.MethodGet && a.exchange(w, r.URL.Query().Get("token")):
	case !a.sameOrigin(r):
		http.Error(w, "This request is from another site.", http.StatusForbidden)
	case !a.hasSession(r, prefix):
		http.Error(w, "Open the last link that `muster ui` has printed. Each link works once.", http.StatusForbidden)
	default:
		http.StripPrefix("/"+prefix, a.next).ServeHTTP(w, r)
	}
}

// exchange begins a session, and reports whether the token was right.
func (a *access) exchange(w http.ResponseWriter, token string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !equal(token, a.token) {
		return false
	}
	prefix, secret := rand.Text(), rand.Text()
	a.sessions[prefix] = secret
	a.options.Logf("A browser has used the link. This one is for another browser:")
	a.announce()
	http.SetCookie(w, &http.Cookie{Name: cookieName, Value: secret, Path: "/" + prefix + "/", HttpOnly: true, SameSite: http.SameSiteStrictMode})
	// A redirect would count as a request of the site that has shown the link, such as a terminal in a browser.
	w.Header().Set("Refresh", "0; url=/"+prefix+"/")
	fmt.Fprintf(w, `<!doctype html><html lang="en"><title>muster</title><a href="/%s/">Continue to muster</a></html>`, prefix)
	return true
}

// sameOrigin reports whether a request is from these pages, or from the user. Browsers send Origin with each POST
// and WebSocket. Sec-Fetch-Site is same-site for another port.
func (a *access) sameOrigin(r *http.Request) bool {
	if origin := r.Header.Get("Origin"); origin != "" || r.Method != http.MethodGet || r.Header.Get("Upgrade") != "" {
		return origin == "http://"+a.address
	}
	site := r.Header.Get("Sec-Fetch-Site")
	return site == "" || site == "none" || site == "same-origin"
}

func (a *access) hasSession(r *http.Request, prefix string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	secret, ok := a.sessions[prefix]
	for _, c := range r.CookiesNamed(cookieName) { // a page on another port can add some
		if ok && equal(c.Value, secret) {
			return true
		}
	}
	return false
}

func equal(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }
