// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/units"
)

// askHosts asks all hosts about themselves. It reports for each whether the schedule has given up on it.
func (l *look) askHosts(ctx context.Context) (late []bool) {
	late = make([]bool, len(l.status.Hosts))
	l.each(func(i int, h *Host) {
		if err := l.ask(ctx, i, h); err != nil {
			h.unreachable(err)
			late[i] = errors.As(err, new(lateError))
		}
	})
	return late
}

// askAgain begins to examine, with the rest of the time, the hosts that are late, and busy ones with failed probes.
// The result waits for them, and reports whether one of them had only lacked time.
func (l *look) askAgain(ctx context.Context, late []bool) (lackedTime func() bool) {
	hosts, ok := l.hosts.(examiner)
	if !ok || l.time == nil {
		return func() bool { return false }
	}
	ctx, cancel := l.time.during(ctx, explaining)
	slow := make([]bool, len(late))
	var all sync.WaitGroup
	for i, h := range l.cluster.Hosts {
		probes := l.examined[i].Probes
		failed := slices.DeleteFunc(slices.Collect(maps.Keys(probes)), probes.Passed)
		all.Go(func() {
			if late[i] || len(failed) > 0 && l.starves(ctx, h.Name, nodePressure) {
				found, err := hosts.Examine(ctx, h.Name)
				recovered := len(Errors(found.Probes)) == 0 && slices.ContainsFunc(failed, found.Probes.Passed)
				slow[i] = err == nil && (late[i] || recovered)
			}
		})
	}
	return func() bool {
		defer cancel()
		all.Wait()
		return slices.Contains(slow, true)
	}
}

// watchLoad finds hosts that have become slow since their first answer. If a look is not over halfway through its time, it
// times a simple command on each host. The result ends that, and reports whether a host was slow for lack of CPU time.
func (l *look) watchLoad(ctx context.Context) (slowedDown func() bool) {
	if l.time == nil {
		return func() bool { return false }
	}
	ctx, cancel := context.WithCancel(ctx)
	firstHalf, stop := l.time.during(ctx, askingServers)
	var slow atomic.Bool
	var all sync.WaitGroup
	for _, h := range l.status.Hosts {
		all.Go(func() {
			<-firstHalf.Done()
			begun := time.Now()
			if h.Asked && ctx.Err() == nil && l.starves(ctx, h.Name, nodePressure) && l.time.tooShortFor(time.Since(begun)) {
				slow.Store(true)
			}
		})
	}
	return func() bool {
		cancel()
		stop()
		all.Wait()
		return slow.Load()
	}
}

// ask asks one host for its units and services. It returns an error if the host has not answered.
func (l *look) ask(ctx context.Context, i int, st *Host) error {
	h := l.cluster.Hosts[i]
	if h.IsNode() {
		st.Node = "unknown"
	}
	down, err := l.units(ctx, h)
	if err != nil {
		return err
	}
	st.Asked = true
	ctx, cancel := l.time.during(ctx, askingHosts)
	defer cancel()
	if len(down) == len(units.On(l.cluster.Inventory, h)) && l.bare(ctx, h.Name) {
		st.found(diagnose.NotInstalled())
		return nil
	}
	st.Units = down
	var asked sync.WaitGroup
	var mark, unexamined error
	var certificates renewal.Report
	var unmended *diagnose.Finding
	asked.Go(func() { unexamined = l.examine(ctx, i) })
	asked.Go(func() { mark = query.CheckMark(ctx, l.hosts, l.cluster.Inventory, h.Name) })
	asked.Go(func() { certificates, _ = query.Certificates(ctx, l.hosts, h.Name) }) // an earlier muster-node lists none
	if h.IsNode() {
		asked.Go(func() { st.Shim = l.shim(ctx, h.Name) })
		asked.Go(func() { unmended = l.reconciler(ctx, h.Name) })
		asked.Go(func() { l.balancers[i] = l.balancer(ctx, h.Name) })
	}
	asked.Wait()
	if unexamined != nil && ctx.Err() != nil { // it hangs
		return context.Cause(ctx)
	}
	st.found(diagnose.OtherMark(mark))
	st.addCertificates(certificates)
	st.found(unmended)
	if unexamined != nil && CannotTest(unexamined) == nil { // which the test of its pod reports
		st.found(diagnose.Unreachable(unexamined))
	}
	return nil
}

// unreachable notes that a host does not answer, so that nothing is known about it.
func (h *Host) unreachable(err error) {
	h.Asked, h.Units, h.Error = false, []string{}, err.Error()
	h.found(diagnose.Unreachable(err))
}
