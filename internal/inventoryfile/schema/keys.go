// SPDX-License-Identifier: Apache-2.0

// Package schema has the table of all keys of the inventory file, and the JSON schema and the documentation that are
// made from it. A test of package inventory compares the table with the keys that Parse reads.
package schema

import (
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/kube/fields"
	"github.com/muster-project/muster/inventory"
)

// Key is a key of the inventory file.
type Key struct {
	Name    string
	Value   Value
	Default string // as it is written; empty if there is none
	About   string
}

// Value is what a key may have.
type Value struct {
	Kind  Kind
	Words []string // of a Word
	Keys  string   // of a Section: its name in Keys
	Items []Value  // one of these, of a List, a Mapping and an Either
}

// Kind is a kind of values.
type Kind string

// Kinds of values.
const (
	Text     Kind = "text"
	Number   Kind = "number" // whole
	Boolean  Kind = "true or false"
	Duration Kind = "duration"
	Word     Kind = "word"    // one of some
	Single   Kind = "value"   // text, number or boolean
	Section  Kind = "section" // a mapping with known keys
	Mapping  Kind = "mapping" // with any keys
	List     Kind = "list"
	Either   Kind = "either"
	Nothing  Kind = "nothing"
	Settings Kind = "settings" // of the configuration file of a program, whose name is in Keys
)

func one(k Kind) Value            { return Value{Kind: k} }
func word(words ...string) Value  { return Value{Kind: Word, Words: words} }
func section(name string) Value   { return Value{Kind: Section, Keys: name} }
func settings(of string) Value    { return Value{Kind: Settings, Keys: of} }
func list(of ...Value) Value      { return Value{Kind: List, Items: of} }
func mapping(of ...Value) Value   { return Value{Kind: Mapping, Items: of} }
func either(forms ...Value) Value { return Value{Kind: Either, Items: forms} }
func some(k Kind) Value           { return either(one(k), list(one(k))) }

// File is the section with the keys at the top of the file.
const File = ""

// Keys returns the keys of each section by its name, in the order in which they are usually written.
func Keys() map[string][]Key {
	all := map[string][]Key{File: slices.Concat(clusterKeys(), setupKeys("all hosts"), settingsKeys())}
	for _, sections := range []map[string][]Key{networkSections(), accessSections(), dataSections(), hostSections(), setupSections(), poolSections()} {
		maps.Copy(all, sections)
	}
	all["hosts"] = append(all["hosts"], setupKeys("this host")...)
	for _, a := range listed() {
		if !a.HasKeys() {
			continue
		}
		keys := []Key{{inventory.EnabledKey, one(Boolean), "true", "false switches the add-on off, and keeps its options"}}
		for _, o := range a.Options {
			k := Key{Name: o.Name, Value: one(Single), Default: strings.Join(o.Default, ", ")}
			if o.List {
				k.Value = list(one(Single))
			}
			keys = append(keys, k)
		}
		all["addons."+a.Name] = keys
	}
	return all
}

func clusterKeys() []Key {
	return []Key{
		{"apiVersion", word(inventory.APIVersion), "", "version of the format; required"},
		{"from", one(Text), "", "base file to inherit values from; values in this file override them"},
		{"cluster", one(Text), "", "name of the cluster, and of the context in kubeconfig; required"},
		{"kubernetes", one(Text), "", "Kubernetes version, such as 1.37.3; required"},
		{"labels", mapping(one(Single)), "", "labels of the cluster, by which `muster fleet` selects clusters"},
		{"bundleKeys", list(one(Text)), "", "trusted public keys; the bundle must be signed with one of them"},
		{"shareBundle", word(inventory.ShareAuto, inventory.ShareAlways, inventory.ShareNever), inventory.ShareAuto, "whether hosts download the bundle from each other; auto does so with 10 or more hosts"},
		{"size", one(Number), "", "number of hosts that you expect the cluster to reach; muster uses the settings for that size from the start (`muster help large-clusters`)"},
		{"network", section("network"), "", "pod and Service CIDRs, pod network and service proxy"},
		{"runtime", word("containerd"), "containerd", "container runtime"},
		{"prepare", one(Boolean), "false", "whether muster installs missing packages on the hosts, and turns swap off"},
		{"shim", word(inventory.MusterShim, inventory.Runc), inventory.MusterShim, "containerd shim that runs the containers: muster's own, or containerd's shim for runc"},
		{"api", section("api"), "", "API servers: addresses, logins, audit log"},
		{"podSecurity", section("podSecurity"), "", "Pod Security Standard for namespaces that have no pod-security labels"},
		{"loadBalancer", section("loadBalancer"), "", "addresses for Services of the type LoadBalancer"},
		{"addons", addonsValue(), "", "add-ons to install, as a list of names or as a mapping of names to options (`muster help addons-guide`)"},
		{"images", list(one(Text)), "", "archives of container images; every node imports them before its first pod starts, and keeps the images"},
		{"manifests", list(one(Text)), "", "files or directories of API objects, which are applied in this order once the cluster works"},
		{"charts", list(section("charts")), "", "Helm charts, which are installed after the manifests"},
		{"dns", section("dns"), "", "how CoreDNS resolves names outside the cluster's domain"},
		{"resources", mapping(section("resources")), "", "replicas, CPU and memory of CoreDNS and add-ons, by the name of the Deployment or DaemonSet"},
		{"exposeMetrics", one(Boolean), "false", "whether the scheduler, the controller manager, etcd and the service proxy serve their metrics to other hosts"},
		{"proxy", section("proxy"), "", "HTTP proxy for image pulls, packages, charts and backups to S3"},
		{"registries", section("registries"), "", "image registries: mirrors, credentials, and which registries are allowed"},
		{"etcd", section("etcd"), "", "settings of etcd"},
		{"backup", section("backup"), "", "backups of the cluster"},
		{"standby", section("standby"), "", "marks this inventory as a second site for disaster recovery"},
		{"certificates", section("certificates"), "", "certificates of hosts and kubelets"},
		{"podEvictionTimeout", one(Duration), "5m", "how long Kubernetes waits after a node has failed before it evicts the node's pods"},
	}
}

