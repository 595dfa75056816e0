// SPDX-License-Identifier: Apache-2.0

package health

import (
	"errors"
	"strings"

	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/phases/upgrade"
)

// explainVersions adds findings about programs that violate the version skew policy, or have another version
// than the newest API server. The inventory's version does not count: it changes before an upgrade.
func (l *look) explainVersions() {
	var running []upgrade.Component
	var servers []string
	for _, h := range l.status.Hosts {
		if v, answers := l.servers[h.Name]; answers {
			running, servers = append(running, upgrade.Component{Host: h.Name, Program: upgrade.APIServer, Version: v.Version}), append(servers, v.Version)
		}
		if h.Version != "" {
			running = append(running, upgrade.Component{Host: h.Name, Program: upgrade.Kubelet, Version: strings.TrimPrefix(h.Version, "v")})
		}
	}
	violates := make(map[upgrade.Component]bool)
	for _, err := range errtree.Flatten(upgrade.Skew(running)) {
		var skew *upgrade.SkewError
		if errors.As(err, &skew) {
			violates[skew.Component] = true
			l.host(skew.Component.Host).found(diagnose.VersionSkew(skew))
		}
	}
	newest := query.Latest(servers)
	for _, c := range running {
		if newest != "" && c.Version != newest && !violates[c] {
			l.host(c.Host).found(diagnose.OtherVersion(string(c.Program), c.Version, newest))
		}
	}
}
