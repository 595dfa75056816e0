// SPDX-License-Identifier: Apache-2.0

package health

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
)

// PodTest is a test of nodes after a run: the pod tests of Status.
type PodTest struct {
	Hosts []string // empty is all
	// Timeout is how long a test that fails is repeated: routes and Services reach a new node some time
	// after it is Ready. 0 is one attempt.
	Timeout time.Duration
	// Report is called with the first fault before a test is repeated, if it is a new one. It may be nil.
	Report func(fault string)
}

// PodResult is the result of a PodTest that has not failed.
type PodResult struct {
	Passed []string // nodes
	// Untested is why pods were not tested on some or all nodes, and what to do instead; empty if they were.
	Untested string
}

// PodsError reports that pods do not work on some nodes.
type PodsError struct {
	Nodes []string
	// Hosts has the findings, with their remedies. A control plane that was not tested may have one about CoreDNS.
	Hosts []Host
	// Events are Warning Events of the nodes, one line each.
	Events []string
}

func (e *PodsError) Error() string {
	return fmt.Sprintf("pods do not work on %s: %s: correct the cause and run the same command again, which repeats the test",
		prose.ShortList(e.Nodes), e.Hosts[0].Findings[0].Says)
}

// Before is the state of the hosts before a run.
type Before struct {
	Facts   map[string]facts.Facts
	LeftOut map[string]error
}

// TestPods repeats the test until it passes or its time is over.
func TestPods(ctx context.Context, inv inventory.Inventory, hosts Hosts, s Before, t PodTest) (result PodResult, failed *PodsError, err error) {
	if inv.Network.InstalledLater() {
		return PodResult{Untested: "with `cni: custom` there is no pod network until you install one; run `muster status` then"}, nil, nil
	}
	begun, reported := time.Now(), ""
	err = poll.Until(ctx, func(ctx context.Context) (bool, error) {
		l := newPodLook(inv, hosts, s, t.Hosts)
		aims, err := Aims(l.cluster)
		if err != nil {
			return false, err
		}
		l.try(ctx, aims)
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
		if result, failed = l.result(); failed == nil {
			return true, nil
		}
		if time.Since(begun) >= t.Timeout {
			l.explainDNS(ctx, aims, failed.Hosts) // the pod of an untested control plane has made no lookup
			result, failed = l.result()
			return true, nil
		}
		// The text has the address of the test pod, which differs each time.
		if first := failed.Hosts[0]; t.Report != nil && first.Name+string(first.Findings[0].Fault) != reported {
			reported = first.Name + string(first.Findings[0].Fault)
			t.Report(first.Name + ": " + first.Findings[0].Says)
		}
		return false, nil
	})
	if err != nil {
		return PodResult{}, nil, err
	}
	return result, failed, nil
}

// podLook is one attempt of a PodTest.
type podLook struct {
	*look
	tested map[string]bool
}

// newPodLook has the named nodes, or all. Control planes get a pod in any case, for the others to connect to.
func newPodLook(inv inventory.Inventory, hosts Hosts, s Before, named []string) podLook {
	l := podLook{newLook(inv, hosts), map[string]bool{}}
	for i, h := range inv.Hosts {
		st := &l.status.Hosts[i]
		l.tested[h.Name] = h.IsNode() && s.LeftOut[h.Name] == nil && (len(named) == 0 || slices.Contains(named, h.Name))
		st.Asked = l.tested[h.Name] || h.Has(inventory.ControlPlane) && s.Facts[h.Name].Cluster != ""
	}
	return l
}

func (l podLook) try(ctx context.Context, aims diagnose.Aims) {
	l.each(func(i int, h *Host) { l.start(ctx, i, h) })
	l.each(func(i int, h *Host) {
		if l.tested[h.Name] {
			l.reach(ctx, i, h, aims)
		}
	})
	l.each(func(_ int, h *Host) {
		if l.end(ctx, h); !l.tested[h.Name] {
			h.Findings = nil
		}
	})
}

func (l podLook) result() (r PodResult, failed *PodsError) {
	var e PodsError
	for _, h := range l.status.Hosts {
		switch tested := l.tested[h.Name]; {
		case !h.Well():
			e.Hosts = append(e.Hosts, h)
			if tested {
				e.Nodes = append(e.Nodes, h.Name)
			}
		case tested && h.Pod != nil:
			r.Passed = append(r.Passed, h.Name)
		case tested && len(h.Findings) > 0:
			r.Untested = strings.TrimPrefix(h.Findings[0].Says, "no pod was tried: ") + "; " + h.Findings[0].Remedy
		}
	}
	if len(e.Nodes) > 0 {
		return r, &e
	}
	return r, nil
}
