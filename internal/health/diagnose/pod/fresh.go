// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/network/netprobe"
	"github.com/muster-project/muster/internal/poll"
)

// dnsService selects the pods of CoreDNS, which every pod may reach. It has no UDP port, for whose removal each node would search its conntrack table.
const dnsService = `{"apiVersion": "v1", "kind": "Service", ` + workMetadata + `, "spec": {"selector": {"k8s-app": "kube-dns"}, "ports": [{"port": 53}]}}`

// createForDNS creates a second Service for CoreDNS. Its endpoints come from the controller manager.
func (s *Service) createForDNS(ctx context.Context) (connectivity.Service, error) {
	answer, err := s.post(ctx, servicesPath, json.RawMessage(fmt.Sprintf(dnsService, s.name)))
	if denied(err) {
		return connectivity.Service{}, nil
	}
	if err != nil {
		return connectivity.Service{}, err
	}
	var created struct {
		Spec struct{ ClusterIPs []netip.Addr }
	}
	err = json.Unmarshal(answer, &created)
	return connectivity.Service{Name: s.name, Addresses: created.Spec.ClusterIPs}, err
}

// newService connects to a Service that was created just now, and resolves its name. The name comes second, as CoreDNS
// caches a negative answer for 30 s.
func (p *Pod) newService(ctx context.Context, aims diagnose.Aims) *diagnose.Finding {
	if aims.NewName == "" || p.dial(ctx, aims.DNS[0]) != nil { // a policy may allow only UDP
		return nil
	}
	var failed *diagnose.Finding
	_ = poll.Within(ctx, actTime, func(string) {}, func(context.Context) (string, error) { // failed has the result
		if failed = p.tryNewService(ctx, aims); failed != nil {
			return failed.Says, nil
		}
		return "", nil
	})
	return failed
}

func (p *Pod) tryNewService(ctx context.Context, aims diagnose.Aims) *diagnose.Finding {
	ctx, cancel := context.WithTimeout(ctx, netprobe.Timeout)
	defer cancel()
	if err := p.dial(ctx, aims.NewService); err != nil {
		return diagnose.About("", fault.ServiceStale, "a pod does not reach a new Service: "+diagnose.Reason(err))
	}
	if err := netprobe.Lookup(ctx, p.ns.Dial, aims.DNS[0], aims.NewName); err != nil {
		return diagnose.About("", fault.DNSStale, "a pod does not find the name of a new Service: "+diagnose.Reason(err))
	}
	return nil
}

func (p *Pod) dial(ctx context.Context, to netip.AddrPort) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	return netprobe.Connect(ctx, p.ns.Dial, "tcp", to)
}

// hostResolves looks up a name as a pod with hostNetwork does.
func hostResolves(ctx context.Context, aims diagnose.Aims) *diagnose.Finding {
	if !aims.FromHost {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, netprobe.Timeout)
	defer cancel()
	server := aims.DNS[0]
	var err error
	for range questions {
		err = cmp.Or(err, netprobe.Lookup(ctx, new(net.Dialer).DialContext, server, aims.Name))
	}
	if err == nil {
		return nil
	}
	f := diagnose.About("", fault.DNSHost, fmt.Sprintf("DNS at %s answers pods, and not the host itself: %s", server, diagnose.Reason(err)))
	links, _ := net.Interfaces() // they only add evidence
	for _, link := range links {
		addresses, _ := link.Addrs()
		if slices.ContainsFunc(addresses, func(a net.Addr) bool { return strings.HasPrefix(a.String(), server.Addr().String()+"/") }) {
			f.Evidence = append(f.Evidence, "the interface "+link.Name+" has this address")
		}
	}
	return f
}
