// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"
)

// DNS is what the cluster's DNS answers besides the names of Services and pods.
type DNS struct {
	Upstream []netip.AddrPort            // none: the name servers of the hosts
	Zones    map[string][]netip.AddrPort // name servers by domain
	Hosts    map[string][]netip.Addr     // addresses by name
	// ConfigMap is one in kube-system that others may edit. Its keys *.override are imported into CoreDNS' server
	// block, and *.server after it.
	ConfigMap string
}

func (d *DNS) keys() []key {
	return []key{
		{"upstream", field(&d.Upstream, (*reader).nameServers).inOneLine(), "", "name servers for names outside the cluster; default: the hosts' name servers"},
		{"zones", byDomain(&d.Zones, "corp.example: [10.0.0.2]", (*reader).nameServers), "", "name servers for particular domains, by domain"},
		{"hosts", byDomain(&d.Hosts, "db.corp.example: [10.0.0.7]", (*reader).dnsAddresses), "", "static records: IP addresses, by host name"},
		{"configMap", field(&d.ConfigMap, (*reader).dnsConfigMap), "",
			"ConfigMap in kube-system with your own CoreDNS configuration, under keys that end in .server or .override"},
	}
}

func (r *reader) dnsConfigMap(v value) string {
	name := r.dnsName(v)
	if name == "coredns" {
		r.fault(v.path, "write coredns-custom", "muster writes this ConfigMap")
	}
	return name
}

// byDomain binds a mapping whose keys are DNS names.
func byDomain[T any](to *map[string][]T, example string, read func(*reader, value) []T) binding {
	return field(to, func(r *reader, v value) map[string][]T {
		all := make(map[string][]T)
		r.entries(v, "DNS names", example, func(name string, v value) {
			all[name] = read(r, v)
			if len(content.IsDNS1123Subdomain(name)) > 0 {
				r.fault(v.path, "write it in lower case, without a star and without a dot at its end", "invalid DNS name %q", name)
			} else if len(all[name]) == 0 && r.clean(v.path) {
				r.fault(v.path, "write it as "+example, "no address")
			}
		})
		return orNil(all)
	})
}

func (r *reader) dnsAddresses(v value) (all []netip.Addr) {
	r.list(v, func(v value) {
		text := r.text(v)
		a, err := netip.ParseAddr(text)
		if text != "" && (err != nil || a.Zone() != "") {
			r.fault(v.path, "", "%q is not an IP address", text)
		}
		all = append(all, a)
	})
	return all
}

// maxNameServers is the limit of CoreDNS (plugin/forward/setup.go).
const maxNameServers = 15

func (r *reader) nameServers(v value) (all []netip.AddrPort) {
	r.list(v, func(v value) {
		text := r.text(v)
		server, _ := netip.ParseAddrPort(text)
		if a, err := netip.ParseAddr(text); err == nil {
			server = netip.AddrPortFrom(a, 53)
		}
		switch a := server.Addr().Unmap(); {
		case text == "":
		case server.Port() == 0 || server.Addr().Zone() != "":
			r.fault(v.path, "write it as 10.0.0.2 or 10.0.0.2:5353", "invalid name server address %q", text)
		case a.IsLoopback() || a.IsUnspecified():
			r.fault(v.path, "write an address that pods reach", "in a pod, %s is the cluster's DNS itself", a)
		default:
			all = append(all, server)
		}
	})
	if len(all) > maxNameServers {
		r.fault(v.path, "", "more than %d name servers", maxNameServers)
	}
	return all
}

// checkDNS refuses zones that would never be asked, and loops.
func checkDNS(r *reader, f file) {
	network := f.inv.Network
	loops := func(path string, servers []netip.AddrPort) {
		for _, services := range network.Services {
			own := services.Addr()
			for range 10 { // phases.DNSIndex
				own = own.Next()
			}
			if slices.Contains(servers, netip.AddrPortFrom(own, 53)) {
				r.fault(path, "remove it", "%s is the cluster's DNS itself", own)
			}
		}
	}
	loops("dns.upstream", f.inv.Settings.DNS.Upstream)
	for zone, servers := range f.inv.Settings.DNS.Zones {
		path := child("dns.zones", zone)
		if loops(path, servers); strings.HasSuffix("."+zone, "."+network.Domain) {
			r.fault(path, "remove it", "the cluster itself answers for %s", network.Domain)
		}
	}
}
