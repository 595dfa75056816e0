// SPDX-License-Identifier: Apache-2.0

// Package schema has the table of all keys of the inventory file, and the JSON schema and the documentation that are
// made from it. A test of package inventory compares the table with the keys that Parse reads.
package schema

import (
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/addons/catalogue"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/kubernetes/fields"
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
	for _, sections := range []map[string][]Key{networkSections(), accessSections(), dataSections(), hostSections(), setupSections()} {
		maps.Copy(all, sections)
	}
	all["hosts"] = append(all["hosts"], setupKeys("this host")...)
	for _, a := range listed() {
		if len(a.Options) == 0 {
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
		{"from", one(Text), "", "base file, whose values the others of this file override"},
		{"cluster", one(Text), "", "name of the cluster, and of the context in kubeconfig; required"},
		{"kubernetes", one(Text), "", "release of Kubernetes, three numbers; required"},
		{"labels", mapping(one(Single)), "", "labels of the cluster itself, by which commands for several clusters select it"},
		{"bundleKeys", list(one(Text)), "", "public keys, one of which must have signed the bundle"},
		{"shareBundle", word(inventory.ShareAuto, inventory.ShareAlways, inventory.ShareNever), inventory.ShareAuto, "whether hosts serve each other the bundle; auto: from 10 hosts on"},
		{"size", one(Number), "", "number of hosts to which the cluster is going to grow: it gets the settings for these from the start (operations/large-clusters.md)"},
		{"network", section("network"), "", "networks of pods and Services, and the programs that carry them"},
		{"runtime", word("containerd"), "containerd", "container runtime"},
		{"prepare", one(Boolean), "false", "install the packages that hosts lack, and turn their swap off"},
		{"shim", word(inventory.MusterShim, inventory.Runc), inventory.MusterShim, "what runs the containers of pods"},
		{"api", section("api"), "", "API servers: addresses, logins, audit log"},
		{"podSecurity", section("podSecurity"), "", "Pod Security Standards for namespaces without labels of their own"},
		{"loadBalancer", section("loadBalancer"), "", "addresses for Services of the type LoadBalancer"},
		{"addons", addonsValue(), "", "programs that run in the cluster, as a list of names or with their options (addons.md)"},
		{"images", list(one(Text)), "", "archives of container images, which every node imports before its first pod starts, and keeps"},
		{"manifests", list(one(Text)), "", "files or directories of API objects, which are applied in this order once the cluster works"},
		{"charts", list(section("charts")), "", "releases of Helm, which follow the manifests"},
		{"dns", section("dns"), "", "what the cluster's DNS answers besides its own names"},
		{"resources", mapping(section("resources")), "", "resources of CoreDNS and add-ons, by the name of the Deployment or DaemonSet"},
		{"exposeMetrics", one(Boolean), "false", "scheduler, controller manager, etcd and the service proxy serve their metrics to other hosts"},
		{"proxy", section("proxy"), "", "web proxy through which containerd pulls images"},
		{"registries", section("registries"), "", "where images come from"},
		{"etcd", section("etcd"), "", "database of the cluster"},
		{"backup", section("backup"), "", "backups of the cluster"},
		{"standby", section("standby"), "", "only in the file of a second site"},
		{"certificates", section("certificates"), "", "certificates of hosts and kubelets"},
		{"podEvictionTimeout", one(Duration), "5m", "how long after the loss of a host its pods start elsewhere"},
	}
}

func settingsKeys() []Key {
	programs := section("arguments")
	return []Key{
		{"kubelet", settings(fields.Kubelet), "", "fields of KubeletConfiguration, for all nodes"},
		{"scheduler", settings(fields.Scheduler), "", "fields of KubeSchedulerConfiguration"},
		{"featureGates", mapping(one(Boolean)), "", "feature gates of all programs of Kubernetes"},
		{"arguments", programs, "", "arguments of programs, without dashes at the start"},
		{"sysctl", mapping(one(Single)), "", "kernel parameters of all nodes"},
		{"cloudProvider", word(inventory.External), "", "a cloud controller manager initializes nodes"},
		{"ssh", section("ssh"), "", "how to connect to hosts; each host may have an ssh of its own"},
		{"hosts", list(section("hosts")), "", "the machines; required"},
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
			{"pods", list(one(Text)), "[10.244.0.0/16]", "CIDR of pods; a second one of the other IP family for dual-stack. Above 256 hosts the default is larger"},
			{"nodeMask", one(Number), "24", "prefix length of the subnet of IPv4 that each node gets of it, 22 to 28"},
			{"services", list(one(Text)), "[10.96.0.0/16]", "CIDR of Services, likewise"},
			{"domain", one(Text), "cluster.local", "DNS domain of the cluster"},
			{"cni", word(inventory.Flannel, inventory.UnderlayCNI, inventory.CustomCNI), inventory.Flannel, "pod network; underlay also has addresses of the machines' network, and custom is one that you choose"},
			{"underlay", section("network.underlay"), "", "addresses of the machines' network, for pods"},
			{"manifests", list(one(Text)), "", "files with the objects of a custom pod network"},
			{"backend", word(inventory.VXLAN, inventory.HostGateway, inventory.WireGuard), inventory.VXLAN, "how packets of pods get to other hosts"},
			{"encapsulation", word(inventory.Auto, inventory.CrossSubnet, inventory.Always), inventory.Auto, "which of them are encapsulated; auto is cross-subnet, or always for a new cluster whose network drops addresses of pods"},
			{"proxy", word(inventory.MusterProxy, inventory.KubeProxy, inventory.NoProxy), inventory.MusterProxy, "what carries Services"},
			{"kubeProxyMode", word(inventory.KubeProxyModes()...), inventory.NFTables, "mode of kube-proxy"},
			{"openFirewall", one(Boolean), "", "whether muster adds its rules to ufw and firewalld; without the key, where they were active at the install"},
		},
		"network.underlay": {
			{"addresses", list(one(Text)), "", "ranges of unused addresses, such as 10.0.0.100-10.0.0.199; required"},
			{"namespaces", list(one(Text)), "[\"*\"]", "those whose pods get such addresses; * is all except kube-system"},
		},
		"loadBalancer": {
			{"addresses", list(one(Text)), "", "ranges, such as 10.0.0.200-10.0.0.250; required"},
			{"bgp", section("loadBalancer.bgp"), "", "announce the addresses to routers, instead of answering ARP"},
		},
		"loadBalancer.bgp": {
			{"asn", one(Number), "", "autonomous system of the nodes; required"},
			{"peers", list(section("loadBalancer.bgp.peers")), "", "routers; required"},
		},
		"loadBalancer.bgp.peers": {
			{"address", one(Text), "", "IPv4 address of the router; required"},
			{"asn", one(Number), "", "its autonomous system; required"},
			{"port", one(Number), "179", "its port"},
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
			{"vip", some(Text), "", "unused address that one healthy control plane has at a time; at most one of each IP family"},
			{"names", list(one(Text)), "", "more names and addresses for the API server's certificate"},
			{"externalIPs", one(Boolean), "false", "Services may have externalIPs"},
			{"oidc", section("api.oidc"), "", "identity provider through which people log in"},
			{"serviceAccountIssuers", list(one(Text)), "", "URLs for the tokens of service accounts: new ones have the first; the default one stays valid"},
			{"audit", one(Text), inventory.AuditMetadata, "what is logged of requests: none, metadata, or the file of an audit policy"},
			{"events", word(inventory.SharedEvents, inventory.SeparateEvents), "", "whether Events have an etcd of their own; default: above 500 hosts"},
		},
		"api.oidc": {
			{"issuer", one(Text), "", "URL of the provider; required"},
			{"clientID", one(Text), "", "ID that the provider has for this cluster; required"},
			{"clientSecret", one(Text), "", "secret of a desktop client, as Google needs it; all kubeconfigs of `--oidc` have it"},
			{"usernameClaim", one(Text), "email", "claim that is the user's name"},
			{"groupsClaim", one(Text), "groups", "claim that has the groups"},
			{"scopes", list(one(Text)), "", "more scopes to request"},
			{"ca", one(Text), "", "file with the CA of the issuer's certificate; default: the CAs of the control planes"},
		},
		"podSecurity": {
			{"enforce", word(inventory.Baseline, inventory.Restricted), "", "standard that pods must meet; default: others than baseline cause warnings"},
		},
		"certificates": {
			{"validity", one(Duration), "8760h", "for how long certificates are valid, 10m to 8760h"},
			{"ca", section("certificates.ca"), "", "a CA of your own for the API and its clients; default: muster creates one"},
		},
		"certificates.ca": {
			{"certificate", one(Text), "", "file with its certificate, and then those above it; required"},
			{"key", one(Text), "", "file with its key, which is needed until the control planes have it; required"},
		},
		"arguments": arguments,
	}
}

