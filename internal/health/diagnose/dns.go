// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/network/netprobe"
	"github.com/muster-project/muster/internal/step/apistep"
)

// dnsPort is the port of CoreDNS' pods and of their Service.
const dnsPort = 53

// servers looks up the name at each pod of CoreDNS.
func (h prober) servers(c apistep.Resolves) link {
	return func(ctx context.Context) *Finding {
		pods, err := h.podsOf(ctx, c.As, "kube-system", "coredns")
		if err != nil {
			return nil // the previous link has checked this
		}
		// They are read first, as a lookup without an answer may use up the time.
		policies, _ := SystemPolicies(kube.Reader(ctx, h.API, c.As)) // without them the finding only lacks its cause
		for _, p := range pods {
			ip, err := netip.ParseAddr(p.Status.PodIP)
			if err != nil {
				continue
			}
			if err := netprobe.Lookup(ctx, (&net.Dialer{}).DialContext, netip.AddrPortFrom(ip, dnsPort), c.Name); err != nil {
				says := fmt.Sprintf("%s on %s does not answer this host at %s: %s", p.Metadata.Name, p.Spec.NodeName, ip, reason(ctx, err))
				return cmp.Or(policies.blocking(p.Metadata.Labels, says), found(fault.DNSPod, says))
			}
		}
		return nil
	}
}

// service looks up the name at the DNS Service, whose pods have just answered.
func (h prober) service(c apistep.Resolves) link {
	return func(ctx context.Context) *Finding {
		if err := netprobe.Lookup(ctx, (&net.Dialer{}).DialContext, c.Server, c.Name); err != nil {
			return found(fault.DNSService, fmt.Sprintf("CoreDNS answers at its pods' addresses and not at %s: %s", c.Server, reason(ctx, err)),
				h.log(ctx, "muster-proxier.service")...)
		}
		return nil
	}
}

// BlockingDNS returns the finding for CoreDNS that answers a host and no pod, or nil if no policy selects it.
func (all Policies) BlockingDNS() *Finding {
	return all.blocking(map[string]string{"k8s-app": "kube-dns"}, "CoreDNS answers this host, and no pod")
}

// blocking returns nil if no policy selects a pod of CoreDNS with these labels.
func (all Policies) blocking(labels map[string]string, says string) *Finding {
	selecting := all.Selecting(labels)
	if len(selecting) == 0 {
		return nil
	}
	return found(fault.DNSPolicy, says, "NetworkPolicies that select it: "+strings.Join(selecting, ", "))
}
