// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// Violations returns what muster has done and must never do, in the order in which it happened, and
// the requests that the model does not know.
func (f *Fleet) Violations() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.violations)
}

// Problems returns what is wrong with a cluster after any command that has succeeded, whatever its inventory: a service that is
// not active or runs on former files, a node that is cordoned, a learner, and data or a shared key of Options.From that is lost.
func (f *Fleet) Problems() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all []string
	check := func(good bool, problem ...any) {
		if !good {
			all = append(all, fmt.Sprint(problem...))
		}
	}
	for _, m := range f.Machines {
		for name, u := range m.units {
			current, _ := m.inputs(name)
			check(u.active, m.Name, ": ", name, " is not active")
			check(u.inputs == current, m.Name, ": ", name, " runs on former files")
		}
		check(len(m.units) == 0 || m.serves(), m.Name, " does not serve")
		spec, _ := f.api.Object("/api/v1/nodes/" + m.Name)["spec"].(map[string]any)
		check(spec["unschedulable"] != true, m.Name, " is cordoned")
	}
	for _, e := range f.members {
		check(e.on.votes(), "the member of ", e.on.Name, " does not vote")
		check(!f.dataLost, "etcd has begun again without its data")
		for name, former := range f.sharedKeys {
			check(e.on.read(name) == former, e.on.Name, ": ", name, " was replaced")
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// sharedKeys returns, by their paths, the machine's keys with which certificates, tokens and Secrets were made.
func (m *Machine) sharedKeys() map[string]string {
	keys := map[string]string{}
	for _, name := range []string{phases.PKI(pki.Kubernetes.KeyFile()), phases.PKI(pki.Etcd.KeyFile()), phases.PKI(pki.ServiceAccountKeyFile), encryption.Path} {
		if m.exists(name) {
			keys[name] = m.read(name)
		}
	}
	return keys
}

func (f *Fleet) violate(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(f.violations, text) {
		f.violations = append(f.violations, text)
	}
}

// failer gets the errors of the API, which is called with the lock of the model.
type failer struct{ *Fleet }

func (failer) Helper()                             {}
func (f failer) Errorf(format string, args ...any) { f.violate(format, args...) }
func (f failer) Fatalf(format string, args ...any) { f.violate(format, args...) }

// checkQuorum is called after muster has changed members on the machine. A single member cannot be
// restarted otherwise, and muster cannot know of one that fails between its question and the restart.
func (m *Machine) checkQuorum(had bool) {
	if up, all := m.fleet.voters(); had && all > 1 && !m.lane.spared && !m.lane.stalled && !m.fleet.quorum() {
		m.fleet.violate("quorum: muster has left %d of %d members of etcd, on %s", up, all, m.Name)
	}
	if m.member() != nil && !m.votes() { // what the others have found does not excuse what muster does after it
		for _, other := range m.fleet.controlPlanes() {
			other.lane.spared = other == m && m.lane.spared
		}
	}
}

// laneState is why a machine does not serve.
type laneState struct {
	down bool // muster has restarted a service, and the machine has not served since
	// excused is set if it has not served when muster connected, or was turned off since. muster may repair
	// any number of these at a time.
	excused bool
	spared  bool // the agent has last found a quorum without the machine's member
	stalled bool // etcd had no quorum when muster connected: its members may start in any order
}

// serves reports whether the machine is a node that is Ready, and all its services work.
func (m *Machine) serves() bool {
	for _, u := range m.units {
		if !u.active {
			return false
		}
	}
	return m.nodeReady() && m.anyServer() != nil && (m.units[templates.EtcdService] == nil || m.reachesEtcd())
}

// checkLane is called before muster restarts or stops a unit. The limits are those of docs/development/architecture.md, and are
// not taken from the plan: one control plane, and a tenth of the workers, but at least one.
func (m *Machine) checkLane(name string) {
	if !m.active(name) || !interrupts(name, m.units[name]) || m.lane.excused || m.lane.down {
		return
	}
	f := m.fleet
	lane, limit := f.controlPlanes(), 1
	if m.index >= len(lane) {
		lane, limit = f.Machines[len(lane):], max(1, f.shape.Workers/10)
	}
	var down []string
	for _, other := range lane {
		if other.lane.down {
			starting := slices.DeleteFunc(slices.Sorted(maps.Keys(other.units)), other.active)
			down = append(down, fmt.Sprint(other.Name, " ", starting))
		}
	}
	if len(down) >= limit {
		f.violate("lane: muster restarts %s on %s while %s has not returned from its restart", name, m.Name, strings.Join(down, ", "))
	}
	m.lane.down = true
}
