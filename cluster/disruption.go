// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/plan"
)

// Disruption returns one sentence about a plan that may restart a member of etcd or an
// API server while another one is down: what is, what would be, and what comes first.
// It is empty if none is down or no other may be restarted. The plan's lane keeps these
// from being restarted in any case.
func Disruption(s State, p plan.Plan) string {
	up, all, silent := query.Voters(s.Members)
	down := slices.DeleteFunc(union(p.Slots[plan.ControlPlane].Down, silent), s.isPlainWorker)
	about := func(t plan.Task) bool { return t.Lane == plan.ControlPlane && !slices.Contains(down, t.About()) }
	if len(down) == 0 || !slices.ContainsFunc(p.Tasks, about) {
		return ""
	}
	who := strings.Join(down, " and ")
	text := who + " is down, and no other control plane is restarted until it is back"
	if len(down) > 1 {
		text = who + " are down, and no other control plane is restarted until they are back"
	}
	if len(silent) > 0 {
		text = fmt.Sprintf("etcd has %d of %d members and needs %d, and a restart of another one would leave %d", up, all, all/2+1, max(up-1, 0))
	}
	away := slices.DeleteFunc(slices.Clone(down), func(host string) bool { _, asked := s.Facts[host]; return asked })
	unrepaired := func(host string) bool {
		return !slices.ContainsFunc(p.Tasks, func(t plan.Task) bool { return t.About() == host })
	}
	empty := slices.IndexFunc(down, func(host string) bool { return unrepaired(host) && s.Facts[host].Cluster == "" })
	switch {
	case len(away) > 0:
		return fmt.Sprintf("%s: start %s first", text, strings.Join(away, " and "))
	case empty >= 0:
		return fmt.Sprintf("%s: run `muster replace %s` next", text, down[empty])
	case slices.ContainsFunc(down, unrepaired):
		return fmt.Sprintf("%s: run `muster apply %s` first", text, strings.Join(down, " "))
	}
	return fmt.Sprintf("%s: this run repairs %s first", text, who)
}

// isPlainWorker reports whether a host is a Ready node that has never been a control plane or an etcd member. If it
// gains such a role, its lane counts it as down, although nothing has failed.
func (s State) isPlainWorker(host string) bool {
	f, asked := s.Facts[host]
	member := slices.ContainsFunc(s.Members, func(m etcd.Member) bool { return m.Name == host })
	return asked && s.Nodes[host].Ready() && !f.Served && !f.Database && !member
}
