// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/lab"
)

// bridged is the CNI configuration of a pod network that muster does not know, for the subnet of a node.
const bridged = `{"cniVersion": "1.0.0", "name": "own", "plugins": [{"type": "bridge", "bridge": "own0", "isDefaultGateway": true, "hairpinMode": true,
 "ipam": {"type": "host-local", "subnet": %q}}]}`

// TestCustomNetwork installs a cluster that waits for a cloud controller manager and a pod network, does
// their work by hand, and then removes the service proxy.
func TestCustomNetwork(t *testing.T) {
	both := []string{"control-plane", "etcd", "worker"}
	u := newUser(t, lab.Spec{Name: "e2e-custom", Machines: []lab.Machine{{Name: "cp-1", Roles: both, MemoryMiB: 1536}, {Name: "w-1", MemoryMiB: 1536}}})
	u.edit(t, "\nhosts:\n", "\nnetwork: {cni: custom}\ncloudProvider: external\nhosts:\n")
	t.Log(u.muster(t, "init"))
	u.kubectl(t, "taint", "nodes", "--all", "node.cloudprovider.kubernetes.io/uninitialized-") // which fails without it
	for node, other := range map[string]string{"cp-1": "w-1", "w-1": "cp-1"} {
		subnet := u.kubectl(t, "get", "node", node, "-o", "jsonpath={.spec.podCIDR}")
		u.on(t, node, "test ! -e /etc/systemd/system/flanneld.service && mountpoint /sys/fs/bpf && echo '"+fmt.Sprintf(bridged, subnet)+"' >/etc/cni/net.d/10-own.conflist")
		u.on(t, other, "ip route add "+subnet+" via "+nodeAddresses()[node][0])
	}
	u.kubectl(t, "wait", "--for=condition=Ready", "nodes", "--all", "--timeout=5m")

	manifest := u.fileWith(t, "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: own, namespace: kube-system}\ndata: {a: b}\n")
	u.edit(t, "cni: custom", "cni: custom, manifests: ["+manifest+"]")
	t.Log(u.muster(t, "apply"))
	u.kubectl(t, "get", "configmap", "own", kubeSystem)
	u.muster(t, "sample")
	u.allConnect(t, 1500)
	u.applyNothing(t, "cp-1", "w-1")

	u.edit(t, "cni: custom", "proxy: none, cni: custom")
	t.Log(u.muster(t, "apply"))
	if units := u.on(t, "w-1", "ls /etc/systemd/system"); strings.Contains(units, "muster-proxier.service") {
		t.Errorf("the units are %s", units)
	}
	u.podsReachPods(t)
}
