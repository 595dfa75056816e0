// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/units"
)

// askHosts asks all hosts about themselves, and returns those that the schedule has given up on.
func (l *look) askHosts(ctx context.Context) (late []string) {
	errs := make([]error, len(l.status.Hosts))
	l.each(func(i int, h *Host) { errs[i] = l.ask(ctx, i, h) })
	for i, err := range errs {
		if err != nil {
			l.status.Hosts[i].unreachable(err)
		}
		if errors.As(err, new(lateError)) {
			late = append(late, l.status.Hosts[i].Name)
		}
	}
	return late
}

// askAgain begins to examine late hosts. The result waits for them until the look has to end, and reports whether one has answered.
func (l *look) askAgain(ctx context.Context, late []string) (answers func() bool) {
	hosts, ok := l.hosts.(examiner)
	if !ok {
		return func() bool { return false }
	}
	ctx, cancel := l.time.during(ctx, explaining)
	errs := make([]error, len(late))
	var all sync.WaitGroup
	for i, name := range late {
		all.Go(func() { _, errs[i] = hosts.Examine(ctx, name) })
	}
	return func() bool {
		defer cancel()
		all.Wait()
		return slices.Contains(errs, nil)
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
