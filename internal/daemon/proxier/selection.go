// SPDX-License-Identifier: Apache-2.0

package proxier

import "slices"

// Reason is why an endpoint is used or not.
type Reason uint8

// The reasons. Those up to Leaving are for endpoints that are used.
const (
	Ready      Reason = iota // topology is not followed, or does not matter
	Hinted                   // ready, and meant for this node or zone
	Leaving                  // terminating but still serving, and no endpoint is ready
	NotReady                 // but others are
	Elsewhere                // Local policy, and it is on another node
	NotHinted                // ready, and meant for other nodes or zones
	NotServing               // no endpoint is ready, and this one is not serving
)

// Used reports whether the endpoint is used.
func (r Reason) Used() bool { return r <= Leaving }

func (r Reason) String() string {
	names := [...]string{
		"ready",
		"ready, and its hints name this node or zone",
		"it terminates but still serves, and no endpoint is ready",
		"not ready, and others are",
		"on another node, and the policy is Local",
		"its hints name other nodes or zones",
		"neither ready nor terminating and still serving",
	}
	if int(r) < len(names) {
		return names[r]
	}
	return "no reason"
}

// Topology is whether the hints of endpoints are followed, and why.
type Topology uint8

// The topologies.
const (
	NoHints     Topology = iota // no ready endpoint has any
	SomeWithout                 // not every ready endpoint has one
	NotForHere                  // none names this node or zone
	ByNode
	ByZone
)

func (t Topology) String() string {
	names := [...]string{
		"no: no ready endpoint has hints",
		"no: not every ready endpoint has hints",
		"no: no hint names this node or zone",
		"yes: hints for nodes",
		"yes: hints for zones",
	}
	if int(t) < len(names) {
		return names[t]
	}
	return "no"
}

// selection has the criteria by which endpoints of one port and family are
// selected for one node.
//
// Cluster policy uses ready endpoints with a hint for this node or zone; Local
// policy uses ready ones on this node. If none is ready, both use endpoints that
// terminate but still serve, so that the last pods of a rollout answer until they
// end (KEP 1669).
type selection struct {
	node, zone  string
	topology    Topology
	leaving     bool // no endpoint is ready
	leavingHere bool // no endpoint on this node is ready
}

// newSelection evaluates all endpoints. Hints are followed only if every ready
// endpoint has one and one of them is for this node or zone; hints for nodes
// precede those for zones (KEP 3015).
func newSelection(all []candidate, node, zone string) selection {
	s := selection{node: node, zone: zone, leaving: true, leavingHere: true}
	everyNode, everyZone, forNode, forZone, some := true, true, false, false, false
	for _, c := range all {
		if !c.Ready {
			continue
		}
		s.leaving = false
		s.leavingHere = s.leavingHere && !s.here(c)
		everyNode = everyNode && len(c.ForNodes) > 0
		everyZone = everyZone && len(c.ForZones) > 0
		forNode = forNode || slices.Contains(c.ForNodes, node)
		forZone = forZone || slices.Contains(c.ForZones, zone)
		some = some || len(c.ForNodes)+len(c.ForZones) > 0
	}
	switch {
	case everyNode && forNode:
		s.topology = ByNode
	case everyZone && forZone:
		s.topology = ByZone
	case !some:
		s.topology = NoHints
	case !everyNode && !everyZone:
		s.topology = SomeWithout
	default:
		s.topology = NotForHere
	}
	return s
}

func (s selection) here(c candidate) bool { return s.node != "" && c.Node == s.node }

// cluster returns the reason for one endpoint under Cluster policy.
func (s selection) cluster(c candidate) Reason {
	switch {
	case s.leaving:
		return standIn(c)
	case !c.Ready:
		return NotReady
	case s.topology == ByNode && slices.Contains(c.ForNodes, s.node), s.topology == ByZone && slices.Contains(c.ForZones, s.zone):
		return Hinted
	case s.topology == ByNode, s.topology == ByZone:
		return NotHinted
	}
	return Ready
}

// local returns the reason for one endpoint under Local policy.
func (s selection) local(c candidate) Reason {
	switch {
	case !s.here(c):
		return Elsewhere
	case s.leavingHere:
		return standIn(c)
	case !c.Ready:
		return NotReady
	}
	return Ready
}

// standIn returns the reason if no endpoint is ready.
func standIn(c candidate) Reason {
	if c.Serving && c.Terminating {
		return Leaving
	}
	return NotServing
}
