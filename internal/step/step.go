// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/pki"
)

// Step is one idempotent change on one host.
type Step interface {
	fmt.Stringer
	// Done reports whether the host is in the wanted state. It changes nothing. It returns an
	// error only if the state cannot be read.
	Done(ctx context.Context, h *host.Host) (bool, error)
	// Do changes the host to the wanted state. It can be interrupted at any point and
	// repeated.
	Do(ctx context.Context, h *host.Host) error
	// Touches returns what Do may overwrite, for the journal. It leaves out what is deleted
	// with the cluster anyway.
	Touches() []Touch
}

// Condition is a step that waits: the agent calls Done until it returns true, for at
// most Within. It never calls Do.
type Condition interface {
	Step
	Within() time.Duration
}

// Waits is embedded in each Condition.
type Waits struct{}

func (Waits) Touches() []Touch { return nil }

// Do returns an error: the agent waits for a condition instead.
func (Waits) Do(context.Context, *host.Host) error {
	return errors.New("a condition cannot be executed")
}

// NodeCondition is a condition whose delay the Events of nodes may explain.
type NodeCondition interface {
	Condition
	OnNodes() []string // empty is all
}

// UnitStep is a step about systemd units.
type UnitStep interface {
	Step
	UnitNames() []string
}

// Requester is a step that needs certificates or keys. A host gets only those that its steps request.
type Requester interface {
	Step
	Requests() Requests
}

// Requests are what a Requester needs from a control plane.
type Requests struct {
	Certificates   []pki.Request
	Keys           []pki.CA
	EncryptionKeys []string // names of keys for Secrets
}

// Restarter is a step whose Do may restart a service, which interrupts its clients, or take
// a node out of service.
type Restarter interface {
	Step
	// Restarts reports whether Do would restart a running service. planned is what the
	// earlier steps of its task would write: a check runs before they do.
	Restarts(ctx context.Context, h *host.Host, planned []Touch) (bool, error)
}

// Keeper is a step whose Do may leave the content of what it touches as it is: then no
// service has to be restarted for it.
type Keeper interface {
	Step
	Keeps(ctx context.Context, h *host.Host) (bool, error)
}

// Handover is a step that ends a service and starts its successor. Its Do has a deadline of its own and
// does not end with its context, and the agent completes it after it has lost the operator.
type Handover interface {
	Step
	HandsOver()
}

// Dated is a step that reads the host's clock to decide what is due, or to date what it creates. The agent does not
// run it after the clock was set.
type Dated interface {
	Step
	ReadsClock()
}

// Confidential is a step whose String may have a secret of the operator's.
type Confidential interface {
	Step
	// Redacted returns the text that is stored on hosts.
	Redacted() string
}

// Fetcher is a step that fetches content of the bundle.
type Fetcher interface {
	Step
	Blobs() []Blob
}

// Explainer is a step that can collect evidence for its failure, such as the state of a
// unit and its last log lines. Each line has one fact.
type Explainer interface {
	Explain(ctx context.Context, h *host.Host) []string
}

// TouchKind is the kind of a Touch.
type TouchKind string

// Everything whose former state the journal can record.
const (
	TouchPath   TouchKind = "path"   // a file, link or directory
	TouchSysctl TouchKind = "sysctl" // a key below /proc/sys, dotted
	TouchUnit   TouchKind = "unit"   // a systemd unit: enabled, active
	TouchUser   TouchKind = "user"   // a system user
	TouchMoved  TouchKind = "moved"  // a path whose file was renamed, see Aside
)

// Touch is a file, setting, unit or user that a step may overwrite.
type Touch struct {
	Kind TouchKind `json:"Kind"`
	Name string    `json:"Name"`
	// Whole is set for a directory that the cluster owns entirely: a reset deletes it with
	// its content or, if it existed before, everything that was added to it.
	Whole bool `json:"Whole,omitempty"`
	// Follow is set if Name may be a link, and the Touch is about its target. Whole implies
	// it.
	Follow bool `json:"Follow,omitempty"`
	// Inherited is set if the former state belongs to the cluster too, which another installer has
	// created: a reset empties the directory, removes the file, or leaves the unit stopped.
	Inherited bool `json:"Inherited,omitempty"`
}

// TouchPaths returns the touches of a step that may overwrite some files.
func TouchPaths(names ...string) []Touch {
	touches := make([]Touch, len(names))
	for i, n := range names {
		touches[i] = Touch{Kind: TouchPath, Name: n}
	}
	return touches
}
