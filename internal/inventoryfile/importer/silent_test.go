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
		"Host cp\n HostName 10.0.0.1\n IdentityFile /key # new\n":                                      `"/key"`,
		"Host cp\n HostName 10.0.0.1\n IdentityFile \"/key #1\" # new\n":                               `"/key #1"`,
		"[kube_control_plane]\na ansible_host=203.0.113.1\n":                                           "A public ansible_host",
		"{apiVersion: kubeadm.k8s.io/v1beta4, kind: ClusterConfiguration, kubernetesVersion: v1.36.0}": "1.36.0 needs a bundle",
	} {
		d, err := importer.ReadWithInput(strings.NewReader(text), "-")
		if got := fmt.Sprintf("%#v", d); err != nil || !strings.Contains(got, want) {
			t.Errorf("%q: want %s in %s: %v", text, want, got, err)
		}
	}
}
