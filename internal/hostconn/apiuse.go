// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"context"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/apiuse"
)

// APIUse returns the deprecated APIs that clients have requested from the API server of each
// named control plane; as has the credentials for the host's own one. It takes up to half a
// minute, in which a core of each host reads the audit log. The error joins one *HostError for
// each host that is missing in the map.
func (p *Pool) APIUse(ctx context.Context, names []string, as kube.Credentials) (map[string]apiuse.Report, error) {
	return collect(names, func(name string) (apiuse.Report, error) {
		c, err := p.Host(ctx, name)
		if err != nil {
			return apiuse.Report{}, err
		}
		return ask[apiuse.Report](ctx, c, answerTimeout, protocol.Request{Op: protocol.OpAPIUse, As: as})
	})
}
