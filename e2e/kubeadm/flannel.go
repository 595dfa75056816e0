// SPDX-License-Identifier: Apache-2.0

package kubeadm

import (
	"context"
	_ "embed"
	"fmt"
	"io"
	"strings"
)

// Kubectl is the command line of the administrator on a control plane.
const Kubectl = "kubectl --kubeconfig=/etc/kubernetes/admin.conf "

//go:embed files/flannel.yaml
var flannelManifest string

// flannelCNI is what flannel's CNI plugin passes on for the subnet of a node.
const flannelCNI = `{"name": "cbr0", "cniVersion": "0.3.1", "plugins": [
{"type": "bridge", "mtu": 1450, "hairpinMode": true, "isDefaultGateway": true,
 "ipam": {"type": "host-local", "ranges": [[{"subnet": "%s"}]], "routes": [{"dst": "10.244.0.0/16"}]}},
{"type": "portmap", "capabilities": {"portMappings": true}}]}`

// ApplyFlannel creates its DaemonSet, on a control plane. Each node needs CopyFlannel.
func (m Machine) ApplyFlannel(ctx context.Context) error {
	image, err := m.Bundle.Lookup("peer-kube-proxy")
	if err != nil {
		return err
	}
	return m.Lab.Stream(ctx, m.Name, Kubectl+"apply -f -", strings.NewReader(strings.ReplaceAll(flannelManifest, "IMAGE", image.Ref)), io.Discard)
}

// ConfigureFlannel does the work of flannel's init containers, when the kubelet has begun with its pod.
func (m Machine) ConfigureFlannel(ctx context.Context, subnet string) error {
	const script = `timeout 600 sh -c 'until [ -d /var/log/pods/kube-flannel*/kube-flannel ]; do sleep 0.5; done' && mkdir -p /etc/cni/net.d && cat >/etc/cni/net.d/10-flannel.conflist`
	return m.Lab.Stream(ctx, m.Name, script, strings.NewReader(fmt.Sprintf(flannelCNI, subnet)), io.Discard)
}
