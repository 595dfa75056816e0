// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-project/muster/internal/daemon/proxier"
)

// Periods of looking up the API server's name.
const (
	lookupTimeout = 10 * time.Second
	lookupTick    = time.Minute
)

// serverAddrs are the addresses of the API server that this program asks: one
// in the URL, or those of its name.
func serverAddrs(ctx context.Context, server string) ([]netip.Addr, error) {
	name := server
	if u, err := url.Parse(server); err == nil && u.Host != "" {
		name = u.Hostname()
	} else if host, _, err := net.SplitHostPort(server); err == nil {
		name = host
	}
	if name == "" {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	for i := range found {
		found[i] = found[i].Unmap()
	}
	return found, err
}

// guardServer keeps the addresses by which this node and clients outside reach
// the API from becoming a Service's. They may be a balancer's, which no Node has.
func (f *follower) guardServer(ctx context.Context) {
	ticks := time.NewTicker(lookupTick)
	defer ticks.Stop()
	for {
		for what, server := range map[string]string{"the API server's balancer": f.api.server, "the endpoint of the API": f.api.endpoint} {
			if addrs, err := serverAddrs(ctx, server); err == nil && len(addrs) > 0 {
				slices.SortFunc(addrs, netip.Addr.Compare) // DNS turns them
				f.inbox.Host(what, addrs)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-ticks.C:
		}
	}
}

// host tells the addresses of a Node where they changed. Nodes report every few
// minutes, and there may be thousands.
func (f *follower) host(node string, addrs []netip.Addr) {
	if slices.Equal(f.hosts[node], addrs) {
		return
	}
	if f.hosts == nil {
		f.hosts = map[string][]netip.Addr{}
	}
	f.hosts[node] = addrs
	if len(addrs) == 0 {
		delete(f.hosts, node)
	}
	f.inbox.Host("node "+node, addrs)
}

// hostAddrs are all addresses of a Node.
func hostAddrs(in *corev1.Node) []netip.Addr {
	var all []netip.Addr
	for _, a := range in.Status.Addresses {
		if addr, err := netip.ParseAddr(a.Address); err == nil {
			all = append(all, addr.Unmap())
		}
	}
	return all
}

// freeServer ends what the kernel does with the API server's address, if an
// earlier version gave it to a Service: nothing would ever tell this one that
// the Service is gone.
func (s *service) freeServer(ctx context.Context) error {
	addrs, err := serverAddrs(ctx, s.api.server)
	if err != nil {
		s.log.Warn("the API server's name is not known now; its address is looked up again", "error", err)
		return nil
	}
	if len(addrs) == 0 {
		return nil
	}
	return proxier.Free(ctx, s.kernel, addrs)
}
