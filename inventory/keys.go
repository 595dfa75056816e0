// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"net/netip"
	"slices"

	"github.com/muster-project/muster/internal/inventoryfile/shape"
)

func (f *file) keys() []key {
	return slices.Concat(f.inv.keys(), f.inv.Settings.keys(), []key{
		{"ssh", section("ssh", &f.ssh, (*reader).commonSSH).unwritten(), "", "SSH settings for all hosts; the ssh section of a host overrides them"},
		{"hosts", sections("hosts", &f.hosts, each((*reader).host)), "", "the machines; required"},
		{"pools", sections("pools", &f.pools, each((*reader).pool)), "",
			"groups of workers that the cluster adds, removes and replaces by itself (`muster help pools`)"},
	})
}

func (i *Inventory) keys() []key {
	return []key{
		{"apiVersion", binding{shape: shape.OneOf(APIVersion), read: (*reader).apiVersion}.as(APIVersion), "", "version of the format; required"},
		{"from", binding{shape: shape.One(shape.Text), read: (*reader).from}.unwritten(), "", "base file to inherit values from; values in this file override them"},
		{"cluster", field(&i.Cluster, (*reader).label), "", "name of the cluster, and of the context in kubeconfig; required"},
		{"kubernetes", field(&i.Kubernetes, (*reader).kubernetes), "", "Kubernetes version, such as 1.37.3; required"},
		{"labels", field(&i.Labels, (*reader).clusterLabels).shaped(singleValues), "", "labels of the cluster, by which `muster fleet` selects clusters"},
		{"shareBundle", choice(&i.ShareBundle, "a choice", ShareAuto, ShareAlways, ShareNever), ShareAuto,
			"whether hosts download the bundle from each other; auto does so with 10 or more hosts"},
		{"bundleKeys", items(&i.BundleKeys, (*reader).hostKey), "", "trusted public keys; the bundle must be signed with one of them"},
		{"size", field(&i.Expected, (*reader).number), "",
			"number of hosts that you expect the cluster to reach; muster uses the settings for that size from the start (`muster help large-clusters`)"},
		{"network", section("network", &i.Network, plain), "", "pod and Service CIDRs, pod network and service proxy"},
		{"runtime", binding{shape: shape.OneOf("containerd"), read: (*reader).runtime}.unwritten(), "containerd", "container runtime"},
		{"shim", choice(&i.Shim, "a shim", MusterShim, Runc), MusterShim, "containerd shim that runs the containers: muster's own, or containerd's shim for runc"},
		{"api", section("api", &i.API, plain), "", "API servers: addresses, logins, audit log"},
		{"proxy", section("proxy", &i.Proxy, (*reader).proxy), "", "HTTP proxy for image pulls, packages, charts and backups to S3"},
		{"registries", section("registries", &i.Registries, (*reader).registries), "", "image registries: mirrors, credentials, and which registries are allowed"},
		{"etcd", section("etcd", (*etcdQuota)(&i.EtcdQuota), plain), "", "settings of etcd"},
		{"backup", section("backup", &i.Backup, plain), "", "backups of the cluster"},
		{"standby", section("standby", &i.Standby, (*reader).standby), "", "marks this inventory as a standby site for disaster recovery"},
		{"podEvictionTimeout", field(&i.PodEvictionTimeout, (*reader).seconds), "5m",
			"how long Kubernetes waits after a node has failed before it evicts the node's pods"},
		{"certificates", section("certificates", &i.Certificates, plain), "", "certificates of hosts and kubelets"},
		{"podSecurity", section("podSecurity", &i.PodSecurity, plain), "", "Pod Security Standard for namespaces that have no pod-security labels"},
		{"loadBalancer", section("loadBalancer", &i.LoadBalancer, (*reader).loadBalancer), "", "addresses for Services of the type LoadBalancer"},
		{"addons", field(&i.Addons, (*reader).addons).shaped(addonsShape()).written(i.normalAddons), "",
			"add-ons to install, as a list of names or as a mapping of names to options (`muster help addons-guide`)"},
	}
}

// from reads the name of the base file, which withBases has joined with this one.
func (r *reader) from(v value) {
	if r.text(v) != "" && r.dir == "" {
		r.fault(v.path, "`muster inventory show` prints both in one", "an inventory that is not read from a file cannot have a base file")
	}
}

