// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"strings"

	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
)

// tooSmall finds a control plane with fewer resources than a cluster with some 30 pods on each node needs.
func tooSmall(s subject) string {
	hosts := s.inventory.Planned()
	if !s.host.Has(inventory.ControlPlane) || hosts <= inventory.Sizes()[0].Hosts {
		return ""
	}
	var found []string
	if want := 1024 + 14*hosts; s.facts.MemoryMiB < want {
		found = append(found, fmt.Sprintf("%d MiB where %d hosts need %d", s.facts.MemoryMiB, hosts, want))
	}
	if want := 2 + hosts/150; s.facts.CPUs < want {
		found = append(found, fmt.Sprintf("%s where %d hosts need %d", prose.Plural(s.facts.CPUs, "CPU"), hosts, want))
	}
	return strings.Join(found, "; ")
}

// sharedFate finds a member of etcd whose zone or rack has so many that the others have no quorum without them,
// although the cluster has hosts elsewhere.
func sharedFate(s subject) string {
	if !s.host.Has(inventory.Etcd) {
		return ""
	}
	members, domains := s.inventory.WithRole(inventory.Etcd), s.inventory.FailureDomains()
	own, together, elsewhere := domains[s.host.Name], 0, false
	for _, h := range s.inventory.Hosts {
		if domains[h.Name] != own {
			elsewhere = true
		} else if h.Has(inventory.Etcd) {
			together++
		}
	}
	return unless(own == "" || !elsewhere || len(members) == 1 || together <= len(members)/2, fmt.Sprintf("%d of %d members are in %s", together, len(members), own))
}
