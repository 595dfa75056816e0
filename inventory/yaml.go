// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"bytes"
	"fmt"
	"net/netip"

	"go.yaml.in/yaml/v3"
)

// The types below define the normal form.
type normalFile struct {
	APIVersion string `yaml:"apiVersion"`
	Cluster    string `yaml:"cluster"`
	Kubernetes string `yaml:"kubernetes"`

	Labels map[string]string `yaml:"labels,omitempty"`

	ShareBundle string `yaml:"shareBundle,omitempty"`

	BundleKeys []string      `yaml:"bundleKeys,omitempty"`
	Size       int           `yaml:"size,omitempty"`
	Network    normalNetwork `yaml:"network"`
	Shim       string        `yaml:"shim"`
	API        normalAPI     `yaml:"api,omitempty"`
	Proxy      normalProxy   `yaml:"proxy,omitempty"`

	Registries normalRegistries `yaml:"registries,omitempty"`

	Etcd    normalEtcd    `yaml:"etcd,omitempty"`
	Backup  normalBackup  `yaml:"backup"`
	Standby normalStandby `yaml:"standby,omitempty"`

	PodEvictionTimeout string `yaml:"podEvictionTimeout"`

	Certificates normalCertificates `yaml:"certificates"`
	PodSecurity  normalPodSecurity  `yaml:"podSecurity,omitempty"`

	LoadBalancer *normalLoadBalancer `yaml:"loadBalancer,omitempty"`

	Addons map[string]map[string]any `yaml:"addons,omitempty"`

	Settings normalSettings `yaml:",inline"`

	Hosts []normalHost `yaml:"hosts"`
	Pools []normalPool `yaml:"pools,omitempty"`
}

type normalNetwork struct {
	Pods     []string `yaml:"pods,flow"`
	NodeMask int      `yaml:"nodeMask,omitempty"`
	Services []string `yaml:"services,flow"`
	Domain   string   `yaml:"domain"`
	CNI      string   `yaml:"cni"`

	Underlay      *normalUnderlay `yaml:"underlay,omitempty"`
	Manifests     []string        `yaml:"manifests,omitempty"`
	Backend       string          `yaml:"backend,omitempty"`
	Encapsulation string          `yaml:"encapsulation,omitempty"`
	Proxy         string          `yaml:"proxy"`
	KubeProxyMode string          `yaml:"kubeProxyMode,omitempty"`
	OpenFirewall  *bool           `yaml:"openFirewall,omitempty"`
}

type normalAPI struct {
	Endpoint    string       `yaml:"endpoint,omitempty"`
	VIP         []netip.Addr `yaml:"vip,omitempty,flow"`
	Names       []string     `yaml:"names,omitempty,flow"`
	ExternalIPs bool         `yaml:"externalIPs,omitempty"`
	OIDC        *normalOIDC  `yaml:"oidc,omitempty"`
	Audit       string       `yaml:"audit,omitempty"`
	Events      string       `yaml:"events,omitempty"`
	Issuers     []string     `yaml:"serviceAccountIssuers,omitempty"`
}

type normalProxy struct {
	HTTP   string   `yaml:"http,omitempty"`
	HTTPS  string   `yaml:"https,omitempty"`
	Except []string `yaml:"except,omitempty,flow"`
}

type normalBackup struct {
	Every      string       `yaml:"every"`
	Keep       int          `yaml:"keep"`
	Recipients []string     `yaml:"recipients,omitempty"`
	Copies     []normalCopy `yaml:"copies,omitempty"`
}

type normalStandby struct {
	Primary string `yaml:"primary,omitempty"`
	MaxAge  string `yaml:"maxAge,omitempty"`
}

type normalCopy struct {
	Directory   string `yaml:"directory,omitempty"`
	SFTP        string `yaml:"sftp,omitempty"`
	HostKey     string `yaml:"hostKey,omitempty"`
	S3          string `yaml:"s3,omitempty"`
	Region      string `yaml:"region,omitempty"`
	Keep        int    `yaml:"keep,omitempty"`
	Credentials string `yaml:"credentials,omitempty"`
	CA          string `yaml:"ca,omitempty"`
}

type normalCertificates struct {
	Validity string `yaml:"validity"`
	CA       *CA    `yaml:"ca,omitempty"`
}

type normalPodSecurity struct {
	Enforce string `yaml:"enforce,omitempty"`
}

type normalHost struct {
	Name    string        `yaml:"name"`
	Address normalAddress `yaml:"address"`
	Roles   []Role        `yaml:"roles,flow"`
	Node    normalNode    `yaml:",inline"`
}

// normalNode has the settings of a host or a pool.
type normalNode struct {
	Region  string            `yaml:"region,omitempty"`
	Zone    string            `yaml:"zone,omitempty"`
	Rack    string            `yaml:"rack,omitempty"`
	Names   []string          `yaml:"names,omitempty,flow"`
	Labels  map[string]string `yaml:"labels,omitempty"`
	Taints  []normalTaint     `yaml:"taints,omitempty"`
	Sysctl  map[string]string `yaml:"sysctl,omitempty"`
	Kubelet map[string]any    `yaml:"kubelet,omitempty"`
	Setup   Setup             `yaml:",inline"`
	SSH     normalSSH         `yaml:"ssh"`
}

// normalAddress is one address, or a list of two.
type normalAddress []netip.Addr

