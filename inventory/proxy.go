// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"
)

// Proxy is the web proxy through which containerd pulls images from outside
// registries. No other program uses it: all other connections stay inside the
// cluster.
type Proxy struct {
	HTTP, HTTPS string   // URLs for registries with http and with https; empty: none
	Except      []string // hosts, domains and CIDRs that are reached directly, sorted
}

func (p *Proxy) keys() []key {
	return []key{
		{"http", field(&p.HTTP, (*reader).proxyURL), "", "proxy URL for HTTP connections"},
		{"https", field(&p.HTTPS, (*reader).proxyURL), "", "proxy URL for HTTPS connections"},
		{"except", items(&p.Except, (*reader).exception).inOneLine(), "", "hosts, domains and CIDRs that bypass the proxy"},
	}
}

func (r *reader) proxy(v value) Proxy {
	var p Proxy
	if s := follow(v.node).Value; s == MusterProxy || s == KubeProxy || s == NoProxy {
		r.fault(v.path, "write network: {proxy: "+s+"}: this key is the web proxy for pulling images", "%q is a service proxy", s)
		return p
	}
	r.section(v, p.keys())
	slices.Sort(p.Except)
	p.Except = slices.Compact(p.Except)
	return p
}

// proxyURL reads a URL that Go's net/http accepts as a proxy.
func (r *reader) proxyURL(v value) string {
	s := r.text(v)
	if s == "" {
		return ""
	}
	u, err := url.Parse(s)
	switch {
	case err != nil || !slices.Contains([]string{"http", "https", "socks5"}, u.Scheme) || u.Hostname() == "":
		r.fault(v.path, "write it as http://proxy.example.org:3128", "not the URL of a proxy")
	case u.User != nil:
		r.fault(v.path, "put it into a drop-in of containerd.service on the hosts instead", "a user name or password in this file would appear in every plan")
	default:
		return s
	}
	return ""
}

func (r *reader) exception(v value) string {
	s := r.text(v)
	if s != "" && !isException(s) {
		r.fault(v.path, "write registry.example.org, .example.org or 192.0.2.0/24", "%q is not a host, a domain or a CIDR", s)
		return ""
	}
	return s
}

// isException reports whether s can be an element of NO_PROXY
// (golang.org/x/net/http/httpproxy).
func isException(s string) bool {
	if _, err := netip.ParsePrefix(s); err == nil {
		return true
	}
	if _, err := netip.ParseAddr(s); err == nil {
		return true
	}
	return len(content.IsDNS1123Subdomain(strings.TrimPrefix(s, "."))) == 0
}
