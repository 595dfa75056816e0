// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"encoding/json"
	"net/netip"
	"slices"

	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// APIServer is an API server as the nodes' balancers see it.
type APIServer struct {
	Host    string         `json:"host"` // empty if the inventory has none with this address
	Address netip.AddrPort `json:"address"`
	State   balancer.State `json:"state"` // the best that a node reports
	Reason  string         `json:"reason,omitempty"`
	ReadyOn int            `json:"readyOn"` // nodes on which it is ready
	Nodes   int            `json:"nodes"`   // nodes that reported its state
}

// balancer returns what a node's balancer reports, or nil if that has not been updated
// for two minutes. find compares its age with the clock of the host.
func (l *look) balancer(ctx context.Context, host string) []balancer.ServerStatus {
	ctx, cancel := context.WithTimeout(ctx, query.Timeout)
	defer cancel()
	out, err := l.hosts.Run(ctx, host, "find", templates.BalancerStatusPath, "-mmin", "-2", "-exec", "cat", "{}", ";")
	var status balancer.Status
	if err != nil || json.Unmarshal(out, &status) != nil {
		return nil // the state of its unit explains that
	}
	return status.Servers
}

// apiServers joins what the balancers report. It begins with the inventory's API
// servers, of which each one is unknown until a node reports it.
func apiServers(inv inventory.Inventory, reports [][]balancer.ServerStatus) []APIServer {
	var all []APIServer
	for _, h := range inv.WithRole(inventory.ControlPlane) {
		all = append(all, APIServer{Host: h.Name, Address: netip.AddrPortFrom(h.Address, units.APIPort), State: balancer.Unknown})
	}
	for _, s := range slices.Concat(reports...) {
		i := slices.IndexFunc(all, func(a APIServer) bool { return a.Address == s.Address })
		if i < 0 {
			i = len(all)
			all = append(all, APIServer{Address: s.Address, State: balancer.Unknown})
		}
		all[i].add(s)
	}
	// Balancers remember the address of a host that has left for some time.
	return slices.DeleteFunc(all, func(a APIServer) bool { return a.Host == "" && a.State == balancer.Dead })
}

func (a *APIServer) add(s balancer.ServerStatus) {
	if s.State.Order() < a.State.Order() {
		a.State, a.Reason = s.State, s.Reason
	}
	a.Nodes++
	if s.State == balancer.Ready {
		a.ReadyOn++
	}
}

// explainAPIServers adds findings about API servers that no node has as ready, and about
// nodes that do not reach one that others reach.
func (l *look) explainAPIServers() {
	for _, a := range l.status.APIServers {
		if a.Host == "" || a.Nodes == 0 {
			continue
		}
		if a.State != balancer.Ready {
			l.host(a.Host).foundFirst(diagnose.NotServing(string(a.State) + reasonAfter(a.Reason)))
			continue
		}
		for i, report := range l.balancers {
			for _, s := range report {
				if s.Address == a.Address && s.State == balancer.Dead {
					l.status.Hosts[i].found(diagnose.CutOff(a.Host, a.Address, s.Reason))
				}
			}
		}
	}
	for i, report := range l.balancers {
		h := &l.status.Hosts[i]
		if h.has(fault.APICutOff) && !slices.ContainsFunc(report, func(s balancer.ServerStatus) bool { return s.State != balancer.Dead }) {
			h.found(diagnose.About("", fault.APIIsolated, "this host cannot connect to any API server, although other hosts can"))
		}
	}
}

func reasonAfter(reason string) string {
	if reason == "" {
		return ""
	}
	return ", " + reason
}
