// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"context"
	"fmt"
	"net/http"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
)

// The Challenges of cert-manager (its pkg/apis/acme/v1): their definition, and their collection.
const (
	challengeKind = kube.Definitions + "/challenges.acme.cert-manager.io"
	challenges    = "/apis/acme.cert-manager.io/v1/challenges"
)

// releaseChallenges removes the finalizers of all Challenges, when their definition is deleted.
// Only cert-manager's controller would, which no longer runs: the definition would stay
// Terminating, and the add-on could not be installed again.
func releaseChallenges(ctx context.Context, h *host.Host, as kube.Credentials) error {
	all, err := kube.List[kube.Any](kube.Reader(ctx, h.API, as), challenges)
	if err != nil && !kube.IsNotFound(err) {
		return err
	}
	for _, c := range all {
		_, err := h.API.Call(ctx, as, kube.Call{
			Method: http.MethodPatch, ContentType: "application/merge-patch+json",
			Path: kube.Object(challenges, c.Metadata.Namespace, c.Metadata.Name),
			Body: []byte(`{"metadata": {"finalizers": null}}`),
		})
		if err != nil && !kube.IsNotFound(err) {
			return fmt.Errorf("remove the finalizers of Challenge %s/%s: %w", c.Metadata.Namespace, c.Metadata.Name, err)
		}
	}
	return nil
}
