// SPDX-License-Identifier: Apache-2.0

package keeper

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/driver"
	"github.com/muster-project/muster/internal/workerpool/store"
	"github.com/muster-project/muster/inventory"
)

const (
	// joinTime is how long a machine may take to get an address, and then to become ready.
	joinTime = 15 * time.Minute
	// replaceEvery is the shortest time between two replacements in a pool. It doubles, up to maxDoublings
	// times, for each member in a row that has never become ready.
	replaceEvery = time.Minute
	maxDoublings = 8
)

// view is what a pass has seen. Its methods make the decisions, and change only a record.
type view struct {
	pool    inventory.Pool
	now     time.Time
	nodes   map[string]store.Node
	volumes map[string]kube.PinnedVolume // by node
	// movesVolumes is set if a drain moves the volumes that are directories.
	movesVolumes bool
	// podLosses has, by node, a pod that would stop a drain. Only nodes that cannot be drained are read.
	podLosses map[string]string
	revoked   map[string]bool
	list      driver.List
	noList    error
	// unadmitted has why the nodes of ready members may still have the startup taint.
	unadmitted map[string]string
}

// decide moves members to their next phases. It reports whether the driver can be trusted with the work that follows.
func (v view) decide(r *workerpool.Record) (trusted bool) {
	r.Problem, r.Size, r.Limits = "", r.Target(v.pool), [2]int{v.pool.Min, v.pool.Max}
	v.followNodes(r)
	outage := v.outage(r)
	if err := v.checkList(*r); err != nil {
		r.Problem = brief(err.Error()) + "; no machine is created or deleted"
		return false
	}
	maps.DeleteFunc(r.HostKeys, func(name, _ string) bool {
		_, listed := v.machine(name)
		return !listed
	})
	v.followMachines(r)
	if r.Problem = outage; outage == "" {
		v.replace(r)
	}
	v.resize(r)
	v.followMachines(r) // a borrowed machine can join at once
	return true
}

// followNodes notes which members are silent, and which an operator has removed.
func (v view) followNodes(r *workerpool.Record) {
	for i := range r.Members {
		m := &r.Members[i]
		node := v.nodes[m.Name]
		switch {
		case m.Phase == workerpool.Deleting && node.TakesPods(): // it has returned before its machine could be deleted
			m.Enter(workerpool.Leaving, v.now)
			m.Silent = time.Time{}
			m.Revoked = false
		case !m.Serves():
		case v.removed(*m):
			m.Enter(workerpool.Deleting, v.now)
		case node.Ready():
			m.Silent = time.Time{}
		case m.Silent.IsZero():
			m.Silent = v.now
		}
		if m.Phase == workerpool.Ready {
			m.Problem = v.unadmitted[m.Name]
		}
	}
}

// outage returns a problem if so many nodes are silent that they probably have a common cause. When that
// ends, those that are late get their whole time again.
func (v view) outage(r *workerpool.Record) string {
	many := func(silent, all int) bool { return silent > 1 && 3*silent > all }
	silent := len(r.Where(func(m workerpool.Member) bool { return m.Serves() && !m.Silent.IsZero() }))
	silentNodes := len(slices.DeleteFunc(slices.Collect(maps.Values(v.nodes)), store.Node.Ready))
	if silent == 0 || !many(silent, len(r.Where(workerpool.Member.Serves))) && !many(silentNodes, len(v.nodes)) {
		return ""
	}
	r.Outage = v.now.Truncate(time.Minute).Add(time.Minute) // so that the record changes once a minute
	return "more than a third of the pool or of the cluster is NotReady, so no node is replaced"
}

func (v view) machine(name string) (workerpool.Machine, bool) {
	i := slices.IndexFunc(v.list.Machines, func(m workerpool.Machine) bool { return m.Name == name })
	if i < 0 {
		return workerpool.Machine{}, false
	}
	return v.list.Machines[i], true
}

func (v view) listed(m workerpool.Member) bool {
	_, ok := v.machine(m.Machine.Name)
	return ok
}

// checkList returns an error if the list contradicts what is known.
func (v view) checkList(r workerpool.Record) error {
	if v.noList != nil {
		return v.noList
	}
	for _, m := range r.Where(workerpool.Member.Serves) {
		switch {
		case len(v.list.Machines) == 0:
			return errors.New("the driver lists no machines, although the pool has nodes")
		case m.Silent.IsZero() && !v.listed(m):
			return fmt.Errorf("the list of machines lacks %s, although its node is Ready", m.Machine.Name)
		}
	}
	return nil
}

// followMachines gives members the addresses and keys of their machines, until they are ready.
func (v view) followMachines(r *workerpool.Record) {
	for i := range r.Members {
		m := &r.Members[i]
		machine, listed := v.machine(m.Machine.Name)
		if !listed || m.Serves() {
			continue
		}
		if err := v.usable(machine); err != nil {
			if m.Phase == workerpool.Creating && (len(machine.Addresses) > 0 && machine.HostKey != "" || v.now.Sub(m.Since) > workerpool.BootTime) {
				m.Problem = brief(err.Error())
			}
			continue
		}
		machine.HostKey = cmp.Or(machine.HostKey, m.Machine.HostKey, r.HostKeys[machine.Name])
		delete(r.HostKeys, machine.Name)
		if m.Phase == workerpool.Creating {
			m.Enter(workerpool.Joining, v.now)
		} else {
			machine.ProviderID = m.Machine.ProviderID // a Node keeps its first one
		}
		m.Machine = machine
	}
}

