// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"net/http"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/apiuse"
	"github.com/muster-project/muster/templates"
)

// apiUse returns the deprecated APIs that clients have requested from the API server here.
func (a *Agent) apiUse(ctx context.Context, as kube.Credentials) (apiuse.Report, error) {
	metrics, err := a.Host.API.Call(ctx, as, kube.Call{Method: http.MethodGet, Path: "/metrics"})
	if err != nil {
		return apiuse.Report{}, fmt.Errorf("read the API server's metrics: %w", err)
	}
	return apiuse.Read(ctx, metrics, a.Host.Path(templates.AuditLogPath)), nil
}
