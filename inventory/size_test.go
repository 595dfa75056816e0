// SPDX-License-Identifier: Apache-2.0

package inventory_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/inventory"
)

func TestSettingsFollowTheSize(t *testing.T) {
	const own = `arguments: {kube-apiserver: {etcd-servers-overrides: "/events#https://192.0.2.9:2379"}}`
	for _, c := range []struct {
		workers    int
		keys, want string
	}{
		{49, "", "50 [10.244.0.0/16] by size false, events false, pods 0"},
		{50, "", "200 [10.244.0.0/16] by size false, events false, pods 0"},
		{250, "size: 256", "500 [10.244.0.0/16] by size false, events false, pods 0"},
		{2, "size: 257", "500 [10.240.0.0/12] by size true, events false, pods 0"},
		{60, "size: 3", "200 "},
		{2, "size: 1000", "2000 [10.240.0.0/12] by size true, events true, pods 0"},
		{2, "size: 6000", "5000 [10.224.0.0/11] by size true, events true, pods 0"},
		{2, "size: 1000\nnetwork: {nodeMask: 26}", "2000 [10.244.0.0/16] by size false, events true, pods 61"},
		{2, "size: 1000\napi: {events: shared}", "events false"},
		{2, "size: 1000\n" + own, "events false"},
		{2, "api: {events: separate}", "50 [10.244.0.0/16] by size false, events true"},
		{2, "api: {events: separate}\n" + own, "also names an etcd for Events"},
		{2, "size: 300\nnetwork: {pods: [10.244.0.0/16]}", "has room for 256 hosts of the 300"},
		{2, "network: {nodeMask: 29}", "write 22 to 28"},
		{2, "network: {nodeMask: 26}\nkubelet: {maxPods: 62}", "a node has addresses for 61 pods"},
	} {
		inv, err := inventory.Parse(strings.NewReader(fmt.Sprintf(`apiVersion: muster/v1
cluster: demo
kubernetes: 1.37.3
%s
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}
- {name: "w-[1-%d]", address: "10.0.0.[1-%[2]d]", roles: [worker]}
`, c.keys, c.workers)))
		got := fmt.Sprintf("%d %s by size %t, events %t, pods %d", inv.Size().Hosts, inv.Network.Pods, inv.Network.PodsBySize, inv.OwnEvents(), inv.Network.MaxPods())
		if err != nil {
			got = err.Error()
		} else if again, err := inventory.Parse(strings.NewReader(string(inventory.Marshal(inv)))); err != nil ||
			again.Size() != inv.Size() || again.OwnEvents() != inv.OwnEvents() || again.Network.Mask() != inv.Network.Mask() {
			t.Errorf("%q: the normal form has other settings: %v", c.keys, err)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%d workers, %q: %s\nwant %s", c.workers, c.keys, got, c.want)
		}
	}
}
