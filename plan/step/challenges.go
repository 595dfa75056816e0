// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"fmt"
	"net/http"

	"github.com/muster-project/muster/host"
)

// The Challenges of cert-manager (its pkg/apis/acme/v1): their definition, and their API group.
const (
	challengeKind = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/challenges.acme.cert-manager.io"
	acmeGroup     = "/apis/acme.cert-manager.io/v1"
)

// releaseChallenges removes the finalizers of all Challenges, when their definition is deleted.
// Only cert-manager's controller would, which no longer runs: the definition would stay
// Terminating, and the add-on could not be installed again.
func releaseChallenges(ctx context.Context, h *host.Host, as host.Credentials) error {
	var challenges struct {
		Items []struct {
			Metadata struct{ Namespace, Name string }
		}
	}
	if err := getObject(ctx, h, as, acmeGroup+"/challenges", &challenges); err != nil && !host.IsNotFound(err) {
		return err
	}
	for _, c := range challenges.Items {
		_, err := h.API.Call(ctx, as, host.Call{
			Method: http.MethodPatch, ContentType: "application/merge-patch+json",
			Path: fmt.Sprintf("%s/namespaces/%s/challenges/%s", acmeGroup, c.Metadata.Namespace, c.Metadata.Name),
			Body: []byte(`{"metadata": {"finalizers": null}}`),
		})
		if err != nil && !host.IsNotFound(err) {
			return fmt.Errorf("remove the finalizers of Challenge %s/%s: %w", c.Metadata.Namespace, c.Metadata.Name, err)
		}
	}
	return nil
}
