// SPDX-License-Identifier: Apache-2.0

package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/inventory"
)

// Survival is what the loss of one more host would mean for the API now.
type Survival struct {
	// Survives reports whether the API serves on without any one host.
	Survives bool `json:"survives"`
	// Serves reports whether it serves now.
	Serves bool `json:"serves"`
	// Needed are the hosts without which the API does not serve.
	Needed []string `json:"needed"`
	// Reason is why, and what to do first.
	Reason string `json:"reason,omitempty"`
	// Zones has a sentence for each zone whose loss would cost etcd its quorum.
	Zones []string `json:"zones"`
	// ControlPlanes is how many the inventory has.
	ControlPlanes int `json:"controlPlanes"`
}

// SurvivalOf judges members of etcd and API servers as they are now.
func SurvivalOf(inv inventory.Inventory, members []etcd.Member, servers []APIServer) Survival {
	s := Survival{Needed: []string{}, Zones: []string{}, ControlPlanes: len(inv.WithRole(inventory.ControlPlane))}
	quorum := func(without string) bool {
		rest := slices.Clone(members)
		for i := range rest {
			rest[i].Healthy = rest[i].Healthy && rest[i].Name != without
		}
		return membership.Tolerates(rest) >= 0
	}
	// Clusters of earlier versions have no balancers, so an unknown state is no fault.
	serving := []balancer.State{balancer.Ready, balancer.Unknown}
	api := func(without string) bool {
		return slices.ContainsFunc(servers, func(a APIServer) bool { return slices.Contains(serving, a.State) && a.Host != without })
	}
	s.Serves = quorum("") && api("-") // no host has that name
	for _, h := range inv.Hosts {
		switch {
		case s.Serves && !quorum(h.Name):
			s.Needed, s.Reason = append(s.Needed, h.Name), quorumText(members)
		case s.Serves && !api(h.Name):
			s.Needed = append(s.Needed, h.Name)
			if s.Reason == "" {
				s.Reason = "no other API server is ready"
			}
		}
	}
	switch {
	case !quorum(""):
		s.Reason = quorumText(members)
	case !s.Serves:
		s.Reason = "no API server is ready"
	}
	s.Survives = s.Serves && len(s.Needed) == 0
	if s.Survives {
		s.Zones = append(s.Zones, membership.Zones(members, inv.FailureDomains())...)
	}
	return s
}

// quorumText returns how many voting members of etcd answer, how many have to, and which
// ones are down.
func quorumText(members []etcd.Member) string {
	up, all, down := query.Voters(members)
	if all == 1 && up == 1 {
		return "etcd has one member"
	}
	text := fmt.Sprintf("etcd has %d of %d members and needs %d", up, all, all/2+1)
	if len(down) > 0 {
		text += ": start or repair " + strings.Join(down, " or ") + " first"
	}
	return text
}

// String completes a sentence about the cluster, such as "The cluster survives the
// loss of one control plane".
func (s Survival) String() string {
	needed := strings.Join(s.Needed, " or ")
	switch {
	case !s.Serves:
		return "does not serve its API: " + s.Reason
	case s.Survives:
		return strings.Join(append([]string{"survives the loss of one control plane"}, s.Zones...), "; ")
	case s.ControlPlanes == 1 && len(s.Needed) == 1:
		return "has one control plane, " + needed
	case s.ControlPlanes == 1:
		return fmt.Sprintf("has one control plane, and would not survive the loss of %s: %s", needed, s.Reason)
	}
	return fmt.Sprintf("would not survive the loss of %s: %s", needed, s.Reason)
}
