// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/muster-project/muster/internal/daemon/shim/api"
)

// GoneStats returns the message of Stats for a removed group, of which only the
// number of processes is known that the kernel killed because memory ran out.
// containerd requests it after a container was killed, and systemd may have
// removed the group by then (internal/cri/server/events.go).
func (g Group) GoneStats(kills uint64) api.Any {
	url, events, number := "io.containerd.cgroups.v2.Metrics", protowire.Number(8), protowire.Number(5)
	if g.on.unified == "" {
		url, events, number = "io.containerd.cgroups.v1.Metrics", 9, 3
	}
	var b []byte
	if kills > 0 {
		b = protowire.AppendVarint(protowire.AppendTag(nil, number, protowire.VarintType), kills)
	}
	return api.Any{TypeURL: url, Value: protowire.AppendBytes(protowire.AppendTag(nil, events, protowire.BytesType), b)}
}