func settingsKeys() []Key {
	programs := section("arguments")
	return []Key{
		{"kubelet", settings(fields.Kubelet), "", "fields of KubeletConfiguration, for all nodes"},
		{"scheduler", settings(fields.Scheduler), "", "fields of KubeSchedulerConfiguration"},
		{"featureGates", mapping(one(Boolean)), "", "feature gates for all Kubernetes components"},
		{"arguments", programs, "", "extra command-line flags of Kubernetes components, without the leading dashes"},
		{"sysctl", mapping(one(Single)), "", "kernel parameters of all nodes"},
		{"cloudProvider", word(inventory.External), "", "set it if an external cloud controller manager initializes the nodes"},
		{"ssh", section("ssh"), "", "SSH settings for all hosts; the ssh section of a host overrides them"},
		{"hosts", list(section("hosts")), "", "the machines; required"},
		{"pools", list(section("pools")), "", "groups of workers that the cluster adds, removes and replaces by itself (`muster help pools`)"},
	}
}

// listed returns the add-ons that the entry addons can have.
func listed() []catalogue.Addon {
	return slices.DeleteFunc(catalogue.All(), func(a catalogue.Addon) bool { return a.Entry != "" })
}

// addonsValue is a list of names, or a mapping of names to options.
func addonsValue() Value {
	var names []string
	for _, a := range listed() {
		names = append(names, a.Name)
	}
	return either(list(word(names...)), section("addons"))
}

func networkSections() map[string][]Key {
	return map[string][]Key{
		"network": {
			{"pods", list(one(Text)), "[10.244.0.0/16]", "pod CIDR; for dual-stack, add one of the other IP family. Above 256 hosts the default is larger"},
			{"nodeMask", one(Number), "24", "prefix length of each node's IPv4 pod subnet, 22 to 28"},
			{"services", list(one(Text)), "[10.96.0.0/16]", "Service CIDR; for dual-stack, add one of the other IP family"},
			{"domain", one(Text), "cluster.local", "DNS domain of the cluster"},
			{"cni", word(inventory.Flannel, inventory.UnderlayCNI, inventory.CustomCNI), inventory.Flannel, "pod network; underlay can give pods addresses from the hosts' network, and custom means that you supply the CNI plugin"},
			{"underlay", section("network.underlay"), "", "addresses from the hosts' network that pods get with cni: underlay"},
			{"manifests", list(one(Text)), "", "manifest files that install a custom pod network"},
			{"backend", word(inventory.VXLAN, inventory.HostGateway, inventory.WireGuard), inventory.VXLAN, "how flannel carries pod traffic between hosts"},
			{"encapsulation", word(inventory.Auto, inventory.CrossSubnet, inventory.Always), inventory.Auto, "which pod traffic VXLAN encapsulates; auto means cross-subnet, but a new cluster uses always if its network drops packets with pod addresses"},
			{"proxy", word(inventory.MusterProxy, inventory.KubeProxy, inventory.NoProxy), inventory.MusterProxy, "service proxy: muster-proxier, kube-proxy or none"},
			{"kubeProxyMode", word(inventory.KubeProxyModes()...), inventory.NFTables, "mode of kube-proxy"},
			{"openFirewall", one(Boolean), "", "whether muster adds its rules to ufw and firewalld; default: only on hosts whose firewall was active when they were installed"},
		},
		"network.underlay": {
			{"addresses", list(one(Text)), "", "ranges of unused addresses, such as 10.0.0.100-10.0.0.199; required"},
			{"namespaces", list(one(Text)), "[\"*\"]", "namespaces whose pods get these addresses; * means all except kube-system"},
		},
		"loadBalancer": {
			{"addresses", list(one(Text)), "", "address ranges, such as 10.0.0.200-10.0.0.250; required"},
			{"bgp", section("loadBalancer.bgp"), "", "announce the addresses to routers, instead of answering ARP"},
		},
		"loadBalancer.bgp": {
			{"asn", one(Number), "", "autonomous system number of the nodes; required"},
			{"peers", list(section("loadBalancer.bgp.peers")), "", "routers; required"},
		},
		"loadBalancer.bgp.peers": {
			{"address", one(Text), "", "IPv4 address of the router; required"},
			{"asn", one(Number), "", "autonomous system number of the router; required"},
			{"port", one(Number), "179", "BGP port of the router"},
		},
	}
}

