// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// Role is a job a host has in the cluster.
type Role string

// Label is the label of nodes with the role. Its value is empty.
func (r Role) Label() string { return "node-role.kubernetes.io/" + string(r) }

// The roles of version 1. A host may have several.
const (
	ControlPlane Role = "control-plane"
	Etcd         Role = "etcd"
	Worker       Role = "worker"
)

// First-contact policies: what to do with a host whose key is not known yet.
const (
	Refuse    = "refuse"     // stop, and show the key's fingerprint
	AcceptNew = "accept-new" // write the key to known_hosts, as OpenSSH does
)

// Inventory is the content of the file with defaults filled in. Values returned
// by Parse are valid; Hosts are sorted by name.
type Inventory struct {
	Cluster    string // RFC 1123 label
	Kubernetes string // three numbers without a leading v: 1.36.3
	// Labels are those of the whole cluster, by which commands for several clusters select it: they
	// can be converted to labels.Set of Kubernetes. No object in the cluster has them.
	Labels     map[string]string
	BundleKeys []string // public keys, "ssh-ed25519 AAAA…"; if there are any, one of them must have signed the bundle
	// ShareBundle is ShareAuto, ShareAlways, ShareNever, or empty like ShareAuto; see SharesBundle.
	ShareBundle string
	// Expected is the number of hosts to which the cluster is going to grow, or 0: see Planned.
	Expected int
	Network  Network
	// Shim selects what runs the containers of pods without a RuntimeClass: MusterShim or Runc.
	Shim       string
	API        API
	Proxy      Proxy
	Registries Registries
	// EtcdQuota is the size of the database, in bytes, at which etcd refuses writes; 0 is the default.
	EtcdQuota int64
	Backup    Backup
	Standby   Standby
	// PodEvictionTimeout is how long a node may be unreachable or not ready until its
	// pods are started elsewhere, in whole seconds.
	PodEvictionTimeout time.Duration
	Certificates       Certificates
	PodSecurity        PodSecurity
	LoadBalancer       LoadBalancer
	Settings           Settings
	Addons             []Addon // sorted by name
	Hosts              []Host
	Pools              []Pool // sorted by name

	index *index // see Indexed
}

// Network is the cluster's address plan. Pods and Services hold one prefix, or
// one of each family with the primary family first, in the same order.
type Network struct {
	Pods []netip.Prefix
	// PodsBySize is set if the file has no Pods, and more hosts than the usual default has subnets. The normal form has
	// Pods, and so loses it.
	PodsBySize bool
	// NodeMask is the prefix length of each node's subnet of IPv4, or 0 for the default: see Mask.
	NodeMask int
	Services []netip.Prefix
	Domain   string // DNS domain of the cluster, without dots at its ends
	CNI      string // Flannel, UnderlayCNI or CustomCNI
	Underlay Underlay
	// Manifests are files with the objects of a pod network, if CNI is CustomCNI.
	Manifests []TextFile
	// Backend carries packets between pods of different hosts: VXLAN, HostGateway or WireGuard. It
	// is empty if CNI is CustomCNI.
	Backend string
	// Encapsulation selects the packets between pods that are sent inside packets
	// between hosts: CrossSubnet or Always. It is empty unless Backend is VXLAN.
	Encapsulation string
	// AutoEncapsulation is set if the file has Auto, or nothing: Encapsulation is CrossSubnet then, until package
	// cluster finds that the network needs Always.
	AutoEncapsulation bool
	// Proxy selects what carries Services: MusterProxy, KubeProxy or NoProxy.
	Proxy string
	// KubeProxyMode is one of KubeProxyModes if Proxy is KubeProxy, and empty otherwise.
	KubeProxyMode string
	// OpenFirewall selects whether muster adds its rules to ufw and firewalld. nil does so on the
	// hosts on which they were active at the install.
	OpenFirewall *bool
}

// Contains reports whether a running cluster with other networks of pods can continue with n.Pods:
// each contains the former one, so that hosts keep their subnets.
func (n Network) Contains(pods []netip.Prefix) bool {
	return slices.EqualFunc(n.Pods, pods, func(now, before netip.Prefix) bool {
		return now.Bits() <= before.Bits() && now.Contains(before.Addr())
	})
}

