// SPDX-License-Identifier: Apache-2.0

package importer

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/inventoryfile/draft"
	"github.com/muster-project/muster/inventory"
)

// host returns the entry of a host, which it adds if there is none yet. Two addresses under one name are two
// machines: both get an entry, and the name is reported as a fault.
func (r *reading) host(name string, addresses ...string) *draft.Host {
	i, known := r.named[name]
	if known && len(addresses) > 0 && len(r.Hosts[i].Address) > 0 {
		known = slices.Contains(addresses, r.Hosts[i].Address[0])
	}
	if !known {
		i = len(r.Hosts)
		r.named[name], r.Hosts = i, append(r.Hosts, draft.Host{Name: name})
	}
	if len(addresses) > 0 {
		r.Hosts[i].Address = addresses
	}
	return &r.Hosts[i]
}

// from adds a place in the current file to the comment of a host.
func (r *reading) from(h *draft.Host, place string) {
	h.Comment = strings.TrimPrefix(h.Comment+"; from "+r.source+", "+place, "; ")
}

func addRole(h *draft.Host, role inventory.Role) {
	if !slices.Contains(h.Roles, role) {
		h.Roles = append(h.Roles, role)
	}
}

func isAddress(s string) bool {
	_, err := netip.ParseAddr(s)
	return err == nil
}

func isPublic(address string) bool {
	a, _ := netip.ParseAddr(address) // a name is not
	return a.Is4() && a.IsGlobalUnicast() && !a.IsPrivate() && !netip.MustParsePrefix("100.64.0.0/10").Contains(a)
}

// addLabel adds a label, unless it follows from the host and its roles.
func addLabel(h *draft.Host, key, value string) {
	switch strings.TrimPrefix(key, "beta.") {
	case "kubernetes.io/hostname", "kubernetes.io/os", "kubernetes.io/arch", inventory.ControlPlane.Label(), inventory.Worker.Label(), masterLabel:
	case inventory.RegionLabel:
		h.Region = value
	case inventory.ZoneLabel:
		h.Zone = value
	case inventory.RackLabel:
		h.Rack = value
	default:
		if h.Labels == nil {
			h.Labels = make(map[string]string)
		}
		h.Labels[key] = value
	}
}

// addLabels adds labels that are written as key=value.
func addLabels(h *draft.Host, labels []string) {
	for _, label := range labels {
		key, value, _ := strings.Cut(label, "=")
		addLabel(h, key, value)
	}
}

// completeHosts adds what follows from all files together.
func (r *reading) completeHosts() {
	api, port, _ := net.SplitHostPort(text(r.Get("api", "endpoint"))) // empty without an endpoint
	for i := range r.Hosts {
		h := &r.Hosts[i]
		if r.etcd[h.Name] || len(r.etcd) == 0 && slices.Contains(h.Roles, inventory.ControlPlane) {
			addRole(h, inventory.Etcd)
		}
		slices.Sort(h.Roles)
		if len(h.Address) > 0 && h.SSH.Host == h.Address[0] {
			h.SSH.Host = ""
		}
		if slices.ContainsFunc(h.Address, isPublic) {
			r.Note("A public address became the address of a node. If the machine has another address behind NAT, write that as address, and the public one as ssh.host.")
		}
		if h.SSH.Port == 22 {
			h.SSH.Port = 0
		}
		if key := h.SSH.Key; key != "" && !filepath.IsAbs(key) && key[0] != '~' {
			r.Note("A relative ssh.key is resolved from the directory of the new file.")
		}
		if api != "" && port != apiPort && (api == h.Name || slices.Contains(h.Address, api)) {
			r.Set(net.JoinHostPort(api, apiPort), "api", "endpoint")
			r.Note(fmt.Sprintf("api.endpoint is the host %s, so its port is %s instead of %s.", h.Name, apiPort, port))
		}
	}
	switch {
	case len(r.Hosts) == 0:
		r.Leave("hosts", "the files have none; import the output of `kubectl get nodes -o yaml` as well, or write them into this file")
	case !slices.ContainsFunc(r.Hosts, func(h draft.Host) bool { return slices.Contains(h.Roles, inventory.Worker) }):
		r.Note("No host has the role worker, so ordinary pods cannot run. Add workers, or give that role to the control planes.")
	}
}

const apiPort = "6443"

// port names a setting for the port of the API servers, unless it is muster's.
func (r *reading) port(name, port string) {
	if port != "" && port != apiPort {
		r.Leave(name+": "+port, "muster's API servers listen on "+apiPort)
	}
}

// natural compares names so that node9 is before node10.
func natural(a, b string) int {
	text := func(s string) string { return strings.TrimRight(s, "0123456789") }
	number := func(s string) int { n, _ := strconv.Atoi(s[len(text(s)):]); return n }
	return cmp.Or(cmp.Compare(text(a), text(b)), cmp.Compare(number(a), number(b)), cmp.Compare(a, b))
}

// planeName matches the names of machines that get the control plane.
var planeName = regexp.MustCompile(`control|master|(^|[-.])cp([-.\d]|$)`)

// guessRoles assigns roles by the names of some machines.
func (r *reading) guessRoles(names map[string]bool) {
	var hosts []*draft.Host
	for i := range r.Hosts {
		if h := &r.Hosts[i]; len(h.Roles) == 0 && names[h.Name] {
			hosts = append(hosts, h)
		}
	}
	if len(hosts) == 0 {
		return
	}
	r.Note("The roles are guessed from the names of the machines.")
	for _, h := range hosts {
		switch {
		case slices.ContainsFunc(words(h.Name), notNode.MatchString):
			r.Note(h.Name + " has no role, as its name is not that of a node: delete it, or give it one.")
		case planeName.MatchString(h.Name):
			h.Roles = []inventory.Role{inventory.ControlPlane}
		case strings.Contains(h.Name, "etcd"):
			r.etcd[h.Name] = true
		default:
			h.Roles = []inventory.Role{inventory.Worker}
		}
	}
	for _, role := range []inventory.Role{inventory.ControlPlane, inventory.Worker} {
		if slices.ContainsFunc(r.Hosts, func(h draft.Host) bool { return slices.Contains(h.Roles, role) }) {
			continue
		}
		for _, h := range hosts {
			if len(h.Roles) > 0 { // not only a member of etcd
				h.Roles = append(h.Roles, role)
				if role == inventory.ControlPlane {
					break
				}
			}
		}
	}
}
