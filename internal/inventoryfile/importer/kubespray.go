// SPDX-License-Identifier: Apache-2.0

package importer

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/inventory"
)

// kubesprayVars takes the variables of a cluster.
func (r *reading) kubesprayVars(v variables) {
	name := v.use("cluster_name")
	if name != "cluster.local" {
		r.cluster(name)
	}
	r.Set(cmp.Or(v.use("dns_domain"), name), "network", "domain")
	r.version("kube_version", v.use("kube_version"))
	r.kubesprayNetwork(v)
	r.kubesprayAPI(v)
	r.kubesprayAddons(v)
	r.kubesprayMirrors(v)

	r.Set(r.withoutLogin("http_proxy", v.use("http_proxy")), "proxy", "http")
	r.Set(r.withoutLogin("https_proxy", v.use("https_proxy")), "proxy", "https")
	r.Set(append(v.list("no_proxy"), v.list("additional_no_proxy")...), "proxy", "except")
	for _, gate := range v.list("kube_feature_gates") {
		name, value, _ := strings.Cut(gate, "=")
		if on, ok := boolean(value); ok {
			r.Set(on, "featureGates", name)
		} else {
			r.Leave("kube_feature_gates: "+gate, "expected NAME=true or NAME=false")
		}
	}
	if ttl := v.use("event_ttl_duration"); ttl != "1h0m0s" { // the default
		r.Set(ttl, "arguments", inventory.APIServer, "event-ttl")
	}
	if runtime := v.use("container_manager"); runtime != "" && runtime != "containerd" {
		r.Leave("container_manager: "+runtime, "muster installs containerd")
	}
	if provider := v.use("cloud_provider"); provider == "external" {
		r.Set(provider, "cloudProvider")
	} else if provider != "" {
		r.Leave("cloud_provider: "+provider, "install the cloud controller manager yourself, and write cloudProvider: external")
	}
	// What muster always does.
	for _, name := range []string{"kube_encrypt_secret_data", "auto_renew_certificates", "kubernetes_audit", "kubelet_rotate_certificates", "kubelet_rotate_server_certificates"} {
		v.use(name)
	}
}

// kubesprayNetwork takes the variables of the network. Its defaults are not those of muster.
func (r *reading) kubesprayNetwork(v variables) {
	pods := []string{cmp.Or(v.use("kube_pods_subnet"), "10.233.64.0/18")}
	services := []string{cmp.Or(v.use("kube_service_addresses"), "10.233.0.0/18")}
	pods6, services6 := v.use("kube_pods_subnet_ipv6"), v.use("kube_service_addresses_ipv6")
	if dual, six := v.on("enable_dual_stack_networks"), v.on("ipv6_stack"); dual || six {
		pods = append(pods, cmp.Or(pods6, "fd85:ee78:d8a6:8607::1:0000/112"))
		services = append(services, cmp.Or(services6, "fd85:ee78:d8a6:8607::1000/116"))
	}
	r.Set(masked(pods), "network", "pods")
	r.Set(masked(services), "network", "services")
	switch plugin := cmp.Or(v.use("kube_network_plugin"), "calico"); plugin {
	case "flannel":
		if backend := v.use("flannel_backend_type"); backend != "" {
			r.Set(backend, "network", "backend")
		}
	case "cni", "custom_cni":
		r.Set(inventory.CustomCNI, "network", "cni")
		r.Leave("kube_network_plugin: "+plugin, "add the files of your network as network.manifests, or apply them after `muster init`")
	default:
		r.Leave("kube_network_plugin: "+plugin, "pods get flannel; `muster help network` explains how to install another network")
	}
	r.proxy(v.use("kube_proxy_mode"), v.on("kube_proxy_remove"))
	if mask := v.count("kube_network_node_prefix"); mask != 0 && mask != 24 {
		r.Set(mask, "network", "nodeMask")
	}
}

// masked returns CIDRs without bits to the right of their masks.
func masked(all []string) []string {
	for i, s := range all {
		if p, err := netip.ParsePrefix(s); err == nil {
			all[i] = p.Masked().String()
		}
	}
	return all
}

func (r *reading) kubesprayAPI(v variables) {
	front := v.mapping("loadbalancer_apiserver")
	name, address := v.use("apiserver_loadbalancer_domain_name"), front.text("address")
	if at := cmp.Or(name, address); at != "" && (address != "" || name != "lb-apiserver.kubernetes.local") {
		r.Set(net.JoinHostPort(at, cmp.Or(front.text("port"), apiPort)), "api", "endpoint")
	}
	r.port("kube_apiserver_port", v.use("kube_apiserver_port"))
	r.Set(v.list("supplementary_addresses_in_ssl_keys"), "api", "names")
	if v.on("kube_vip_enabled") {
		vip := v.use("kube_vip_address")
		if r.Set(vip, "api", "vip"); vip == "" {
			r.Leave("kube_vip_enabled", "write its address as api.vip, or those for Services as loadBalancer.addresses")
		}
	}
	if !v.on("kube_oidc_auth") {
		return
	}
	for variable, key := range map[string]string{
		"kube_oidc_url": "issuer", "kube_oidc_client_id": "clientID", "kube_oidc_username_claim": "usernameClaim", "kube_oidc_groups_claim": "groupsClaim",
	} {
		r.Set(v.use(variable), "api", "oidc", key)
	}
}

func (r *reading) kubesprayAddons(v variables) {
	var addons []string
	for variable, addon := range map[string]string{"metrics_server_enabled": "metrics-server", "local_path_provisioner_enabled": "local-path", "registry_enabled": "registry"} {
		if v.on(variable) {
			addons = append(addons, addon)
		}
	}
	if v.on("ingress_nginx_enabled") {
		addons = append(addons, "ingress")
		r.Leave("ingress_nginx_enabled", "the add-on ingress is Traefik: annotations of ingress-nginx have no effect")
	}
	slices.Sort(addons)
	r.Set(addons, "addons")
	if v.on("metallb_enabled") {
		ranges := v.list("metallb_ip_range")
		pools := v.mapping("metallb_config").section("address_pools")
		for _, name := range slices.Sorted(maps.Keys(pools)) {
			if pool, ok := asTree(pools[name]); ok {
				ranges = append(ranges, pool.texts("ip_range")...)
			}
		}
		r.Set(ranges, "loadBalancer", "addresses")
	}
	v.use("metallb_speaker_enabled") // which is true without MetalLB, too
}

func (r *reading) kubesprayMirrors(v variables) {
	const name = "containerd_registries_mirrors"
	for _, registry := range v.evaluated(name).items(name) {
		var urls []string
		for _, mirror := range registry.items("mirrors") {
			urls = append(urls, r.withoutLogin(name, mirror.text("host")))
			if mirror.take("capabilities"); mirror.yes("skip_verify") {
				r.Leave(name+".mirrors.skip_verify", "write the mirror's CA under registries.servers")
			}
			r.left(mirror, name+".mirrors")
		}
		r.Set(urls, "registries", "mirrors", strings.Replace(registry.text("prefix"), "_default", "*", 1))
		r.left(registry, name)
	}
}

var urlLogin = regexp.MustCompile(`^(\w+://)?.*@`)

// withoutLogin keeps the password of a URL out of the new file.
func (r *reading) withoutLogin(name, url string) string {
	if urlLogin.MatchString(url) {
		r.Leave("the login in "+name, "an inventory has no passwords")
	}
	return urlLogin.ReplaceAllString(url, "$1")
}