func (r *reader) apiVersion(v value) {
	if s := r.text(v); s != "" && s != APIVersion {
		r.fault(v.path, "write apiVersion: "+APIVersion, "%q is not a version this program reads", s)
	}
}

func (r *reader) clusterLabels(v value) map[string]string { return orNil(r.labels(v, nil)) }

func (n *Network) keys() []key {
	encapsulation := field(&n.Encapsulation, (*reader).encapsulation).shaped(shape.OneOf(Auto, CrossSubnet, Always))
	if n.AutoEncapsulation {
		encapsulation = encapsulation.as(Auto)
	}
	return []key{
		{"pods", accumulated(&n.Pods, (*reader).prefix).inOneLine(), "[10.244.0.0/16]",
			"pod CIDR; for dual-stack, add one of the other IP family. Above 256 hosts the default is larger"},
		{"nodeMask", field(&n.NodeMask, (*reader).nodeMask), "24", "prefix length of each node's IPv4 pod subnet, 22 to 28"},
		{"services", accumulated(&n.Services, (*reader).prefix).inOneLine(), "[10.96.0.0/16]", "Service CIDR; for dual-stack, add one of the other IP family"},
		{"domain", field(&n.Domain, (*reader).dnsName), "cluster.local", "DNS domain of the cluster"},
		{"cni", field(&n.CNI, (*reader).cni).shaped(shape.OneOf(Flannel, UnderlayCNI, CustomCNI)), Flannel,
			"pod network; underlay can give pods addresses from the hosts' network, and custom means that you supply the CNI plugin"},
		{"underlay", section("network.underlay", &n.Underlay, plain), "", "addresses from the hosts' network that pods get with cni: underlay"},
		{"manifests", items(&n.Manifests, (*reader).networkManifest), "", "manifest files that install a custom pod network"},
		{"backend", choice(&n.Backend, "a backend of flannel", VXLAN, HostGateway, WireGuard), VXLAN, "how flannel carries pod traffic between hosts"},
		{"encapsulation", encapsulation, Auto,
			"which pod traffic VXLAN encapsulates; auto means cross-subnet, but a new cluster uses always if its network drops packets with pod addresses"},
		{"proxy", choice(&n.Proxy, "a service proxy", MusterProxy, KubeProxy, NoProxy), MusterProxy, "service proxy: muster-proxier, kube-proxy or none"},
		{"kubeProxyMode", choice(&n.KubeProxyMode, "a mode of kube-proxy", KubeProxyModes()...), NFTables, "mode of kube-proxy"},
		{"openFirewall", optionalFlag(&n.OpenFirewall), "",
			"whether muster adds its rules to ufw and firewalld; default: only on hosts whose firewall was active when they were installed"},
	}
}

func (r *reader) networkManifest(v value) TextFile { return r.textFile(v, manifest) }

func (a *API) keys() []key {
	return []key{
		{"endpoint", field(&a.Endpoint, (*reader).endpoint), "", "host:port where operators reach the API; default: vip, or the first control plane"},
		{"vip", field(&a.VIP, (*reader).virtualAddresses).shaped(textOrList).inOneLine(), "",
			"virtual IP for the API: an unused address that is assigned to one healthy control plane at a time; at most one of each IP family"},
		{"names", field(&a.Names, (*reader).namesOrAddresses).inOneLine(), "", "more names and addresses for the API server's certificate"},
		{"externalIPs", flag(&a.ExternalIPs), "false", "whether Services may have externalIPs"},
		{"oidc", section("api.oidc", &a.OIDC, (*reader).oidc), "", "identity provider through which people log in"},
		{"audit", field(&a.Audit, (*reader).audit), AuditMetadata, "what the audit log records: none, metadata, or the path of an audit policy file"},
		{"events", choice(&a.Events, "a place for Events", SharedEvents, SeparateEvents), "",
			"whether Events are stored in a separate etcd; default: separate above 500 hosts"},
		{"serviceAccountIssuers", field(&a.ServiceAccountIssuers, (*reader).tokenIssuers), "",
			"issuer URLs for service account tokens; new tokens use the first, and tokens from the default issuer stay valid"},
	}
}

func (r *reader) virtualAddresses(v value) []netip.Addr {
	r.placed.vip = r.vip(v)
	return addressesOf(r.placed.vip)
}

func addressesOf(written []addressText) (all []netip.Addr) {
	for _, a := range written {
		all = append(all, a.Addr)
	}
	return all
}
