// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"maps"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/inventory"
)

// Observed is what a command has read from the cluster already.
type Observed struct {
	Facts map[string]facts.Facts
	// NoAPI is why no API server has listed the nodes, or nil.
	NoAPI error
	// Members are those of etcd, or nil if none has listed them.
	Members []etcd.Member
	// Compared is set if Sources.Differences has its results already. They then count without a failed probe.
	Compared bool
}

// Review is Look for commands that must not create anything, so it has no test pods. The installed hosts probe their
// own services, and the results are judged together with the other evidence.
func Review(ctx context.Context, inv inventory.Inventory, hosts Hosts, seen Observed, from Sources) []Issue {
	l := newLook(inv, hosts)
	l.sources, l.noAPI, l.facts = from, seen.NoAPI, map[string]facts.Facts{}
	for name, f := range seen.Facts {
		if f.Cluster == inv.Cluster && len(f.Installed) > 0 {
			l.facts[name] = f
		}
	}
	if len(l.facts) == 0 {
		return nil
	}
	if seen.Members != nil {
		l.status.Etcd = &etcd.MemberList{Members: seen.Members}
	}
	l.each(func(i int, h *Host) {
		if _, h.Asked = l.facts[h.Name]; h.Asked {
			_ = l.examine(ctx, i) // the host has just returned its facts, and those still count
			l.examined[i].Edited = l.examined[i].Edited || seen.Compared
		}
	})
	l.addProbes()
	l.addLostQuorum(maps.Clone(seen.Facts))
	l.conclude(ctx)
	return l.status.Issues()
}

// conclude adds the checks of the hosts and their differences from the inventory, and judges all findings.
func (l *look) conclude(ctx context.Context) {
	l.addChecks()
	judge(l.status.Hosts, l.noAPI != nil)
	if l.addDifferences(ctx) {
		judge(l.status.Hosts, l.noAPI != nil)
	}
}
