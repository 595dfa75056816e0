// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/http/httpproxy"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/phases"
)

// network is one of the cluster's networks.
type network struct {
	netip.Prefix
	whose string // pods or services
}

func networksOf(s subject) []network {
	var all []network
	for _, p := range s.inventory.Network.Pods {
		all = append(all, network{p, "pods"})
	}
	for _, p := range s.inventory.Network.Services {
		all = append(all, network{p, "services"})
	}
	return all
}

// maxEvidence is the most items in one finding: a routing daemon may have thousands of
// routes.
const maxEvidence = 5

func some(all []string) string { return someOf(all, len(all)) }

// someOf is some for a list with total items, of which first has at least those that are shown.
func someOf(first []string, total int) string {
	if more := total - maxEvidence; more > 0 {
		first = append(slices.Clone(first[:maxEvidence]), fmt.Sprintf("and %d more", more))
	}
	return strings.Join(first, "; ")
}

// overlaps finds routes and addresses that the host uses and that are in one of the
// cluster's networks, which would take precedence. On a host of a cluster these are the
// cluster's own.
func overlaps(s subject) string {
	if s.facts.Cluster != "" || !s.host.IsNode() {
		return ""
	}
	var found []string
	left := leftDevices(s)
	for _, n := range networksOf(s) {
		add := func(what string) {
			found = append(found, fmt.Sprintf("%s lies in the %s' %s", what, n.whose, n.Prefix))
		}
		for _, r := range s.facts.Routes {
			if n.Contains(r.To.Addr()) && r.To.Bits() >= n.Bits() && !slices.Contains(left, r.Device) {
				add("route " + routeText(r))
			}
		}
		for _, a := range s.facts.Addresses {
			if inside(n, a) && !slices.Contains(left, s.facts.Links[a]) {
				add(fmt.Sprintf("address %s of %s", a, s.facts.Links[a]))
			}
		}
		for _, server := range s.facts.Servers {
			if inside(n, server) {
				add("name server " + server)
			}
		}
		if inside(n, s.facts.Client) {
			add("this computer, as the host sees it: " + s.facts.Client)
		}
	}
	return some(found)
}

func inside(n network, address string) bool {
	a, err := netip.ParseAddr(address)
	return err == nil && n.Contains(a.Unmap())
}

func routeText(r facts.Route) string {
	text := r.To.String()
	if r.Via != "" {
		text += " via " + r.Via
	}
	return text + " dev " + r.Device
}

// wideRoutes finds routes to larger networks that contain one of the cluster's. It ignores
// routes such as 0.0.0.0/1, which VPNs use as default routes.
func wideRoutes(s subject) string {
	if s.facts.Cluster != "" || !s.host.IsNode() {
		return ""
	}
	var found []string
	for _, n := range networksOf(s) {
		for _, r := range s.facts.Routes {
			if r.To.Bits() > 3 && r.To.Bits() < n.Bits() && r.To.Contains(n.Addr()) {
				found = append(found, fmt.Sprintf("route %s holds the %s' %s", routeText(r), n.whose, n.Prefix))
			}
		}
	}
	return some(found)
}

// loops finds name servers with a loopback address. In a pod that is the pod itself:
// CoreDNS would forward queries to itself, detects that, and exits.
func loops(s subject) string {
	if !s.host.IsNode() {
		return ""
	}
	var found []string
	for _, server := range s.facts.Servers {
		if facts.Loopback(server) {
			found = append(found, fmt.Sprintf("nameserver %s in %s", server, s.facts.Resolver))
		}
	}
	return strings.Join(found, ", ")
}

// proxied finds addresses of the cluster that programs would connect to through a
// proxy. Only logins read /etc/environment; services do not.
func proxied(s subject, logins bool) string {
	var found []string
	for _, p := range s.facts.Proxies {
		if (p.Source == "/etc/environment") != logins {
			continue
		}
		missing, known := s.scans.notExcepted[p.Except]
		if !known {
			missing = some(notExcepted(s, p.Except))
			s.scans.notExcepted[p.Except] = missing
		}
		if missing != "" {
			found = append(found, fmt.Sprintf("%s in %s, where NO_PROXY lacks %s", strings.Join(p.Variables, ", "), p.Source, missing))
		}
	}
	return strings.Join(found, "; ")
}

// notExcepted returns the addresses of the cluster that are not in except, a value of
// NO_PROXY. It parses the value as Go programs do.
func notExcepted(s subject, except string) []string {
	proxy := (&httpproxy.Config{HTTPSProxy: "http://proxy.invalid", NoProxy: except}).ProxyFunc()
	var addresses []netip.Addr
	for _, h := range s.inventory.Hosts {
		addresses = append(addresses, h.Addresses()...)
	}
	if first, err := (phases.Cluster{Inventory: s.inventory}).ServiceIP(1); err == nil {
		addresses = append(addresses, first...)
	}
	var missing []string
	for _, a := range addresses {
		to, err := proxy(&url.URL{Scheme: "https", Host: netip.AddrPortFrom(a, units.APIPort).String()})
		if to != nil || err != nil {
			missing = append(missing, a.String())
		}
	}
	return missing
}
