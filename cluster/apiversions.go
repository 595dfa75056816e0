// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/muster-project/muster/diagnose"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
	"github.com/muster-project/muster/upgrade"
)

// APIVersion is the version of an API server.
type APIVersion struct {
	Version string // such as 1.37.3
	// Emulated is the minor version whose APIs it has, such as 1.36: that of its own version,
	// or an older one as long as an upgrade can be undone.
	Emulated string
}

// apiVersions returns the versions of the API servers on the named hosts that answer.
func apiVersions(ctx context.Context, inv inventory.Inventory, control []string, r Runner) map[string]APIVersion {
	all := make(map[string]APIVersion)
	var mu sync.Mutex
	var asked sync.WaitGroup
	for _, host := range control {
		asked.Go(func() {
			out, err := get(ctx, inv, []string{host}, r, upgrade.VersionPath)
			if err != nil {
				return // it is not running
			}
			if v, err := parseAPIVersion(host, out); err == nil {
				mu.Lock()
				defer mu.Unlock()
				all[host] = v
			}
		})
	}
	asked.Wait()
	return all
}

// parseAPIVersion decodes the answer of an API server to upgrade.VersionPath.
func parseAPIVersion(host string, answer []byte) (APIVersion, error) {
	server, err := upgrade.ParseAPIServer(host, answer)
	if err != nil {
		return APIVersion{}, err
	}
	v := APIVersion{strings.TrimPrefix(server.Version, "v"), minorOf(server.Version)}
	var emulation struct{ EmulationMajor, EmulationMinor string }
	if err := json.Unmarshal(answer, &emulation); err == nil && emulation.EmulationMinor != "" {
		v.Emulated = emulation.EmulationMajor + "." + emulation.EmulationMinor
	}
	return v, nil
}

// explainVersions adds findings about programs that violate the version skew policy, or have another version
// than the newest API server. The inventory's version does not count: it changes before an upgrade.
func (l *look) explainVersions() {
	var running []upgrade.Component
	var servers []string
	for _, h := range l.status.Hosts {
		if v, answers := l.servers[h.Name]; answers {
			running, servers = append(running, upgrade.Component{Host: h.Name, Program: upgrade.APIServer, Version: v.Version}), append(servers, v.Version)
		}
		if h.Version != "" {
			running = append(running, upgrade.Component{Host: h.Name, Program: upgrade.Kubelet, Version: strings.TrimPrefix(h.Version, "v")})
		}
	}
	violates := make(map[upgrade.Component]bool)
	for _, err := range errtree.Flatten(upgrade.Skew(running)) {
		var skew *upgrade.SkewError
		if errors.As(err, &skew) {
			violates[skew.Component] = true
			l.host(skew.Component.Host).found(diagnose.VersionSkew(skew))
		}
	}
	newest := latest(servers)
	for _, c := range running {
		if newest != "" && c.Version != newest && !violates[c] {
			l.host(c.Host).found(diagnose.OtherVersion(string(c.Program), c.Version, newest))
		}
	}
}

// pending reports whether the API server has the APIs of an older version, to which the
// cluster can return.
func (v APIVersion) pending() bool { return minorOf(v.Version) != v.Emulated }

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
		v := APIVersion{f.APIServer.Version, cmp.Or(f.APIServer.Emulated, minorOf(f.APIServer.Version))}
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
	return latest(all)
}

// emulate returns what the API servers of the inventory's version emulate, so that the cluster
// can return to the version that has written the data.
func (s State) emulate(inv inventory.Inventory) templates.Emulation {
	if written := s.written(inv); written != "" && later(minorOf(inv.Kubernetes), written) {
		return templates.Emulation(written)
	}
	return ""
}

// PreviousVersion returns the version of Kubernetes before the last upgrade: the latest one on
// the control planes that is older than the programs that run, or than the inventory's version
// if an upgrade to that has begun. It returns "" if there is none.
func (c *Cluster) PreviousVersion(s State) string {
	var installed, running, before []string
	for _, name := range c.ControlPlanes() {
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
		if later(latest(running), v) {
			before = append(before, v)
		}
	}
	return latest(before)
}

// minorOf returns the minor version of a release, such as 1.37, or "" for another text.
func minorOf(release string) string {
	v, err := version.ParseGeneric(release)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%d.%d", v.Major(), v.Minor())
}

// later reports whether a version is later than another one. A text that is no version is
// earlier than all.
func later(a, b string) bool {
	v, err := version.ParseGeneric(a)
	if err != nil {
		return false
	}
	other, err := version.ParseGeneric(b)
	return err != nil || v.GreaterThan(other)
}

// LaterMinor reports whether a version of Kubernetes or etcd is of a later minor release than another one.
// A version that is not known is not.
func LaterMinor(a, b string) bool { return later(minorOf(a), minorOf(b)) }

// latest returns the latest of some versions, or "" if there is none.
func latest(versions []string) string {
	found := ""
	for _, v := range versions {
		if later(v, found) {
			found = v
		}
	}
	return found
}
