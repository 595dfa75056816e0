// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"slices"
	"sync"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/inventory"
)

// askMembers begins to ask for the members of etcd. A dead member delays the answer by seconds, which must not
// come on top of the wait for its host. The result of await is nil if no member has answered before its context ends.
func (l *look) askMembers(ctx context.Context) (await func(context.Context) *etcd.MemberList) {
	ctx, cancel := context.WithCancel(ctx)
	answer := make(chan *etcd.MemberList, 1)
	go func() {
		defer close(answer)
		hosts := inventory.Names(l.cluster.WithRole(inventory.Etcd))
		if list, err := (query.Etcd{Runner: l.hosts, Hosts: hosts}).Members(ctx); err == nil {
			answer <- &list
		}
	}()
	return func(ctx context.Context) *etcd.MemberList {
		defer cancel()
		if len(l.answering(inventory.Etcd)) == 0 {
			return nil
		}
		select {
		case list := <-answer:
			return list
		case <-ctx.Done():
			return nil
		}
	}
}

// controlPlane asks hosts that have answered already for the nodes, the backups and the versions of the API.
func (l *look) controlPlane(ctx context.Context, members func(context.Context) *etcd.MemberList) {
	ctx, cancel := context.WithTimeout(ctx, query.Timeout)
	defer cancel()
	ctx, stop := l.time.during(ctx, askingServers)
	defer stop()
	var asked sync.WaitGroup
	asked.Go(func() {
		l.nodes, l.noAPI = query.Nodes(ctx, l.cluster.Inventory, l.answering(inventory.ControlPlane), l.hosts)
	})
	asked.Go(func() { l.status.Etcd = members(ctx) })
	asked.Go(func() { l.backups(ctx) })
	asked.Go(func() {
		l.servers = query.APIVersions(ctx, l.cluster.Inventory, l.answering(inventory.ControlPlane), l.hosts)
		for _, v := range l.servers {
			if query.Emulates(v) {
				l.status.ReturnsTo = v.Emulated
			}
		}
	})
	asked.Wait()
	l.status.APIServers = apiServers(l.cluster.Inventory, l.balancers)
	if l.status.Etcd != nil {
		s := SurvivalOf(l.cluster.Inventory, l.status.Etcd.Members, l.status.APIServers)
		l.status.Survival = &s
	}
}

// answering returns the hosts of a role on which the cluster is installed and that
// answered.
func (l *look) answering(r inventory.Role) []string {
	var hosts []string
	for i, h := range l.status.Hosts {
		if h.Asked && !h.Bare() && l.cluster.Hosts[i].Has(r) {
			hosts = append(hosts, h.Name)
		}
	}
	return hosts
}

// host returns a host's status; the inventory has the host.
func (l *look) host(name string) *Host {
	return &l.status.Hosts[slices.IndexFunc(l.status.Hosts, func(h Host) bool { return h.Name == name })]
}

// foundFirst adds a finding unless others, or units that do not run, explain it.
func (h *Host) foundFirst(f *diagnose.Finding) {
	if len(h.Findings) == 0 && len(h.Units) == 0 {
		h.found(f)
	}
}

// explainControlPlane adds what the members of etcd and the balancers report of each
// host, where the host itself has not said it.
func (l *look) explainControlPlane() {
	if l.status.Etcd != nil {
		for _, h := range l.cluster.WithRole(inventory.Etcd) {
			i := slices.IndexFunc(l.status.Etcd.Members, func(m etcd.Member) bool { return m.Name == h.Name })
			if i < 0 {
				l.host(h.Name).foundFirst(diagnose.NoMember())
				continue
			}
			l.host(h.Name).foundFirst(diagnose.Member(l.status.Etcd.Members[i]))
			l.host(h.Name).found(diagnose.Database(l.status.Etcd.Members[i]))
		}
	}
	l.explainAPIServers()
}

// FirstCertificate returns the host whose certificate is the first to expire; ok reports
// whether a host returned any.
func (s Status) FirstCertificate() (first Host, ok bool) {
	for _, h := range s.Hosts {
		if h.CertificateEnds != nil && (!ok || h.CertificateEnds.Before(*first.CertificateEnds)) {
			first, ok = h, true
		}
	}
	return first, ok
}