func accessSections() map[string][]Key {
	arguments := make([]Key, 0, len(inventory.Programs()))
	for _, p := range inventory.Programs() {
		arguments = append(arguments, Key{p, mapping(one(Single)), "", "arguments of " + p})
	}
	return map[string][]Key{
		"api": {
			{"endpoint", one(Text), "", "host:port where operators reach the API; default: vip, or the first control plane"},
			{"vip", some(Text), "", "virtual IP for the API: an unused address that is assigned to one healthy control plane at a time; at most one of each IP family"},
			{"names", list(one(Text)), "", "more names and addresses for the API server's certificate"},
			{"externalIPs", one(Boolean), "false", "whether Services may have externalIPs"},
			{"oidc", section("api.oidc"), "", "identity provider through which people log in"},
			{"serviceAccountIssuers", list(one(Text)), "", "issuer URLs for service account tokens; new tokens use the first, and tokens from the default issuer stay valid"},
			{"audit", one(Text), inventory.AuditMetadata, "what the audit log records: none, metadata, or the path of an audit policy file"},
			{"events", word(inventory.SharedEvents, inventory.SeparateEvents), "", "whether Events are stored in a separate etcd; default: separate above 500 hosts"},
		},
		"api.oidc": {
			{"issuer", one(Text), "", "URL of the provider; required"},
			{"clientID", one(Text), "", "client ID that is registered with the provider for this cluster; required"},
			{"clientSecret", one(Text), "", "client secret, for providers such as Google that require one from desktop clients; every kubeconfig created with `--oidc` contains it"},
			{"usernameClaim", one(Text), "email", "claim that contains the user's name"},
			{"groupsClaim", one(Text), "groups", "claim that contains the user's groups"},
			{"scopes", list(one(Text)), "", "more scopes to request"},
			{"ca", one(Text), "", "file with the CA of the issuer's certificate; default: the system CAs of the control planes"},
		},
		"podSecurity": {
			{"enforce", word(inventory.Baseline, inventory.Restricted, inventory.Privileged), "", "standard that pods must meet; default: baseline, and muster labels the namespaces of manifests and charts that need more"},
		},
		"certificates": {
			{"validity", one(Duration), "8760h", "lifetime of certificates, 10m to 8760h"},
			{"ca", section("certificates.ca"), "", "a CA of your own for the API and its clients; default: muster creates one"},
		},
		"certificates.ca": {
			{"certificate", one(Text), "", "file with the CA's certificate, followed by the rest of its chain; required"},
			{"key", one(Text), "", "file with the CA's private key; muster needs the file until the control planes have the key; required"},
		},
		"arguments": arguments,
	}
}

