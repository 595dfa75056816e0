// SPDX-License-Identifier: Apache-2.0

package health

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/preflight"
)

// installed returns the hosts that have answered and have a cluster.
func (l *look) installed() []string {
	var all []string
	for _, h := range l.status.Hosts {
		if h.Asked && !h.Bare() {
			all = append(all, h.Name)
		}
	}
	return all
}

func (l *look) readFacts(ctx context.Context, names []string) {
	if hosts, ok := l.hosts.(examiner); ok {
		ctx, cancel := context.WithTimeout(ctx, query.PodTimeout)
		defer cancel()
		l.facts, _ = hosts.Facts(ctx, names) // a host that returns none has failed its probes too
	}
}

// findObjects marks a control plane as edited if an object is missing. Programs that have a watch notice a deleted role only later.
func (l *look) findObjects(ctx context.Context) {
	agents, ok := l.hosts.(query.Getter)
	i := slices.IndexFunc(l.cluster.Hosts, func(h inventory.Host) bool {
		_, serves := l.servers[h.Name]
		return serves
	})
	if !ok || i < 0 || l.sources.Objects == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, query.Timeout)
	defer cancel()
	var requests errgroup.Group
	requests.SetLimit(8)
	for _, path := range l.sources.Objects(l.facts) {
		requests.Go(func() error {
			_, err := agents.Get(ctx, l.cluster.Hosts[i].Name, l.cluster.AsAdmin(), path)
			return err
		})
	}
	if requests.Wait() != nil {
		l.examined[i].Edited = true
	}
}

// compareEarly runs beside the test pods. If they wait for their timeouts, no time may be left after them.
func (l *look) compareEarly(ctx context.Context) {
	var hosts []string
	for i := range l.status.Hosts {
		if l.differs(i) {
			hosts = append(hosts, l.status.Hosts[i].Name)
		}
	}
	if len(hosts) > 0 && l.sources.Differences != nil {
		l.differences = l.sources.Differences(ctx, hosts)
	}
}

// differs reports whether a host has shown by itself that it is not as its last run has left it.
func (l *look) differs(i int) bool { return l.examined[i].Edited || len(l.status.Hosts[i].Units) > 0 }

// addChecks adds what would stop an install or the pods' traffic. The other warnings of preflight are advice.
func (l *look) addChecks() {
	counts := map[string]bool{"forwarding": true}
	for _, c := range preflight.Explain() {
		if c.Severity == preflight.Error && c.Name != "cluster" { // which is fault.OtherMark
			counts[c.Name] = true
		}
	}
	for _, c := range preflight.Check(l.cluster.Inventory, l.facts, nil) {
		if l.facts[c.Host].MarkLost {
			f := diagnose.About("", fault.OtherMark, c.Measured)
			f.Remedy = c.Remedy
			l.host(c.Host).found(f)
		} else if counts[c.Check] {
			f := diagnose.About(c.Check, fault.HostCheck, "check "+c.Check+": "+c.Measured, "wanted: "+c.Wanted)
			f.Remedy = c.Remedy
			l.host(c.Host).found(f)
		}
	}
}

// factsOfAll returns the facts of the hosts that have answered. Those of a bare host are empty.
func (l *look) factsOfAll() map[string]facts.Facts {
	known := map[string]facts.Facts{}
	maps.Copy(known, l.facts)
	for _, h := range l.status.Hosts {
		if h.Bare() {
			known[h.Name] = facts.Facts{}
		}
	}
	return known
}

// addLostQuorum changes known, which has the facts of the hosts that have answered.
func (l *look) addLostQuorum(known map[string]facts.Facts) {
	if l.noAPI == nil || l.status.Etcd == nil {
		return
	}
	if survivor, f := LostQuorum(l.status.Etcd.Members, known); f != nil {
		l.host(survivor).found(f)
		return
	}
	for _, h := range l.status.Hosts {
		if !h.Asked {
			known[h.Name] = facts.Facts{}
		}
	}
	if survivor, f := LostQuorum(l.status.Etcd.Members, known); f != nil {
		l.host(survivor).found(diagnose.About("", fault.QuorumDown, "etcd has no quorum, because too many of its hosts are unreachable"))
	}
}

