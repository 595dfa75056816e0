// SPDX-License-Identifier: Apache-2.0

package importer_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/inventoryfile/importer"
)

func TestGuessesAreRightOrNamed(t *testing.T) {
	for text, want := range map[string]string{
		"Host cp\n HostName 10.0.0.1\n IdentityFile /key # new\n":                                                         `"/key"`,
		"Host cp\n HostName 10.0.0.1\n IdentityFile \"/key #1\" # new\n":                                                  `"/key #1"`,
		"[kube_control_plane]\na ansible_host=203.0.113.1\n":                                                              "A public address",
		"Host cp\n HostName 203.0.113.1\n":                                                                                "A public address",
		`{"master_ip": {"type": "string", "value": "203.0.113.1"}}`:                                                       "A public address",
		`{"masters": {"type": "map", "value": {"a": {"ip_address": "10.0.0.1"}}}}`:                                        `Addresses{"10.0.0.1"}`,
		`{"masters": {"type": "map", "value": {"a": {"default_ipv4_address": "10.0.0.1/24", "gateway_ip": "10.0.0.9"}}}}`: `Addresses{"10.0.0.1"}`,
		"\ufeffHost a\r\n HostName h\r\nHost a\r\n":                                                                       "Host a is on the lines 1 and 3",
		"[kube_node]\na ansible_host=10.0.0.1 ansible_user=<your-user>\n":                                                 "<your-user> looks like a placeholder",
		"{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, clusterDNS: ['${DNS}']}":                 "${DNS} looks like a placeholder",
		"{apiVersion: kubeadm.k8s.io/v1beta4, kind: ClusterConfiguration, kubernetesVersion: v1.36.0}":                    "1.36.0 needs a bundle",
	} {
		d, err := importer.ReadWithInput(strings.NewReader(text), "-")
		if got := fmt.Sprintf("%#v", d); err != nil || !strings.Contains(got, want) {
			t.Errorf("%q: want %s in %s: %v", text, want, got, err)
		}
	}
}
