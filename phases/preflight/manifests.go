// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"regexp"
	"strings"

	"github.com/muster-project/muster/internal/kube/objects"
	"github.com/muster-project/muster/inventory"
)

// calicoPool matches a setting with which Calico does not create its pool 192.168.0.0/16. Its manifest has the first as a comment.
var calicoPool = regexp.MustCompile(`(?m)^[^#\n]*(CALICO_IPV4POOL_CIDR|NO_DEFAULT_POOLS)`)

// networkManifests finds Calico and Cilium with settings that do not fit the inventory.
func networkManifests(s subject) string {
	if s.host.Name != s.inventory.Hosts[0].Name { // once is enough
		return ""
	}
	files := s.inventory.Settings.AllManifests()
	for _, m := range s.inventory.Network.Manifests {
		files = append(files, inventory.Attachment(m))
	}
	for _, file := range files {
		all, _ := objects.Parse(file.Text) // the inventory reports errors
		for _, o := range all {
			if problem := agentProblem(s.inventory.Network, o.Name, o.YAML); o.Kind == "DaemonSet" && problem != "" {
				return file.Path + " has " + o.Name + " " + problem
			}
		}
	}
	return ""
}

func agentProblem(n inventory.Network, name, daemonSet string) string {
	calico, cilium := name == "calico-node", name == "cilium"
	switch {
	case (calico || cilium) && n.CNI != inventory.CustomCNI:
		return "beside flannel"
	case calico && !calicoPool.MatchString(daemonSet) && n.Pods[0].Addr().Is4() && n.Pods[0].String() != "192.168.0.0/16":
		return "without CALICO_IPV4POOL_CIDR=" + n.Pods[0].String()
	case cilium && n.Proxy == inventory.NoProxy && !strings.Contains(daemonSet, "KUBERNETES_SERVICE_HOST"):
		return "without k8sServiceHost, which it needs with proxy: none"
	}
	return ""
}