func dataSections() map[string][]Key {
	addons := make([]Key, 0, len(listed()))
	for _, a := range listed() {
		options := "addons." + a.Name
		if len(a.Options) == 0 {
			options = "none"
		}
		addons = append(addons, Key{a.Name, either(section(options), one(Nothing)), "", a.About})
	}
	return map[string][]Key{
		"addons": addons,
		"none":   {},
		"proxy": {
			{"http", one(Text), "", "proxy for registries with http"},
			{"https", one(Text), "", "proxy for registries with https"},
			{"except", list(one(Text)), "", "hosts, domains and CIDRs that are reached without it"},
		},
		"registries": {
			{"only", list(one(Text)), "", "registries that hosts may connect to; default: all"},
			{"mirrors", mapping(list(one(Text))), "", "URLs that are tried before a registry, by its name or *"},
			{"servers", mapping(section("registries.servers")), "", "how hosts connect to a registry or a mirror, by its name"},
		},
		"registries.servers": {
			{"ca", one(Text), "", "file with its CA; default: the CAs of the hosts"},
			{"user", one(Text), "", "user of a login"},
			{"password", section("registries.servers.password"), "", "where the password is"},
		},
		"registries.servers.password": {
			{"file", one(Text), "", "file of the operator's computer"},
			{"variable", one(Text), "", "environment variable of the operator's computer"},
		},
		"etcd": {
			{"quota", one(Text), "8Gi", "size at which etcd refuses writes, 32Mi to 32Gi; etcd recommends at most 8Gi"},
		},
		"backup": {
			{"every", one(Duration), "6h", "time between two backups of a control plane, 15m to 168h"},
			{"keep", one(Number), "8", "how many each control plane keeps"},
			{"recipients", list(one(Text)), "", "public keys whose owners can open backups; default: one that muster creates"},
			{"copies", list(section("backup.copies")), "", "places outside of the cluster; each has one of directory, sftp and s3"},
		},
		"backup.copies": {
			{"directory", one(Text), "", "directory on the control planes, such as a network file system"},
			{"sftp", one(Text), "", "sftp://user@host/directory"},
			{"hostKey", one(Text), "", "public key of the SFTP server"},
			{"s3", one(Text), "", "https://server/bucket/prefix"},
			{"region", one(Text), "", "region of the bucket"},
			{"credentials", one(Text), "/etc/muster/backup-credentials", "file on the control planes with the access key"},
			{"ca", one(Text), "", "file on the control planes with the CA of the S3 server; default: those of the system"},
			{"keep", one(Number), "", "how many backups of each control plane; default: backup.keep"},
		},
		"standby": {
			{"primary", one(Text), "", "inventory file of the first site; required"},
			{"maxAge", one(Duration), "", "how old the newest backup may become; default: twice backup.every, and an hour"},
		},
	}
}

