// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"slices"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/inventory"
)

// kubeProxyKernel is the oldest kernel on which kube-proxy starts in nftables mode
// (k8s.io/kubernetes/pkg/util/kernel, NFTablesKubeProxyKernelVersion).
const kubeProxyKernel = "5.13"

// kubeProxy finds what kube-proxy needs and the host does not have.
func kubeProxy(s subject) string {
	if s.inventory.Network.Proxy != inventory.KubeProxy || !s.host.IsNode() {
		return ""
	}
	switch s.inventory.Network.KubeProxyMode {
	case inventory.NFTables:
		return unless(!olderKernel(s, kubeProxyKernel), "Linux "+s.facts.Kernel)
	case inventory.IPVS:
		return unless(!slices.Contains(s.facts.Missing, "ipset"), "missing ipset")
	}
	return ""
}

// olderKernel reports whether the host's kernel is older than a version. An unknown one is not.
func olderKernel(s subject, than string) bool {
	have, err := version.ParseGeneric(s.facts.Kernel)
	return err == nil && have.LessThan(version.MustParseGeneric(than))
}

// missingPrograms leaves out those that only some settings need.
func missingPrograms(s subject) []string {
	return slices.DeleteFunc(slices.Clone(s.facts.Missing), func(p string) bool { return slices.Contains(facts.ChoicePrograms, p) })
}
