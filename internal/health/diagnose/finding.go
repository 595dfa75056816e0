// SPDX-License-Identifier: Apache-2.0

// Package diagnose finds the first broken link between a unit on a host and a
// name that a pod can look up: unit, balancer, socket, TLS, etcd, API server, kubelet,
// CRI, CNI, pod, DNS. Each link has its own check and evidence. The remedies are in
// one table, from which docs/troubleshooting.md is generated.
package diagnose

import (
	"path"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/step"
)

// Finding is one broken link.
type Finding struct {
	Fault    fault.Code `json:"fault"`
	Link     string     `json:"link"`
	Says     string     `json:"says"` // one sentence with the host's own particulars
	Evidence []string   `json:"evidence,omitempty"`
	Remedy   string     `json:"remedy"`
	// Subject is the unit, check, directory or other host that the finding is about. It may be empty.
	Subject string `json:"subject,omitempty"`
	// Severity and CausedBy are set in the status of a cluster.
	Severity fault.Severity `json:"severity,omitempty"`
	CausedBy *Cause         `json:"causedBy,omitempty"`
	// Nodes are those on which a test of connections has failed; none means the whole cluster.
	Nodes []string `json:"nodes,omitempty"`
	// Objects are those that are stuck because of it.
	Objects []Object `json:"objects,omitempty"`
}

// Cause identifies the finding of which another one is a symptom.
type Cause struct {
	Host    string     `json:"host"`
	Fault   fault.Code `json:"fault"`
	Subject string     `json:"subject,omitempty"`
}

// On returns the finding for some nodes.
func (f Finding) On(nodes ...string) Finding {
	f.Nodes = nodes
	return f
}

// OfEvent returns the finding of a condition that has failed, or nil if the event has none.
func OfEvent(e step.Event) *Finding {
	if e.Broken == nil {
		return nil
	}
	return &Finding{Fault: fault.Wait, Link: e.Broken.Link, Says: e.Broken.Says, Evidence: e.Evidence, Remedy: e.Remedy}
}

// Fault is a kind of finding: a row of docs/troubleshooting.md.
type Fault struct {
	Code fault.Code
	Link string
	// Symptom is what an administrator notices before using muster.
	Symptom string
	// Remedy is what to do, on the host that the finding names.
	Remedy string
}

// FaultTable lists faults in the order of the links.
type FaultTable []Fault

// Found returns a finding for a fault of the table.
func (t FaultTable) Found(code fault.Code, says string, evidence ...string) *Finding {
	f := t[slices.IndexFunc(t, func(f Fault) bool { return f.Code == code })]
	return &Finding{Fault: code, Link: f.Link, Says: says, Evidence: evidence, Remedy: f.Remedy}
}

func found(code fault.Code, says string, evidence ...string) *Finding {
	return faults.Found(code, says, evidence...)
}

// Faults returns the table of this package.
func Faults() FaultTable { return slices.Concat(faults, probeFaults) }

// Object is an object of the API that is stuck.
type Object struct {
	Kind      string    `json:"kind"` // as kubectl takes it
	Namespace string    `json:"namespace,omitempty"`
	Name      string    `json:"name"`
	Since     time.Time `json:"since,omitzero"` // when it was to be deleted, or was created
}

// String returns the object as people write it.
func (o Object) String() string {
	return o.Kind + " " + path.Join(o.Namespace, o.Name)
}
