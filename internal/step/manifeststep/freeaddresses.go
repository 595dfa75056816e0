// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"context"
	"fmt"
	"net/http"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
)

// poolAnnotation has the pool of a Service's addresses (go.universe.tf/metallb/controller).
const poolAnnotation = "metallb.io/ip-allocated-from-pool"

// freeAddresses removes the addresses that MetalLB has assigned from the status of Services, when
// it is deleted: its controller may have ended before it has done so. With them, service proxies
// would continue to redirect packets for these addresses, which other machines may have now.
func freeAddresses(ctx context.Context, h *host.Host, as kube.Credentials) error {
	type service struct {
		Metadata kube.Meta
	}
	services, err := kube.List[service](kube.Reader(ctx, h.API, as), kube.Where(kube.Services, "spec.type=LoadBalancer"))
	if err != nil {
		return err
	}
	for _, s := range services {
		if s.Metadata.Annotations[poolAnnotation] == "" {
			continue
		}
		_, err := h.API.Call(ctx, as, kube.Call{
			Method: http.MethodPatch, ContentType: "application/merge-patch+json",
			Path: kube.Object(kube.Services, s.Metadata.Namespace, s.Metadata.Name) + "/status",
			Body: fmt.Appendf(nil, `{"metadata": {"annotations": {%q: null}}, "status": {"loadBalancer": null}}`, poolAnnotation),
		})
		if err != nil && !kube.IsNotFound(err) {
			return fmt.Errorf("free the addresses of Service %s/%s: %w", s.Metadata.Namespace, s.Metadata.Name, err)
		}
	}
	return nil
}
