// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"

	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// servers returns the versions of the API servers, by host: of those that answer or, if none
// does, of those that are installed and have worked. Servers that a restore or a switchover has
// stopped count only if all were stopped.
func (s State) servers(inv inventory.Inventory) map[string]APIVersion {
	if len(s.APIServers) > 0 {
		return s.APIServers
	}
	installed, enabled := make(map[string]APIVersion), make(map[string]APIVersion)
	for _, h := range inv.WithRole(inventory.ControlPlane) {
		f := s.Facts[h.Name]
		if !f.Served || f.APIServer.Version == "" {
			continue
		}
		v := APIVersion{Version: f.APIServer.Version, Emulated: cmp.Or(f.APIServer.Emulated, query.MinorOf(f.APIServer.Version))}
		installed[h.Name] = v
		if f.APIServer.Enabled {
			enabled[h.Name] = v
		}
	}
	if len(enabled) > 0 {
		return enabled
	}
	return installed
}

// silent reports whether no API server has listed the nodes.
func (s State) silent() bool { return s.Nodes == nil }

// written returns the minor version whose API servers can read all data in etcd, or "" if no
// API server is known: the latest one whose APIs a server has.
func (s State) written(inv inventory.Inventory) string {
	var all []string
	for _, v := range s.servers(inv) {
		all = append(all, v.Emulated)
	}
	return query.Latest(all)
}

// emulate returns what the API servers of the inventory's version emulate, so that the cluster
// can return to the version that has written the data.
func (s State) emulate(inv inventory.Inventory) templates.Emulation {
	if written := s.written(inv); written != "" && query.Later(query.MinorOf(inv.Kubernetes), written) {
		return templates.Emulation(written)
	}
	return ""
}

// versionBefore returns the version of Kubernetes before the last upgrade: the latest one on
// the control planes that is older than the programs that run, or than the inventory's version
// if an upgrade to that has begun. It returns "" if there is none.
func (c *Cluster) versionBefore(s State) string {
	var installed, running, before []string
	for _, name := range c.Inventory.ControlPlanes() {
		installed = append(installed, s.Facts[name].Kubernetes...)
	}
	for _, p := range s.running(c.Inventory) {
		running = append(running, p.Version)
	}
	for _, v := range installed {
		if v == c.Inventory.Kubernetes {
			running = append(running, v)
		}
	}
	for _, v := range installed {
		if query.Later(query.Latest(running), v) {
			before = append(before, v)
		}
	}
	return query.Latest(before)
}

// LaterMinor reports whether a version of Kubernetes or etcd is of a later minor release than another one.
// A version that is not known is not.
func LaterMinor(a, b string) bool { return query.Later(query.MinorOf(a), query.MinorOf(b)) }