// Values of Network.CNI.
const (
	Flannel     = "flannel"
	UnderlayCNI = "underlay" // flannel, and addresses of the machines' own network
	CustomCNI   = "custom"   // the administrator's choice, such as Calico or Cilium
)

// Values of Network.Backend, which are flannel's names.
const (
	VXLAN       = "vxlan"     // routes within a subnet, and tunnels between subnets
	HostGateway = "host-gw"   // routes only
	WireGuard   = "wireguard" // encrypted tunnels between all hosts
)

// Values of Network.Encapsulation.
const (
	Auto        = "auto"         // in the file alone; see Network.AutoEncapsulation
	CrossSubnet = "cross-subnet" // packets to hosts on another network
	Always      = "always"       // all packets, for networks that drop pod addresses
)

// API configures the API server's address, certificate and admission.
type API struct {
	Endpoint string // host:port
	// VIP are addresses, at most one per family, that one healthy control plane
	// has at a time.
	VIP   []netip.Addr
	Names []string // more names and addresses for its certificate, sorted
	// ExternalIPs lets Services use external addresses. Whoever may write
	// Services can then take over any address on all nodes (CVE-2020-8554).
	ExternalIPs bool
	OIDC        OIDC
	// Audit selects what the API servers log: AuditNone, AuditMetadata, or the file of a
	// policy.
	Audit TextFile
	// Events is SharedEvents, SeparateEvents, or empty if it follows the size: see Inventory.OwnEvents.
	Events string
	// ServiceAccountIssuers are accepted in the tokens of service accounts, beside the default one. New tokens have the first.
	ServiceAccountIssuers []string
}

// Certificates configures the certificates of hosts.
type Certificates struct {
	// Validity is for how long a certificate is valid, in whole seconds: 10 minutes to a
	// year. Those of CAs and of people are not concerned.
	Validity time.Duration
	CA       *CA // nil: muster creates one
}

// Values of API.Audit.Path that are no file.
const (
	AuditNone     = "none"
	AuditMetadata = "metadata" // who has requested what, without the content
)

// PodSecurity has the Pod Security Standards for namespaces without labels of their own.
type PodSecurity struct {
	// Enforce is the standard that pods must meet. Empty is Baseline, with labels for the namespaces that need more.
	Enforce string
}

// Standard returns the standard that the API servers enforce.
func (p PodSecurity) Standard() string { return cmp.Or(p.Enforce, Baseline) }

// LabelsNamespaces reports whether muster labels the namespaces as privileged whose workloads need that: those of the
// inventory, and those that a cluster has when the enforcement begins.
func (p PodSecurity) LabelsNamespaces() bool { return p.Enforce == "" }

// Values of PodSecurity.Enforce.
const (
	Privileged = "privileged"
	Baseline   = "baseline"
	Restricted = "restricted"
)

// Taint is a Kubernetes node taint.
type Taint struct {
	Key, Value, Effect string
}

// Host is one machine.
type Host struct {
	Name    string     // RFC 1123 name; also the node's name
	Address netip.Addr // where the cluster's other hosts reach it
	Second  netip.Addr // of the other family in a dual-stack cluster; otherwise invalid
	Roles   []Role     // sorted, at least one
	// Region, Zone and Rack are where the machine is, each within the one before; empty when the file names none.
	Region, Zone, Rack string

	Names  []string // more names and addresses for the kubelet's certificate, sorted
	Labels map[string]string
	Taints []Taint // sorted by key, value and effect
	// Sysctl and Kubelet are like those of Settings, which they precede.
	Sysctl  map[string]string
	Kubelet map[string]any
	Setup   Setup // see Settings.SetupOf
	SSH     SSH
	// Pool is the pool that the host is a member of. It is empty for the hosts of the file.
	Pool string
}