func (v view) usable(m workerpool.Machine) error {
	switch {
	case len(m.Addresses) == 0:
		return errors.New("the driver lists no address for it")
	case m.HostKey == "" && v.pool.Template.SSH.FirstContact != inventory.AcceptNew:
		return errors.New("the driver lists no hostKey for it, and ssh.firstContact is not accept-new")
	}
	return v.pool.CheckAddresses(m.Addresses)
}

// replace gives up members that are dead or do not join, at a limited rate. resize then adds others.
func (v view) replace(r *workerpool.Record) {
	for i := range r.Members {
		m := &r.Members[i]
		if !v.overdue(*m, r.Outage) {
			continue
		}
		if reason := v.protection(*m); reason != "" {
			m.Problem = brief(keptProblem(*m, reason))
			continue
		}
		if v.now.Sub(r.Replaced) < replaceEvery<<min(r.Failures, maxDoublings) {
			continue
		}
		if !m.Serves() {
			r.Failures++
		}
		r.Replaced = v.now
		m.Enter(workerpool.Deleting, v.now)
	}
}

func (v view) overdue(m workerpool.Member, outage time.Time) bool {
	switch m.Phase {
	case workerpool.Creating:
		return (v.listed(m) || m.Borrowed()) && v.now.Sub(m.Since) > joinTime
	case workerpool.Joining:
		return m.Problem != "" && v.now.Sub(m.Since) > joinTime
	case workerpool.Deleting:
		return false
	}
	return !m.Silent.IsZero() && min(v.now.Sub(m.Silent), v.now.Sub(outage)) >= v.pool.ReplaceAfter
}

// counts reports whether a member counts toward the size of its pool. One that is dead and protected gets a substitute.
func (v view) counts(m workerpool.Member, outage time.Time) bool {
	return m.Wanted() && (!m.Serves() || !v.overdue(m, outage) || v.protection(m) == "")
}

// resize adds or dismisses members until the pool has its size.
func (v view) resize(r *workerpool.Record) {
	var free []string
	for _, machine := range v.list.Machines {
		if !slices.ContainsFunc(r.Members, func(m workerpool.Member) bool { return m.Machine.Name == machine.Name }) {
			free = append(free, machine.Name)
		}
	}
	wanted := len(r.Where(func(m workerpool.Member) bool { return v.counts(m, r.Outage) }))
	if r.External = v.list.External; r.External {
		r.Size = wanted + len(free)
	}
	room, full := len(free), "no spare machine is free"
	r.Strays = ""
	if !v.list.Borrowed { // max limits the machines that cost money
		slices.Sort(free)
		room, full, r.Strays = v.pool.Max-len(r.Members)-len(free), "the pool has as many machines as max allows", brief(prose.ShortList(free))
	}
	wanted += v.takeBack(r, r.Target(v.pool)-wanted)
	missing := r.Target(v.pool) - wanted
	if missing > 0 && missing > room && wanted == len(r.Members) {
		r.Problem = cmp.Or(r.Problem, full)
	}
	mathrand.Shuffle(len(free), func(i, k int) { free[i], free[k] = free[k], free[i] }) // a broken spare is not chosen each time
	for i := range min(missing, room) {
		m := workerpool.Member{Name: v.pool.Name + "-" + strings.ToLower(rand.Text()[:8]), Phase: workerpool.Creating, Since: v.now}
		m.Machine.Name = m.Name
		if v.list.Borrowed {
			m.Machine.Name = free[i]
		}
		r.Members = append(r.Members, m)
	}
	if missing < 0 {
		v.shrink(r, -missing)
	}
}

// takeBack keeps up to so many members that were to leave and whose reset has not begun, and returns their number.
func (v view) takeBack(r *workerpool.Record, missing int) (kept int) {
	for i, m := range r.Members {
		intact := m.Phase == workerpool.Leaving && v.nodes[m.Name].Ready() && !m.Revoked && !v.revoked[m.Name] && v.listed(m)
		if intact && kept < missing && !r.External {
			r.Members[i].Enter(workerpool.Ready, v.now)
			kept++
		}
	}
	return kept
}

// shrink dismisses the members whose loss costs least: those without pods, then silent ones, then the newest, and last those whose volumes have to move.
func (v view) shrink(r *workerpool.Record, surplus int) {
	free := func(m workerpool.Member) bool { return v.kept(m) == "" }
	for _, first := range []func(workerpool.Member) bool{
		func(m workerpool.Member) bool { return m.Phase == workerpool.Creating && free(m) },
		func(m workerpool.Member) bool { return m.Phase == workerpool.Joining && free(m) },
		func(m workerpool.Member) bool { return !m.Silent.IsZero() && free(m) },
		free,
		v.movable,
	} {
		for i, m := range slices.Backward(r.Members) {
			if surplus > 0 && m.Wanted() && first(m) {
				r.Members[i].Dismiss(v.now)
				surplus--
			}
		}
	}
	if surplus > 0 {
		r.Problem = cmp.Or(r.Problem, "the pool cannot shrink, because each remaining node has a local volume that cannot move, or is off and may return")
	}
}

// brief returns a text as one line of a bounded length. The journal has the whole text.
func brief(text string) string {
	const most = 240 // bytes
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > most {
		text = text[:most] + "..."
	}
	return strings.ToValidUTF8(text, "")
}
