// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/templates"
)

// Violations returns what muster has done and must never do, in the order in which it happened, and
// the requests that the model does not know.
func (f *Fleet) Violations() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.violations)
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
	if up, all := m.fleet.voters(); had && all > 1 && !m.lane.spared && !m.fleet.quorum() {
		m.fleet.violate("quorum: muster has left %d of %d members of etcd, on %s", up, all, m.Name)
	}
}

// laneState is why a machine does not serve.
type laneState struct {
	down bool // muster has restarted a service, and the machine has not served since
	// excused is set if it has not served when muster connected, or was turned off since. muster may repair
	// any number of these at a time.
	excused bool
	spared  bool // the agent has last found a quorum without the machine's member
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

// checkLane is called before muster restarts a unit. The limits are those of docs/architecture.md, and are
// not taken from the plan: one control plane, and a tenth of the workers, but at least one.
func (m *Machine) checkLane(name string) {
	if !m.active(name) || !interrupts(name, m.units[name]) || m.lane.excused || m.lane.down {
		return
	}
	f := m.fleet
	lane, limit := f.Machines[:f.options.ControlPlanes], 1
	if m.index >= len(lane) {
		lane, limit = f.Machines[len(lane):], max(1, f.shape.Workers/10)
	}
	var down []string
	for _, other := range lane {
		if other.lane.down {
			down = append(down, other.Name)
		}
	}
	if len(down) >= limit {
		f.violate("lane: muster restarts %s on %s while %s has not returned from its restart", name, m.Name, strings.Join(down, ", "))
	}
	m.lane.down = true
}
