// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"net/http"

	"github.com/muster-project/muster/host"
	"github.com/muster-project/muster/internal/kube"
)

// reader reads from the API server of some credentials.
func reader(ctx context.Context, h *host.Host, as host.Credentials) kube.Get {
	return func(path string) ([]byte, error) {
		return h.API.Call(ctx, as, host.Call{Method: http.MethodGet, Path: path})
	}
}
