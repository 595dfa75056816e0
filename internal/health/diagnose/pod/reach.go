// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/network/netprobe"
)

// apiName is the API server's name for pods.
const apiName = "kubernetes.default.svc"

// questions is the number of concurrent lookups at each DNS server: its Service
// distributes them over its pods, one of which may be unreachable.
const questions = 4

// Reach tests concurrently what pods need.
func (p *Pod) Reach(ctx context.Context, aims diagnose.Aims) diagnose.Reached {
	var all sync.WaitGroup
	peers := make([]*diagnose.Finding, len(aims.Pods))
	var api, dns, fromHost, stale *diagnose.Finding
	for i, peer := range aims.Pods {
		all.Go(func() { peers[i] = p.peer(ctx, peer) })
	}
	all.Go(func() { api = p.api(ctx, aims) })
	all.Go(func() {
		if dns = p.dns(ctx, aims); dns == nil && len(aims.DNS) > 0 {
			fromHost = hostResolves(ctx, aims)
			stale = p.newService(ctx, aims)
		}
	})
	all.Wait()
	reached := diagnose.Reached{API: api == nil, DNS: dns == nil}
	for _, f := range peers {
		if f == nil {
			reached.Pods++
		}
	}
	for _, f := range append(peers, api, dns, fromHost, stale) {
		if f != nil {
			reached.Findings = append(reached.Findings, *f)
		}
	}
	return reached
}

// peer exchanges data with another node's pod, enough for many packets.
func (p *Pod) peer(ctx context.Context, peer diagnose.Peer) *diagnose.Finding {
	for _, a := range peer.Addresses {
		at := netip.AddrPortFrom(a, connectivity.EchoPort)
		if err := netprobe.Echo(ctx, p.ns.Dial, at, 1); err != nil {
			return p.apart(ctx, peer.Host, a, err)
		}
		if err := netprobe.Echo(ctx, p.ns.Dial, at, 64<<10); err != nil {
			return diagnose.Narrow(peer.Host, a, err)
		}
	}
	return nil
}

// apart returns the finding for a pod that cannot be reached, with the host's route to it.
func (p *Pod) apart(ctx context.Context, peer string, at netip.Addr, failure error) *diagnose.Finding {
	out, err := p.host.Exec.Run(context.WithoutCancel(ctx), nil, "ip", "route", "get", at.String())
	if err == nil {
		line, _, _ := strings.Cut(string(out), "\n")
		return diagnose.Apart(peer, at, failure, "this host's route to it: "+strings.TrimSpace(line))
	}
	f := diagnose.Apart(peer, at, failure, fmt.Sprintf("this host has no route to it: %v", err))
	if strings.Contains(err.Error(), "RTNETLINK answers") {
		return diagnose.About(peer, fault.RouteUnusable, f.Says, f.Evidence...)
	}
	return f
}

// api connects to the API server at its Service's addresses.
func (p *Pod) api(ctx context.Context, aims diagnose.Aims) *diagnose.Finding {
	if len(aims.API) == 0 {
		return nil
	}
	ca, err := os.ReadFile(p.host.Path(aims.CA))
	if err != nil {
		return diagnose.NoAPI(aims.API[0], fmt.Errorf("read the cluster's CA: %w", err))
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	for _, server := range aims.API {
		if err := netprobe.Handshake(ctx, p.ns.Dial, server, apiName, roots); err != nil {
			return diagnose.NoAPI(server, err)
		}
	}
	return nil
}

// dns looks up the API server's name.
func (p *Pod) dns(ctx context.Context, aims diagnose.Aims) *diagnose.Finding {
	ctx, cancel := context.WithTimeout(ctx, netprobe.Timeout)
	defer cancel()
	if p.nameServer.IsValid() {
		aims.DNS = []netip.AddrPort{netip.AddrPortFrom(p.nameServer, 53)}
	}
	for _, server := range aims.DNS {
		errs := make([]error, questions)
		var all sync.WaitGroup
		for i := range errs {
			all.Go(func() { errs[i] = netprobe.Lookup(ctx, p.ns.Dial, server, aims.Name) })
		}
		all.Wait()
		failed := 0
		for _, err := range errs {
			if err != nil {
				failed++
			}
		}
		if failed > 0 {
			return diagnose.NoName(aims.Name, server, failed, questions, errors.Join(errs...))
		}
	}
	return nil
}
