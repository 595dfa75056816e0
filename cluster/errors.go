// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/text/nearest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/remote/ssh"
)

// ErrNothingChanged is joined to the reason for which a run did not begin.
var ErrNothingChanged = errors.New("no host was changed")

// Unreachable reports whether an error means that a host could not be reached or
// entered, or that the connection to it was lost.
func Unreachable(err error) bool {
	return errtree.Has[*ssh.HostKeyChangedError](err) || errtree.Has[*ssh.HostKeyUnknownError](err) || errtree.Has[*ssh.AuthError](err) || errtree.Has[*ssh.SudoError](err) ||
		errtree.Has[*ssh.ShellError](err) || errtree.Has[*ssh.UnreachableError](err) || errtree.Has[*ssh.LostError](err) || errtree.Has[*hostconn.SilentError](err)
}

// Absent is a Cluster.LeaveOut that goes on without hosts that cannot be reached. Plan
// refuses what the cluster cannot do without them.
func Absent(_ inventory.Host, err error) bool { return Unreachable(err) }

// AbsentOthers is Absent for changes of the named hosts, which have to answer.
func AbsentOthers(hosts ...string) func(inventory.Host, error) bool {
	return func(h inventory.Host, err error) bool { return !slices.Contains(hosts, h.Name) && Unreachable(err) }
}

// NoFactsError is a host that runs muster-node and returned no facts. It may belong to
// any cluster.
type NoFactsError struct{ Err error }

func (e *NoFactsError) Error() string {
	return fmt.Sprintf("it returned no facts, so its cluster is not known: %v: run the same command again", e.Err)
}

func (e *NoFactsError) Unwrap() error { return e.Err }

// NotConnected reports whether muster-node could not be started on a host. A reset of the
// whole cluster goes on without it. Of the others the cluster has to be known.
func NotConnected(_ inventory.Host, err error) bool { return !errtree.Has[*NoFactsError](err) }

// LeftOutError names the hosts on which a plan changes nothing although it should, as
// they could not be reached.
type LeftOutError struct {
	Hosts []string
	Next  string // what to do once that is solved; empty is `muster apply`
}

func (e *LeftOutError) Error() string {
	next := cmp.Or(e.Next, "run `muster apply`")
	return fmt.Sprintf("%s: left out because unreachable: %s once that is solved", strings.Join(e.Hosts, ", "), next)
}

// LeftOut returns a *LeftOutError if a plan lacks tasks of hosts that could not be
// reached.
func LeftOut(p plan.Plan) error {
	if len(p.LeftOut) == 0 {
		return nil
	}
	return &LeftOutError{Hosts: p.LeftOut}
}

// QuorumError is a change for which too few members of etcd answer.
type QuorumError struct {
	Reason string // what is, what would be, and what to do first
	Err    error  // why hosts of members could not be reached; nil if all were
}

func (e *QuorumError) Error() string { return "etcd: " + e.Reason }
func (e *QuorumError) Unwrap() error { return e.Err }

// NoHostError is the name of a host that the inventory does not have.
type NoHostError struct {
	Host string
	Has  []string // the hosts of the inventory
}

func (e *NoHostError) Error() string {
	if inventoryfile.IsName(e.Host) {
		return fmt.Sprintf("%s is not a host; an inventory file is named with -f %[1]s", e.Host)
	}
	if near := nearest.One(e.Host, e.Has); near != "" {
		return fmt.Sprintf("%s is not in the inventory; did you mean %s?", e.Host, near)
	}
	const most = 10
	list := strings.Join(e.Has[:min(len(e.Has), most)], ", ")
	if more := len(e.Has) - most; more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf("%s is not in the inventory, which has %s", e.Host, list)
}

// NoClusterError is a control plane that does not run yet.
type NoClusterError struct{ Host string }

func (e *NoClusterError) Error() string {
	return e.Host + ": there is no cluster on it yet: `muster init` installs one"
}

// RefusedError is a host to which a goal does not apply.
type RefusedError struct{ Host, Reason string }

func (e *RefusedError) Error() string { return e.Host + " " + e.Reason }

// InUseError names the hosts where another cluster or runtime works with what should
// be put aside.
type InUseError struct{ By map[string]string } // what runs there, by host

func (e *InUseError) Error() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(e.By)) {
		all = append(all, fmt.Sprintf("%s: no data is moved aside while another cluster or runtime runs there, or starts at boot (%s): stop and disable it first", name, e.By[name]))
	}
	return strings.Join(all, "\n")
}

// UnfitError has the findings of preflight that keep a plan from being run.
type UnfitError struct{ Findings []preflight.Finding }

func (e *UnfitError) Error() string {
	var all []string
	for _, f := range e.Findings {
		if f.Severity == preflight.Error {
			all = append(all, fmt.Sprintf("%s: %s: %s", f.Host, f.Check, f.Measured))
		}
	}
	return strings.Join(all, "; ")
}

type (
	// HostError is the error of one host.
	HostError = hostconn.HostError
	// BusyError names the hosts that continue with a step after a run was interrupted.
	BusyError = hostconn.BusyError
	// ForeignError is a host of another cluster than the inventory's.
	ForeignError = query.ForeignError
	// RenamedError is a machine that has another name in the inventory than in its cluster.
	RenamedError = query.RenamedError
)
