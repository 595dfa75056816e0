// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/agent/protocol"
	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/diagnose"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/step"
)

// podReaches reaches everything, unless the port 443 of the API's Service is blocked.
func (n *fakeNode) podReaches(aims diagnose.Aims) diagnose.Reached {
	reached := diagnose.Reached{Pods: len(aims.Pods), API: true, DNS: true}
	if n.reach([]protocol.Port{{At: aims.API[0]}})[0].Cause != "" {
		reached.API, reached.Findings = false, []diagnose.Finding{*diagnose.NoAPI(aims.API[0], errors.New("no route to host"))}
	}
	return reached
}

// probe answers for a network that drops pods' addresses if the facts have DropsPods, which hosts do not report.
func (n *fakeNode) probe(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	if r.Op == protocol.OpProbe {
		var sent []uint32
		for _, p := range r.Probes {
			sent = append(sent, p.ID)
		}
		return w.Value(sent)
	}
	pods := !n.facts.DropsPods
	n.mu.Unlock()
	defer n.mu.Lock()
	for id := range uint32(30) {
		if err := w.Event(protocol.Arrival{ID: id, Pods: pods}); err != nil {
			return err
		}
	}
	<-ctx.Done()
	return nil
}

func TestWarningsOfManyHostsAreTogether(t *testing.T) {
	var findings []preflight.Finding
	for i := range 300 {
		findings = append(findings, preflight.Finding{Host: fmt.Sprint("w-", i), Check: "swap", Measured: fmt.Sprint(i / 299)})
	}
	if got := together(findings); len(got) != 2 || !strings.HasSuffix(got[0].Host, "w-4 and 294 more") || got[1].Host != "w-299" {
		t.Errorf("%+v", got)
	}
}

func TestPodFaultsOfOneKindAreTogether(t *testing.T) {
	apart := func(peer string) diagnose.Finding {
		return *diagnose.Apart(peer, netip.MustParseAddr("10.244.0.7"), errors.New("no answer"), "a route")
	}
	got := podFaults(&cluster.PodsError{Hosts: []cluster.Host{
		{Name: "a", Findings: []diagnose.Finding{apart("b"), apart("c")}}, {Name: "b", Findings: []diagnose.Finding{apart("a"), apart("c")}},
	}})
	if strings.Count(got, "next:") != 1 || !strings.Contains(got, "\n    also on b\n") {
		t.Error(got)
	}
}

func TestProgressShowsWarningsOfSteps(t *testing.T) {
	for hosts, want := range map[int]int{3: 3, 300: manyHosts} {
		var out strings.Builder
		p := fleetPlan(hosts)
		progress := newProgress(t.Context(), streams{err: &out}, p, time.Now())
		for _, task := range p.Tasks {
			progress.event(plan.Event{Kind: plan.StepReported, Task: task, Step: step.Event{State: step.Warning, Cause: "systemd has restarted it"}})
		}
		progress.stop()
		if got := strings.Count(out.String(), " warning: systemd has restarted it\n"); got != want {
			t.Errorf("%d hosts: %d lines, want %d", hosts, got, want)
		}
	}
}
