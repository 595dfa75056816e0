// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"context"
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/inventory"
)

const threeControlPlanes = `apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}
- {name: cp-2, address: 192.0.2.2, roles: [control-plane, etcd]}
- {name: cp-3, address: 192.0.2.3, roles: [control-plane, etcd]}
- {name: w-1, address: 192.0.2.4, roles: [worker]}
`

// planes are the hosts of threeControlPlanes.
type planes struct {
	*hosts
	members []etcd.Member
	dead    map[string][]string // API servers that a node's balancer does not reach
}

func (p planes) Run(ctx context.Context, host string, argv ...string) ([]byte, error) {
	switch {
	case host == p.hosts.dead:
	case strings.HasSuffix(argv[0], "/muster-etcd"):
		return json.Marshal(etcd.MemberList{Members: p.members})
	case argv[0] == "find":
		var status balancer.Status
		for _, address := range []string{"192.0.2.1", "192.0.2.2", "192.0.2.3"} {
			s := balancer.ServerStatus{Address: netip.AddrPortFrom(netip.MustParseAddr(address), 6443), State: balancer.Ready}
			if slices.Contains(p.dead[host], address) {
				s.State, s.Reason = balancer.Dead, "no answer"
			}
			status.Servers = append(status.Servers, s)
		}
		return json.Marshal(status)
	}
	return p.hosts.Run(ctx, host, argv...)
}

// What members and balancers report is shown for the cluster, and explains hosts that
// do not explain themselves.
func TestControlPlane(t *testing.T) {
	everywhere := func(address string) map[string][]string {
		return map[string][]string{"cp-1": {address}, "cp-2": {address}, "cp-3": {address}, "w-1": {address}}
	}
	for name, c := range map[string]struct {
		spoil  func(*planes)
		host   string // the only one with findings
		fault  string // of each of them
		health string
	}{
		"all serve": {health: "survives the loss of one control plane"},
		"a control plane is dead": {
			spoil: func(p *planes) { p.hosts.dead, p.members[0].Healthy, p.dead = "cp-1", false, everywhere("192.0.2.1") },
			host:  "cp-1", fault: "host-unreachable", health: "would not survive the loss of cp-2 or cp-3",
		},
		"a member does not answer": {
			spoil: func(p *planes) { p.members[1].Healthy = false },
			host:  "cp-2", fault: "etcd-member", health: "would not survive the loss of cp-1 or cp-3",
		},
		"a member is missing": {
			spoil: func(p *planes) { p.members = p.members[:2] },
			host:  "cp-3", fault: "etcd-member", health: "would not survive the loss of cp-1 or cp-2",
		},
		"an API server is not ready": {
			spoil: func(p *planes) { p.dead = everywhere("192.0.2.3") },
			host:  "cp-3", fault: "api-checks", health: "survives the loss of one control plane",
		},
		"a worker is cut off from all": {
			spoil: func(p *planes) { p.dead = map[string][]string{"w-1": {"192.0.2.1", "192.0.2.2", "192.0.2.3"}} },
			host:  "w-1", fault: "api-cut-off api-cut-off api-cut-off api-isolated", health: "survives the loss of one control plane",
		},
		"a worker is cut off from one": {
			spoil: func(p *planes) { p.dead = map[string][]string{"w-1": {"192.0.2.2"}} },
			host:  "w-1", fault: "api-cut-off", health: "survives the loss of one control plane",
		},
	} {
		t.Run(name, func(t *testing.T) {
			inv, err := inventory.Parse(strings.NewReader(threeControlPlanes))
			if err != nil {
				t.Fatal(err)
			}
			p := planes{hosts: &hosts{nodes: strings.Join([]string{ready("cp-1"), ready("cp-2"), ready("cp-3"), ready("w-1")}, ",")}}
			for _, h := range inv.WithRole(inventory.Etcd) {
				p.members = append(p.members, etcd.Member{Name: h.Name, Healthy: true})
			}
			if c.spoil != nil {
				c.spoil(&p)
			}
			st, err := health.Look(t.Context(), inv, p, health.Sources{})
			if err != nil {
				t.Fatal(err)
			}
			if st.Survival == nil || !strings.HasPrefix(st.Survival.String(), c.health) {
				t.Errorf("got %q, want %q", st.Survival, c.health)
			}
			for _, h := range st.Hosts {
				var got, want []string
				for _, f := range h.Findings {
					got = append(got, string(f.Fault))
				}
				if h.Name == c.host {
					want = strings.Fields(c.fault)
				}
				if !slices.Equal(got, want) {
					t.Errorf("%s: %+v", h.Name, h.Findings)
				}
			}
			if first, ok := st.FirstCertificate(); !ok || first.CertificateEnds == nil {
				t.Error("no certificate is the first to expire")
			}
		})
	}
}