// LostQuorum returns a finding if so many members of etcd have lost their data that starting them cannot restore
// the quorum, and a host that still has the data.
func LostQuorum(members []etcd.Member, known map[string]facts.Facts) (survivor string, _ *diagnose.Finding) {
	var empty []string
	for _, m := range members {
		switch f, asked := known[m.Name]; {
		case m.Learner || !asked:
		case f.Database || m.Healthy:
			survivor = cmp.Or(survivor, m.Name)
		default:
			empty = append(empty, m.Name)
		}
	}
	if _, all, _ := query.Voters(members); survivor == "" || all-len(empty) > all/2 {
		return "", nil
	}
	f := diagnose.About("", fault.QuorumLost, fmt.Sprintf("etcd cannot regain its quorum: its data is lost on %s, and is left on %s", prose.ShortList(empty), survivor))
	f.Remedy = strings.ReplaceAll(f.Remedy, "HOST", survivor)
	return survivor, f
}

// addLostData reports that no member of etcd has data. The backup shows that there were some, unlike in an interrupted install.
func (l *look) addLostData() {
	members := l.cluster.WithRole(inventory.Etcd)
	mayHaveData := func(h inventory.Host) bool {
		f, known := l.facts[h.Name]
		return !known || f.Database
	}
	if l.noAPI != nil && l.status.Backup != nil && !slices.ContainsFunc(members, mayHaveData) {
		l.host(members[0].Name).found(diagnose.About("", fault.DataLost, "no etcd member has any data"))
	}
}

// explainErased gives the remedy for a lost disk to the bare hosts on which a kubelet has run, and names their volumes.
func (l *look) explainErased() {
	for _, h := range l.status.Hosts {
		bare := slices.IndexFunc(h.Findings, func(f diagnose.Finding) bool { return f.Fault == fault.NotInstalled })
		if bare < 0 || h.Version == "" {
			continue
		}
		f := &h.Findings[bare]
		f.Remedy = fmt.Sprintf("the host is a node of the cluster, so it has lost its disk or was reinstalled: run `muster replace %s`", h.Name)
		var claims []string
		for _, v := range l.status.Volumes {
			if v.Node == h.Name {
				claims = append(claims, v.Claim)
			}
		}
		if len(claims) > 0 {
			f.Evidence = []string{"its local volumes: " + prose.ShortList(claims)}
			f.Remedy += ", which also restores the volumes that have a backup"
		}
	}
}

// addUnlisted reports, on a control plane, the hosts without a row that muster has installed or whose nodes are not ready.
func (l *look) addUnlisted(members []etcd.Member) {
	abandoned := query.Abandoned(l.cluster.Inventory, l.nodes, members)
	control := l.answering(inventory.ControlPlane)
	for _, name := range l.status.Unlisted {
		switch node, isNode := l.nodes[name]; {
		case len(control) == 0:
		case isNode && !node.Ready():
			l.host(control[0]).found(diagnose.About(name, fault.NodeUnlisted, "node "+name+" is NotReady, and the inventory does not have it"))
		case slices.Contains(abandoned, name):
			l.host(control[0]).found(diagnose.About(name, fault.NodeUnlisted, "the inventory does not have "+name+", which keeps its pods and credentials, and gets no upgrades"))
		}
	}
}

// addDifferences compares the cluster with its inventory if that may explain a finding, and reports whether it has.
func (l *look) addDifferences(ctx context.Context) bool {
	unexplained := func(f diagnose.Finding) bool {
		return f.CausedBy == nil && f.Severity == fault.Error && f.Fault.Class() != fault.Root && f.Fault.Class() != fault.Suspect
	}
	var hosts []string
	for i, h := range l.status.Hosts {
		if l.differs(i) || slices.ContainsFunc(h.Findings, unexplained) {
			hosts = append(hosts, h.Name)
		}
	}
	if len(hosts) == 0 || l.sources.Differences == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 2*query.Timeout)
	defer cancel()
	found := l.sources.Differences(ctx, hosts)
	for i, h := range l.status.Hosts {
		for _, f := range slices.Concat(l.differences[h.Name], found[h.Name]) {
			if !h.Bare() && !h.has(fault.OtherRelease) {
				l.status.Hosts[i].found(f)
			}
		}
	}
	return true
}
