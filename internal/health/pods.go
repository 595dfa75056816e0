// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/inventory"
)

// start starts a pod on a node that answers.
func (l *look) start(ctx context.Context, i int, st *Host) {
	if !st.Asked || st.Bare() || !l.cluster.Hosts[i].IsNode() || l.unregistered(i) {
		return
	}
	pod, err := l.startPod(ctx, i, st)
	if f := CannotTest(err); f != nil {
		st.found(f)
		return
	}
	switch {
	case err == nil:
	case errors.As(err, new(lateError)) && l.starves(ctx, st.Name, nodePressure):
		pod.Finding = tooBusy()
	default:
		pod.Finding = diagnose.Start(fmt.Sprintf("the test pod could not be started: %v", err))
	}
	st.found(pod.Finding)
	st.found(pod.Stray)
	if pod.Finding == nil || severityOf(*pod.Finding) == fault.Error {
		l.pods[i], st.Pod = pod, &Pod{Starts: len(pod.Addresses) > 0}
		l.examined[i].Probes[probeSandbox] = pod.Finding
	}
}

// reach has a pod try what it should reach, and ends it.
func (l *look) reach(ctx context.Context, i int, st *Host, aims diagnose.Aims) {
	if st.Pod == nil || !st.Pod.Starts || st.Name == l.peer {
		return
	}
	for n := 1; n < len(l.pods) && len(aims.Pods) < peersTried; n++ {
		other := (i + n) % len(l.pods)
		if len(l.pods[other].Addresses) > 0 {
			aims.Pods = append(slices.Clip(aims.Pods), diagnose.Peer{Host: l.cluster.Hosts[other].Name, Addresses: l.pods[other].Addresses})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, query.PodTimeout)
	defer cancel()
	reached, err := l.hosts.PodReaches(ctx, st.Name, aims)
	if err != nil {
		l.record(i, ProbeAPI, diagnose.Start(fmt.Sprintf("the pod's connections could not be tested: %v", err)))
		return
	}
	st.Pod.Nodes, st.Pod.Of, st.Pod.API, st.Pod.DNS = reached.Pods, len(aims.Pods), reached.API, reached.DNS
	if n := l.cluster.Network; n.CNI == inventory.CustomCNI && len(reached.Findings) > 0 {
		st.found(diagnose.OutsideNetwork(l.pods[i].Addresses[0], n.Pods))
	}
	for _, f := range reached.Findings {
		st.found(&f)
	}
	l.recordReached(i, aims, reached)
}

// end takes a host's pod back. If it is not asked to, the host does so when the
// connection ends.
func (l *look) end(ctx context.Context, st *Host) {
	if (st.Pod == nil || !st.Pod.Starts) && st.Name != l.writer && !slices.Contains(l.created.Creators, st.Name) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, query.PodTimeout)
	defer cancel()
	// A host that cannot test has created nothing, and a late one goes on by itself.
	if err := l.hosts.EndPod(ctx, st.Name); err != nil && CannotTest(err) == nil && !errtree.Has[lateError](context.Cause(ctx)) {
		st.found(diagnose.Start(fmt.Sprintf("the test pod or its Service was not deleted: %v", err)))
	}
}