func dataSections() map[string][]Key {
	addons := make([]Key, 0, len(listed()))
	for _, a := range listed() {
		options := "addons." + a.Name
		if !a.HasKeys() {
			options = "none"
		}
		addons = append(addons, Key{a.Name, either(section(options), one(Nothing)), "", a.About})
	}
	return map[string][]Key{
		"addons": addons,
		"none":   {},
		"proxy": {
			{"http", one(Text), "", "proxy URL for HTTP connections"},
			{"https", one(Text), "", "proxy URL for HTTPS connections"},
			{"except", list(one(Text)), "", "hosts, domains and CIDRs that bypass the proxy"},
		},
		"registries": {
			{"only", list(one(Text)), "", "registries that hosts may connect to; default: all"},
			{"mirrors", mapping(list(one(Text))), "", "mirror URLs to try before a registry, by the registry's name; * matches the other registries"},
			{"servers", mapping(section("registries.servers")), "", "CA and credentials for a registry or a mirror, by its name"},
		},
		"registries.servers": {
			{"ca", one(Text), "", "file with the server's CA; default: the system CAs of the hosts"},
			{"user", one(Text), "", "user name for the registry"},
			{"password", section("registries.servers.password"), "", "where muster reads the password: a file or an environment variable"},
		},
		"registries.servers.password": {
			{"file", one(Text), "", "file on your computer that contains the password"},
			{"variable", one(Text), "", "environment variable on your computer that contains the password"},
		},
		"etcd": {
			{"quota", one(Text), "8Gi", "size at which etcd refuses writes, 32Mi to 32Gi; etcd recommends at most 8Gi"},
		},
		"backup": {
			{"every", one(Duration), "6h", "time between two backups of a control plane, 15m to 168h"},
			{"keep", one(Number), "8", "number of recent scheduled backups that each control plane keeps, and of manual ones; a daily and weekly history comes on top"},
			{"recipients", list(one(Text)), "", "public keys to which backups are encrypted; default: a key that muster creates, and your SSH key"},
			{"copies", list(section("backup.copies")), "", "destinations outside the cluster to copy backups to; each entry sets one of directory, sftp and s3"},
		},
		"backup.copies": {
			{"directory", one(Text), "", "directory on the control planes, such as a network file system"},
			{"sftp", one(Text), "", "sftp://user@host/directory"},
			{"hostKey", one(Text), "", "public host key of the SFTP server"},
			{"s3", one(Text), "", "https://server/bucket/prefix"},
			{"region", one(Text), "", "region of the bucket"},
			{"credentials", one(Text), "/etc/muster/backup-credentials", "file on the control planes with the S3 access key"},
			{"ca", one(Text), "", "file on the control planes with the CA of the S3 server; default: the system CAs"},
			{"keep", one(Number), "", "number of backups to keep at this destination for each control plane; default: backup.keep"},
		},
		"standby": {
			{"primary", one(Text), "", "inventory file of the first site; required"},
			{"maxAge", one(Duration), "", "maximum age of the newest backup at the second site; default: twice backup.every plus one hour"},
		},
	}
}

func hostSections() map[string][]Key {
	return map[string][]Key{
		"ssh": {
			{"host", one(Text), "", "name or address to connect to, if it differs from the host's address; only in a host's entry"},
			{"port", one(Number), "22", "port of the SSH server"},
			{"user", one(Text), "root", "user to log in as; a user other than root needs sudo"},
			{"key", some(Text), "", "private key files; default: the keys from ~/.ssh/config, the SSH agent and the usual files in ~/.ssh"},
			{"keys", some(Text), "", "another name for key"},
			{"agent", one(Boolean), "true", "use the keys of the SSH agent"},
			{"knownHosts", some(Text), "~/.ssh/known_hosts", "known_hosts files against which host keys are verified"},
			{"local", one(Boolean), "false", "skip SSH when muster runs on this host itself; only in a host's entry"},
			{"machineID", one(Text), "", "content of the host's /etc/machine-id, by which local recognizes it; only in a host's entry"},
			{"hostKey", one(Text), "", "the host's public SSH key, which is used instead of knownHosts; only in a host's entry"},
			{"firstContact", word(inventory.Refuse, inventory.AcceptNew), inventory.Refuse, "whether to refuse or accept an unknown host key"},
			{"bastion", either(one(Text), section("ssh")), "", "jump host: user@host:port, or a mapping with the keys of ssh; none connects directly"},
		},
		"hosts": {
			{"name", one(Text), "", "name of the node; or a range, such as w-[001-400]; required"},
			{"address", some(Text), "", "IP address at which other hosts reach this host, one of each IP family; for a range of hosts: 10.0.1.1-10.0.2.144; required"},
			{"roles", list(word(string(inventory.ControlPlane), string(inventory.Etcd), string(inventory.Worker))), "", "roles of the host; required"},
			{"region", one(Text), "", "region of the machine; sets the label " + inventory.RegionLabel},
			{"zone", one(Text), "", "zone of the machine; sets the label " + inventory.ZoneLabel},
			{"rack", one(Text), "", "rack of the machine; sets the label " + inventory.RackLabel},
			{"names", list(one(Text)), "", "more names and addresses for the kubelet's certificate"},
			{"labels", mapping(one(Single)), "", "labels of the node"},
			{"taints", list(one(Text), section("hosts.taints")), "", "taints of the node, as dedicated=db:NoSchedule or as mappings"},
			{"sysctl", mapping(one(Single)), "", "kernel parameters of this host, which override the top-level sysctl"},
			{"kubelet", settings(fields.Kubelet), "", "fields of KubeletConfiguration for this host, which override the top-level kubelet"},
			{"ssh", section("ssh"), "", "SSH settings for this host, which override the top-level ssh"},
		},
		"hosts.taints": {
			{"key", one(Text), "", "key of the taint; required"},
			{"value", one(Text), "", "value"},
			{"effect", word("NoSchedule", "PreferNoSchedule", "NoExecute"), "", "effect of the taint; required"},
		},
	}
}
