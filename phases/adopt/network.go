// SPDX-License-Identifier: Apache-2.0

package adopt

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/step/adoptstep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

func network(s subject) []string { return slices.Concat(podNetwork(s), serviceProxy(s), dnsAddress(s)) }

// podNetwork finds why nodes with muster's flannel would not reach the others. A custom network stays as it is.
func podNetwork(s subject) []string {
	const custom = ": write network: {cni: custom}"
	n := s.c.Network
	if n.CNI == inventory.CustomCNI {
		return nil
	}
	if !slices.ContainsFunc(s.objects.DaemonSets, func(d adoptstep.DaemonSet) bool { return slices.Contains(flannelSets(), d) }) {
		return []string{"the pod network is not flannel" + custom}
	}
	var flannel struct {
		Network, IPv6Network string
		Backend              map[string]any
	}
	var cni struct {
		Name    string
		Plugins []struct{ Type string }
	}
	config := s.objects.ConfigMaps[flannelConfig]
	if json.Unmarshal([]byte(config["net-conf.json"]), &flannel) != nil || json.Unmarshal([]byte(config["cni-conf.json"]), &cni) != nil {
		return []string{"the ConfigMap " + flannelConfig + " is not that of flannel's manifest" + custom}
	}
	backend, direct := fmt.Sprint(flannel.Backend["Type"]), flannel.Backend["DirectRouting"] == true
	usual := map[string]string{"Type": backend, "DirectRouting": "false", "VNI": "1", "Port": fmt.Sprint(templates.VXLANPort)}
	plain := cni.Name == adoptstep.FlannelNetwork && slices.Contains([]string{inventory.VXLAN, inventory.HostGateway, inventory.WireGuard}, backend) &&
		!slices.ContainsFunc(cni.Plugins, func(p struct{ Type string }) bool { return p.Type != "flannel" && p.Type != "portmap" })
	for key, value := range flannel.Backend {
		plain = plain && (key == "DirectRouting" || usual[key] == fmt.Sprint(value))
	}
	if !plain {
		return []string{"flannel has settings or plugins that muster's lacks" + custom}
	}
	encapsulation := map[bool]string{true: inventory.CrossSubnet, false: inventory.Always}[direct]
	pods := strings.Trim(flannel.Network+","+flannel.IPv6Network, ",")
	return slices.Concat(
		when(n.CNI != inventory.Flannel, "write network: {cni: flannel}"),
		when(backend != n.Backend, "write network: {backend: %s}", backend),
		when(backend == inventory.VXLAN && n.Encapsulation != encapsulation, "write network: {encapsulation: %s}", encapsulation),
		when(!includes(strings.Join(texts(n.Pods), ","), pods), "flannel has the network %s", pods),
	)
}

// nodeNetwork finds what the objects of the cluster do not show. Without podSubnet, kubeadm's programs have no
// argument with the network of pods.
func nodeNetwork(s subject) []string {
	var found []string
	for _, p := range s.objects.Pods {
		for _, a := range p.Status.PodIPs {
			inside := slices.ContainsFunc(s.c.Network.Pods, func(n netip.Prefix) bool { return n.Contains(a.IP) })
			if p.Spec.NodeName == s.host.Name && !p.Spec.HostNetwork && !inside && found == nil {
				found = []string{fmt.Sprintf("a pod has the address %s, which is not in network.pods", a.IP)}
			}
		}
	}
	for _, subnet := range s.node.Spec.PodCIDRs {
		found = slices.Concat(found,
			when(subnet.Addr().Is4() && subnet.Bits() != s.c.Network.Mask(), "write network: {nodeMask: %d}", subnet.Bits()),
			when(subnet.Addr().Is6() && subnet.Bits() != 64, "its subnet %s is no /64", subnet))
	}
	if s.c.Network.CNI == inventory.CustomCNI {
		return found
	}
	plugins, public := strings.Join(s.kubeadm.Plugins, ","), s.node.Metadata.Annotations["flannel.alpha.coreos.com/public-ip"]
	return slices.Concat(found,
		when(s.kubeadm.Network != "" && !includes("flannel,bridge,portmap", plugins), "%s has other plugins than flannel's", s.kubeadm.Network),
		when(public != "" && !slices.Contains(texts(s.host.Addresses()), public), "flannel uses the address %s", public),
		when(len(s.facts.Firewall.Drops) > 0, "the policy drop of %s needs rules that muster's flannel does not write", strings.Join(s.facts.Firewall.Drops, ", ")),
	)
}

// serviceProxy finds a proxy that could not take over: only muster-proxier removes the rules of another mode.
func serviceProxy(s subject) []string {
	n := s.c.Network
	if !slices.Contains(s.objects.DaemonSets, kubeProxy()) {
		return when(n.Proxy != inventory.NoProxy, "the cluster has no kube-proxy: write network: {proxy: none}")
	}
	var config struct{ Mode string }
	if err := yaml.Unmarshal([]byte(s.objects.ConfigMaps[proxyConfig]["config.conf"]), &config); err != nil {
		return []string{"the configuration of kube-proxy: " + err.Error()}
	}
	mode := cmp.Or(config.Mode, inventory.IPTables)
	return when(n.Proxy == inventory.KubeProxy && n.KubeProxyMode != mode, "write network: {kubeProxyMode: %s}", mode)
}

func dnsAddress(s subject) []string {
	for _, service := range s.objects.Services {
		if service.Metadata.String() != "kube-system/kube-dns" {
			continue
		}
		if want, err := s.c.ServiceIP(phases.DNSIndex); err == nil && want[0].String() != service.Spec.ClusterIP {
			return []string{fmt.Sprintf("the Service kube-dns has %s, and with the inventory's network.services it would have %s", service.Spec.ClusterIP, want[0])}
		}
	}
	return nil
}

// corefile finds the lines that kubeadm has not written (cmd/kubeadm/app/phases/addons/dns/manifests.go).
func corefile(s subject) []string {
	domain := s.c.Network.Domain
	usual := []string{
		"", "}", ".:53", "errors", "health", "lameduck 5s", "ready", "kubernetes " + domain + " in-addr.arpa ip6.arpa", "pods insecure", "fallthrough in-addr.arpa ip6.arpa",
		"ttl 30", "prometheus :9153", "forward . /etc/resolv.conf", "max_concurrent 1000", "cache 30", "disable success " + domain, "disable denial " + domain,
		"loop", "reload", "loadbalance",
	}
	var found []string
	for line := range strings.Lines(s.objects.ConfigMaps[dnsConfig]["Corefile"]) {
		line, _, _ = strings.Cut(line, "#")
		line = strings.TrimSuffix(strings.Join(strings.Fields(line), " "), " {")
		found = append(found, when(!slices.Contains(usual, line), "%s", line)...)
	}
	return found
}

func endpoint(s subject) []string {
	var config struct {
		Endpoint string `yaml:"controlPlaneEndpoint"`
	}
	if err := yaml.Unmarshal([]byte(s.objects.ConfigMaps[kubeadmConfig]["ClusterConfiguration"]), &config); err != nil {
		return []string{"the ClusterConfiguration: " + err.Error()}
	}
	has, wants := config.Endpoint, s.c.API.Endpoint
	return when(has != "" && has != wants && has+":6443" != wants, "the cluster has %s, and the inventory %s", has, wants)
}

func externalIPs(s subject) []string {
	var found []string
	for _, service := range s.objects.Services {
		found = append(found, when(len(service.Spec.ExternalIPs) > 0 && !s.c.API.ExternalIPs, "%s/%s", service.Metadata.Namespace, service.Metadata.Name)...)
	}
	return found
}
