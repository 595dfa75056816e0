// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/leave"
)

// revocable returns an error if it is not known whose certificates are refused: a new
// list would accept those again.
func (s State) revocable() error {
	if s.NoRevocations == nil {
		return nil
	}
	return fmt.Errorf("read the list of revoked certificates: %w", s.NoRevocations)
}

// revoked adds to c what its API servers refuse, once the named hosts have joined.
func (s State) revoked(c phases.Cluster, joining []string) phases.Cluster {
	nodes := slices.AppendSeq(slices.Clone(joining), maps.Keys(s.Nodes))
	if s.Nodes == nil {
		nodes = inventory.Names(c.Hosts)
	}
	c.Departures = s.Revocations
	c.Revoked = pki.Refused(s.Revocations, nodes, s.Time)
	for _, r := range s.Revocations {
		if _, is := s.Nodes[r.Node]; !is && slices.Contains(joining, r.Node) && s.Time.Before(r.Until) {
			c.Returning = append(c.Returning, r.Node)
		}
	}
	present := union(nodes, s.memberNames(c.Inventory))
	c.Reused = make(map[string]time.Time)
	for _, r := range s.Revocations {
		if _, is := slices.BinarySearch(present, r.Node); is {
			c.Reused[r.Node] = r.Time()
		} else if r.User == "" {
			c.Gone = append(c.Gone, r.Node)
		}
	}
	// A cluster that has never run refuses nothing.
	c.RevokedUnknown = s.NoRevocations != nil && slices.ContainsFunc(slices.Collect(maps.Values(s.Facts)), func(f facts.Facts) bool {
		return f.Serves || f.Database
	})
	return c
}

// memberNames returns the hosts with a member of etcd, or those that should have one if
// etcd does not list them.
func (s State) memberNames(inv inventory.Inventory) []string {
	if s.Members == nil {
		return inventory.Names(inv.WithRole(inventory.Etcd))
	}
	var all []string
	for _, m := range s.Members {
		all = append(all, m.Name)
	}
	return all
}

// certificates returns the fingerprints of the certificates that machines of a name
// have had, of those that left before, too.
func (s State) certificates(host string) []string {
	all := certstep.NotedFingerprints(s.Nodes[host].Metadata.Annotations)
	for _, r := range s.Revocations {
		if r.Node == host && s.Time.Before(r.Until) {
			all = union(all, r.Certificates)
		}
	}
	return all
}

// after returns the state once hosts have left.
func (s State) after(gone []leave.Host) State {
	s.Nodes, s.Revocations, s.Members = maps.Clone(s.Nodes), slices.Clone(s.Revocations), slices.Clone(s.Members)
	for _, h := range gone {
		delete(s.Nodes, h.Name)
		s.Members = slices.DeleteFunc(s.Members, func(m etcd.Member) bool { return m.Name == h.Name })
		s.Revocations = slices.DeleteFunc(s.Revocations, func(r pki.Revocation) bool { return r.Node == h.Name })
		s.Revocations = append(s.Revocations, h.Revocation)
	}
	return s
}
