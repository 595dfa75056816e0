// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"crypto/tls"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/templates"
)

// AsKubelet returns the credentials of the host's kubelet.
func AsKubelet() kube.Credentials {
	return kube.Credentials{
		Server: "https://" + templates.LocalAPIAddress().String(),
		CA:     templates.PKIDir + "/" + pki.Kubernetes.CertFile(), Cert: KubeletClientCert, Key: KubeletClientCert,
	}
}

// keepNodeReady renews the node's Lease until stop is called, if the kubelet is running now. On a busy host its restart can
// outlast the grace period of templates.Heartbeat, and the pods, which keep running, would be removed from their Services.
func keepNodeReady(ctx context.Context, h *host.Host) (stop func()) {
	const (
		interval = 3 * time.Second
		timeout  = 5 * time.Second // of a request, so that the next one is sent within the grace period
		longest  = time.Minute
	)
	state, err := h.Units.State(ctx, templates.KubeletService)
	if err != nil || !state.Active {
		return func() {}
	}
	pair, err := tls.LoadX509KeyPair(h.Path(KubeletClientCert), h.Path(KubeletClientCert))
	if err != nil { // the node has not joined
		return func() {}
	}
	lease := kube.Lease{Metadata: kube.Meta{Name: strings.TrimPrefix(pair.Leaf.Subject.CommonName, pki.UserNodePrefix)}}
	call := kube.Call{Method: http.MethodPatch, Path: kube.Object(kube.Leases, kube.NodeLeaseNamespace, lease.Metadata.Name), ContentType: "application/merge-patch+json"}
	ctx, cancel := context.WithTimeout(ctx, longest)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for poll.Sleep(ctx, interval) {
			call.Body = lease.Renewed(h.Now())
			attempt, cancel := context.WithTimeout(ctx, timeout)
			_, _ = h.API.Call(attempt, AsKubelet(), call) // the restart does not depend on it
			cancel()
		}
	})
	return func() {
		cancel()
		renewing.Wait()
	}
}