func hostSections() map[string][]Key {
	return map[string][]Key{
		"ssh": {
			{"host", one(Text), "", "name or address to connect to, if it is another than the host's; only for one host"},
			{"port", one(Number), "22", "port of the SSH server"},
			{"user", one(Text), "root", "others need sudo"},
			{"key", some(Text), "", "private key; default: ~/.ssh/config, the agent and the usual files decide"},
			{"keys", some(Text), "", "the same"},
			{"agent", one(Boolean), "true", "use the keys of the SSH agent"},
			{"knownHosts", some(Text), "~/.ssh/known_hosts", "files with the keys of hosts"},
			{"local", one(Boolean), "false", "use no SSH while muster runs on the host itself; only for one host"},
			{"hostKey", one(Text), "", "the host's public key; then knownHosts is not read; only for one host"},
			{"firstContact", word(inventory.Refuse, inventory.AcceptNew), inventory.Refuse, "what to do if the key of a host is unknown"},
			{"bastion", either(one(Text), section("ssh")), "", "hop before the host: user@host:port, or a section like this one; none: no hop"},
		},
		"hosts": {
			{"name", one(Text), "", "name of the node; or a range, such as w-[001-400]; required"},
			{"address", some(Text), "", "where other hosts reach it, one of each IP family; for a range: 10.0.1.1-10.0.2.144; required"},
			{"roles", list(word(string(inventory.ControlPlane), string(inventory.Etcd), string(inventory.Worker))), "", "what the host does; required"},
			{"region", one(Text), "", "region of the machine, the label " + inventory.RegionLabel},
			{"zone", one(Text), "", "its failure domain, the label " + inventory.ZoneLabel},
			{"rack", one(Text), "", "its rack, the label " + inventory.RackLabel},
			{"names", list(one(Text)), "", "more names and addresses for the kubelet's certificate"},
			{"labels", mapping(one(Single)), "", "labels of the node"},
			{"taints", list(one(Text), section("hosts.taints")), "", "taints of the node, as dedicated=db:NoSchedule or as mappings"},
			{"sysctl", mapping(one(Single)), "", "kernel parameters, which precede those of all nodes"},
			{"kubelet", settings(fields.Kubelet), "", "fields of KubeletConfiguration, which precede those of all nodes"},
			{"ssh", section("ssh"), "", "how to connect to the host, which precedes ssh at the top"},
		},
		"hosts.taints": {
			{"key", one(Text), "", "key; required"},
			{"value", one(Text), "", "value"},
			{"effect", word("NoSchedule", "PreferNoSchedule", "NoExecute"), "", "effect; required"},
		},
	}
}