// SSH configures the connection to a machine. Host, Port, User and Keys have
// their zero value where the file leaves them out: then ~/.ssh/config decides,
// and after it the host's address, port 22, root, and OpenSSH's default key
// files.
type SSH struct {
	Host         string   // name or address to connect to, or an alias of ~/.ssh/config
	Port         int      // 1 to 65535
	User         string   // anyone but root needs sudo
	Keys         []string // private key files; "~/" is not expanded (see ExpandHome)
	Agent        bool     // use the SSH agent; true unless the file sets it to false
	KnownHosts   []string // known_hosts files, of which the first is written; empty: ~/.ssh/known_hosts
	HostKey      string   // pinned key, "ssh-ed25519 AAAA…"; then known_hosts is not read
	FirstContact string   // Refuse or AcceptNew
	Bastion      *SSH     // the hop before this one; its own Bastion is the hop before that
	Direct       bool     // "bastion: none": no hop before, whatever ~/.ssh/config says
	Local        bool     // no SSH is used if this computer is the host
	MachineID    string   // content of /etc/machine-id, by which Local recognizes the host
}

// WithRole returns the hosts that have the role, sorted by name.
func (i Inventory) WithRole(r Role) []Host {
	if i.indexed() {
		return slices.Clone(i.index.byRole[r])
	}
	var hosts []Host
	for _, h := range i.Hosts {
		if h.Has(r) {
			hosts = append(hosts, h)
		}
	}
	slices.SortFunc(hosts, func(a, b Host) int { return cmp.Compare(a.Name, b.Name) })
	return hosts
}

// Host returns the host with the name, and whether there is one.
func (i Inventory) Host(name string) (Host, bool) {
	if i.indexed() {
		if n, ok := i.index.byName[name]; ok {
			return i.Hosts[n], true
		}
		return Host{}, false
	}
	for _, h := range i.Hosts {
		if h.Name == name {
			return h, true
		}
	}
	return Host{}, false
}

// Addresses returns the host's address of each IP family of the cluster, the
// primary one first.
func (h Host) Addresses() []netip.Addr {
	if !h.Second.IsValid() {
		return []netip.Addr{h.Address}
	}
	return []netip.Addr{h.Address, h.Second}
}

// Has reports whether the host has the role.
func (h Host) Has(r Role) bool { return slices.Contains(h.Roles, r) }

// IsNode reports whether the host runs a kubelet, as workers and control planes do.
func (h Host) IsNode() bool { return h.Has(Worker) || h.Has(ControlPlane) }

// Labels of nodes with the place of the machine. Kubernetes has none for racks.
const (
	RegionLabel = "topology.kubernetes.io/region"
	ZoneLabel   = "topology.kubernetes.io/zone"
	RackLabel   = "muster/rack"
)

// NodeLabels returns the labels that muster sets on the host's Node: those of the file, its roles, its place and its pool.
func (h Host) NodeLabels() map[string]string {
	labels := make(map[string]string)
	maps.Copy(labels, h.Labels)
	for _, r := range h.Roles {
		if r != Etcd {
			labels[r.Label()] = ""
		}
	}
	for label, place := range map[string]string{RegionLabel: h.Region, ZoneLabel: h.Zone, RackLabel: h.Rack, PoolLabel: h.Pool} {
		if place != "" {
			labels[label] = place
		}
	}
	return labels
}

// FailureDomains returns, by the names of hosts, what they are likely to fail with: "zone a" or, if all hosts are in one
// zone, "rack r1". Hosts without such a place are left out.
func (i Inventory) FailureDomains() map[string]string {
	zones := slices.ContainsFunc(i.Hosts, func(h Host) bool { return h.Zone != i.Hosts[0].Zone })
	domains := make(map[string]string)
	for _, h := range i.Hosts {
		switch {
		case zones && h.Zone != "":
			domains[h.Name] = "zone " + h.Zone
		case !zones && h.Rack != "":
			domains[h.Name] = "rack " + h.Rack
		}
	}
	return domains
}

// Names returns the names of hosts, in their order.
func Names(hosts []Host) []string {
	all := make([]string, len(hosts))
	for i, h := range hosts {
		all[i] = h.Name
	}
	return all
}

// Names returns the names of all hosts.
func (i Inventory) Names() []string { return Names(i.Hosts) }

// ControlPlanes returns the names of the hosts with an API server.
func (i Inventory) ControlPlanes() []string { return Names(i.WithRole(ControlPlane)) }
