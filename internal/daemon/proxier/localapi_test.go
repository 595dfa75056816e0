// SPDX-License-Identifier: Apache-2.0

package proxier_test

import (
	"net/netip"
	"testing"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

func kubernetesService() proxier.Service {
	return proxier.Service{
		Name:       proxier.Name{Namespace: "default", Name: "kubernetes"},
		ClusterIPs: []netip.Addr{netip.MustParseAddr("10.96.0.1")},
		Ports:      []proxier.Port{{Name: "https", Proto: proxier.TCP, Port: 443}},
	}
}

// apiServers is apiSlice with the port.
func apiServers(addrs ...string) proxier.Slice {
	s := apiSlice(addrs...)
	s.Ports = []proxier.SlicePort{{Name: "https", Proto: proxier.TCP, Port: 6443}}
	return s
}

// dests are the real servers of the Service kubernetes.
func dests(t *testing.T, s proxier.State) []proxier.Dest {
	t.Helper()
	f := proxier.Frontend{Addr: netip.MustParseAddrPort("10.96.0.1:443"), Proto: proxier.TCP}
	if !s.Has(proxier.FrontendElement(proxier.SetFrontends, f)) {
		t.Errorf("%s is not served", f)
	}
	return s.Servers[f].Dests
}

// Pods reach the API through the node's own balancer, whichever API servers there
// are, and their addresses stay out of reach of other Services.
func TestLocalAPI(t *testing.T) {
	m := ready(proxier.Config{LocalAPIPort: 7443})
	m.SetService(kubernetesService())
	for _, slice := range []proxier.Slice{apiServers("192.0.2.11", "192.0.2.12"), apiServers("192.0.2.12"), apiServers()} {
		m.SetSlice(slice)
		m.Update()
		if got := dests(t, m.Want()); len(got) != 1 || got[0] != (proxier.Dest{Addr: netip.MustParseAddrPort("192.0.2.1:7443"), Weight: 1}) {
			t.Errorf("with %d API servers it leads to %v", len(slice.Endpoints), got)
		}
	}
	f := proxier.Frontend{Addr: netip.MustParseAddrPort("10.96.0.1:443"), Proto: proxier.TCP}
	if e, ok := m.Explain(f, m.Want()); !ok || len(e.Endpoints) != 1 || e.Endpoints[0].Reason != proxier.Ready || len(e.Draining) != 0 {
		t.Errorf("explained as %+v", e)
	}
	m.SetNode(proxier.Node{Addrs: []netip.Addr{netip.MustParseAddr("192.0.2.9")}})
	m.Update()
	if got := dests(t, m.Want()); len(got) != 1 || got[0].Addr.Addr().String() != "192.0.2.9" {
		t.Errorf("after the node's address changed it leads to %v", got)
	}
	s := web("10.96.0.7")
	s.ExternalIPs = []netip.Addr{netip.MustParseAddr("192.0.2.12")}
	m.SetService(s)
	if faults := m.Survey().Faults; len(faults) != 1 {
		t.Errorf("a Service asks for the address of an API server, and the faults are %v", faults)
	}
}

// A node that begins to use its balancer keeps the connections that it has.
func TestLocalAPIKeepsConnections(t *testing.T) {
	inBubbleWith(t, proxier.Config{LocalAPIPort: 7443}, func(r *running) {
		f := proxier.Frontend{Addr: netip.MustParseAddrPort("10.96.0.1:443"), Proto: proxier.TCP}
		old := proxier.RealServerID{Frontend: f, Addr: netip.MustParseAddrPort("192.0.2.11:6443")}
		r.kernel.Meddle(func(s proxier.State) {
			s.Servers[f] = proxier.Server{Options: proxier.Options{Scheduler: "rr"}, Dests: []proxier.Dest{{Addr: old.Addr, Weight: 1}}}
			s.Elements[proxier.FrontendElement(proxier.SetOwned, f)] = struct{}{}
		})
		r.kernel.Connect(old, 1)
		r.inbox.Service(kubernetesService())
		r.inbox.Slice(apiServers("192.0.2.11"))
		r.sync()
		if weight, there := r.weight(old); weight != 0 || !there {
			t.Errorf("the API server is there %t, with weight %d", there, weight)
		}
		if got := dests(t, r.kernel.State()); len(got) != 2 || got[0].Addr.String() != "192.0.2.1:7443" || got[0].Weight != 1 {
			t.Errorf("new connections go to %v", got)
		}
	})
}