// MarshalYAML writes a single address without a list.
func (a normalAddress) MarshalYAML() (any, error) {
	if len(a) == 1 {
		return a[0].String(), nil
	}
	list := yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
	for _, one := range a {
		list.Content = append(list.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: one.String()})
	}
	return &list, nil
}

type normalTaint struct {
	Key    string `yaml:"key"`
	Value  string `yaml:"value,omitempty"`
	Effect string `yaml:"effect"`
}

type normalSSH struct {
	Host         string   `yaml:"host,omitempty"`
	Port         int      `yaml:"port,omitempty"`
	User         string   `yaml:"user,omitempty"`
	Keys         []string `yaml:"keys,omitempty,flow"`
	Agent        bool     `yaml:"agent"`
	KnownHosts   []string `yaml:"knownHosts,omitempty,flow"`
	HostKey      string   `yaml:"hostKey,omitempty"`
	FirstContact string   `yaml:"firstContact"`
	Bastion      any      `yaml:"bastion,omitempty"` // *normalSSH or none
	Local        bool     `yaml:"local,omitempty"`
	MachineID    string   `yaml:"machineID,omitempty"`
}

// YAML returns the inventory in normal form: defaults written out, hosts sorted
// by name. Parse reads it back to an equal value.
func (i Inventory) YAML() []byte { return encode(i.normal()) }

// encode returns the text of plain values, or of a node.
func encode(v any) []byte {
	var out bytes.Buffer
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	if err := enc.Encode(v); err != nil {
		panic(fmt.Sprintf("inventory: encode plain values: %v", err)) // strings and numbers always encode
	}
	return out.Bytes()
}

func (i Inventory) normal() normalFile {
	f := normalFile{
		APIVersion: APIVersion, Cluster: i.Cluster, Kubernetes: i.Kubernetes, Labels: i.Labels, BundleKeys: i.BundleKeys, API: i.API.normal(), Proxy: normalProxy(i.Proxy),
		Registries: i.Registries.normal(), ShareBundle: i.ShareBundle,
		Network: i.Network.normal(), Shim: i.Shim, Size: i.Expected, Etcd: i.normalEtcd(),

		Backup: normalBackup{Every: i.Backup.Every.String(), Keep: i.Backup.Keep, Recipients: i.Backup.Recipients},

		PodEvictionTimeout: i.PodEvictionTimeout.String(), PodSecurity: normalPodSecurity(i.PodSecurity),
		Certificates: normalCertificates{i.Certificates.Validity.String(), i.Certificates.CA}, LoadBalancer: i.LoadBalancer.normal(), Addons: i.normalAddons(),
		Settings: normalSettings(i.Settings),
	}
	if i.Standby.Primary != "" {
		f.Standby = normalStandby{i.Standby.Primary, i.Standby.MaxAge.String()}
	}
	for _, c := range i.Backup.Copies {
		f.Backup.Copies = append(f.Backup.Copies, normalCopy(c))
	}
	for _, h := range i.Listed() {
		f.Hosts = append(f.Hosts, normalHost{Name: h.Name, Address: h.Addresses(), Roles: h.Roles, Node: h.normalNode()})
	}
	for _, p := range i.Pools {
		f.Pools = append(f.Pools, p.normal())
	}
	return f
}

func (h Host) normalNode() normalNode {
	n := normalNode{Region: h.Region, Zone: h.Zone, Rack: h.Rack, Names: h.Names, Labels: h.Labels, Sysctl: h.Sysctl, Kubelet: h.Kubelet, Setup: h.Setup, SSH: *normal(&h.SSH)}
	for _, t := range h.Taints {
		n.Taints = append(n.Taints, normalTaint(t))
	}
	return n
}

func (n Network) normal() normalNetwork {
	var manifests []string
	for _, f := range n.Manifests {
		manifests = append(manifests, f.Path)
	}
	if n.AutoEncapsulation {
		n.Encapsulation = Auto
	}
	return normalNetwork{
		Manifests: manifests, NodeMask: n.NodeMask,
		Pods: texts(n.Pods), Services: texts(n.Services), Domain: n.Domain, CNI: n.CNI, Backend: n.Backend, Encapsulation: n.Encapsulation, OpenFirewall: n.OpenFirewall,
		Proxy: n.Proxy, KubeProxyMode: n.KubeProxyMode, Underlay: n.Underlay.normal(),
	}
}

func (a API) normal() normalAPI {
	return normalAPI{Endpoint: a.Endpoint, VIP: a.VIP, Names: a.Names, ExternalIPs: a.ExternalIPs, OIDC: a.OIDC.normal(), Audit: a.Audit.Path, Events: a.Events, Issuers: a.ServiceAccountIssuers}
}

func texts[T fmt.Stringer](values []T) []string {
	var out []string
	for _, v := range values {
		out = append(out, v.String())
	}
	return out
}

func normal(s *SSH) *normalSSH {
	n := &normalSSH{
		Host: s.Host, Port: s.Port, User: s.User, Keys: s.Keys, Agent: s.Agent,
		KnownHosts: s.KnownHosts, HostKey: s.HostKey, FirstContact: s.FirstContact, Local: s.Local, MachineID: s.MachineID,
	}
	switch {
	case s.Bastion != nil:
		n.Bastion = normal(s.Bastion)
	case s.Direct:
		n.Bastion = "none"
	}
	return n
}
