// SPDX-License-Identifier: Apache-2.0

package diagnose_test

import (
	"encoding/json"
	"net/netip"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/diagnose"
)

// balanced has the host use its local API address, with API servers in these states.
func (w *world) balanced(age time.Duration, states ...balancer.State) {
	w.T.Helper()
	w.as.Server = "https://127.0.0.1:7443"
	status := balancer.Status{Written: w.Host.Now().Add(-age)}
	for i, state := range states {
		address := netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(11 + i)}), 6443)
		status.Servers = append(status.Servers, balancer.ServerStatus{Address: address, State: state, Reason: "connection refused"})
	}
	data, err := json.Marshal(status)
	if err != nil {
		w.T.Fatal(err)
	}
	w.Write("/run/muster-balancer/status.json", 0o644, string(data))
}

// balancerRows are states of the links between a node and the API servers.
func balancerRows() []row {
	first := netip.MustParseAddrPort("192.0.2.11:6443")
	return []row{
		{fault: "balancer-silent", find: func(w *world) *diagnose.Finding {
			w.Exec.Journal["muster-balancer.service"] = "level=ERROR msg=\"accept\" error=\"too many open files\"\n"
			w.balanced(5*time.Minute, balancer.Ready)
			return w.node("")
		}, evidence: "too many open files"},
		{fault: "balancer-silent", find: func(w *world) *diagnose.Finding {
			w.as.Server = "https://127.0.0.1:7443"
			return w.ready()
		}},
		{fault: "api-none-ready", find: func(w *world) *diagnose.Finding {
			w.balanced(0, balancer.Dead, balancer.Unready)
			return w.ready()
		}, evidence: "192.0.2.11:6443 is dead: connection refused"},
		{fault: "api-cut-off", find: func(*world) *diagnose.Finding { return diagnose.CutOff("cp-1", first, "no answer") }},
		{fault: "api-checks", find: func(*world) *diagnose.Finding { return diagnose.NotServing("connection refused") }},
		{fault: "etcd-member", find: func(*world) *diagnose.Finding {
			return diagnose.Member(etcd.Member{Name: "cp-2", Problem: "does not answer at https://192.0.2.12:2379: connection refused"})
		}},
		{fault: "etcd-member", find: func(*world) *diagnose.Finding { return diagnose.NoMember() }},
	}
}

// The first broken link between a node and the API is named: its balancer, or its own
// API server if that is the reason that none is ready.
func TestLocalAPIAddress(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(*world)
		fault string
		says  string
	}{
		"the balancer is stopped": {func(w *world) { w.stop("muster-balancer.service", "") }, "unit-down", "muster-balancer.service does not run (dead)"},
		"its own API server is the only one": {func(w *world) {
			w.balanced(0, balancer.Dead)
			w.stop("kube-apiserver.service", "")
		}, "unit-down", "kube-apiserver.service does not run (dead)"},
		"none is ready": {func(w *world) { w.balanced(0, balancer.Unready) }, "api-none-ready", "muster-balancer has no API server that is ready"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.balanced(0, balancer.Ready)
			c.spoil(w)
			if f := w.ready(); string(f.Fault) != c.fault || f.Says != c.says {
				t.Errorf("found %+v", f)
			}
		})
	}
	// Where another API server is ready, the host's own one is not the reason.
	w := newWorld(t)
	w.balanced(0, balancer.Ready, balancer.Dead)
	w.stop("kube-apiserver.service", "")
	if f := w.ready(); f.Fault == "unit-down" || f.Fault == "api-none-ready" {
		t.Errorf("found %+v", f)
	}
}
