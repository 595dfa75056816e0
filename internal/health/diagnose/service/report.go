// SPDX-License-Identifier: Apache-2.0

package service

import "github.com/muster-project/muster/internal/health/diagnose"

// Report is how a Service is; it is what `muster diagnose service -o json` prints.
type Report struct {
	Schema  string `json:"schema"`
	Service string `json:"service"` // NAMESPACE/NAME
	// Works reports whether no link is broken. Links that were not tested are skipped.
	Works bool   `json:"works"`
	Links []Link `json:"links"` // from the name to the program
	// Findings are the broken links, the first one at the beginning.
	Findings []diagnose.Finding `json:"findings"`
	Nodes    []Node             `json:"nodes"`
}

// Link is one part of the way to a Service.
type Link struct {
	Name  string `json:"name"`
	State State  `json:"state"`
	Says  string `json:"says"`
}

// State is how a link is.
type State string

// The states.
const (
	OK      State = "ok"
	Broken  State = "broken"
	Skipped State = "skipped" // it does not exist here, or an earlier link explains it
)

// Node is what was reached from a node.
type Node struct {
	Name      string `json:"name"`
	Problem   string `json:"problem,omitempty"` // why it could not test all
	DNS       Count  `json:"dns,omitzero"`      // lookups of the Service's name
	Proxier   Count  `json:"proxier,omitzero"`  // addresses of the Service that its proxier has, with endpoints
	ClusterIP Count  `json:"clusterIP,omitzero"`
	NodePort  Count  `json:"nodePort,omitzero"` // on this node, from another one
	Endpoints Count  `json:"endpoints,omitzero"`
	FromPod   Count  `json:"fromPod,omitzero"` // of all addresses, from a pod on this node
}

// Count is how many of some attempts have succeeded.
type Count struct {
	Reached int `json:"reached"`
	Of      int `json:"of"`
}

// Add counts an attempt.
func (c *Count) Add(ok bool) {
	c.Of++
	if ok {
		c.Reached++
	}
}
