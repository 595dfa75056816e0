// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"

	"github.com/muster-project/muster/internal/pki"
)

// FlanneldUnit is flanneld.service.
type FlanneldUnit struct {
	Node string
	// Addresses are the host's, at most one per family. All are on the interface that
	// flannel uses for the pod network.
	Addresses []netip.Addr
	// Underlay and Headroom are as in CNIConflist.
	Underlay bool
	Headroom int
}

// Render returns the unit file.
func (u FlanneldUnit) Render() ([]byte, error) {
	n := need{what: FlanneldService}
	if err := n.str("Node", u.Node).some("Addresses", len(u.Addresses)).err(); err != nil {
		return nil, err
	}
	// With two families flannel selects its interface by the IPv4 address, and then
	// requires that the interface has the IPv6 address too (pkg/ipmatch/match.go,
	// LookupExtIface).
	byFamily := slices.SortedFunc(slices.Values(u.Addresses), netip.Addr.Compare)
	args := []string{
		"--iface=" + byFamily[0].String(),
		// flannel would write these rules only once. muster's reconciler does the masquerading,
		// and rules that accept packets are not needed, as no rule drops them.
		"--ip-masq=false",
		"--iptables-forward-rules=false",
		"--kube-subnet-mgr",
		"--kubeconfig-file=" + FlannelConf,
		"--net-config-path=" + FlannelNetConfPath,
		"--subnet-file=" + FlannelSubnetEnv,
	}
	for _, a := range byFamily {
		if a.Is4() {
			args = append(args, "--public-ip="+a.String())
		} else {
			args = append(args, "--public-ipv6="+a.String())
		}
	}
	return render("flanneld.service.tmpl", struct {
		BinDir, NodeNameEnv, SubnetEnv, CNIConfDir, CNIConflist string
		Args, Credentials                                       []string
		Underlay                                                bool
		Headroom                                                int
	}{BinDir, "NODE_NAME=" + u.Node, FlannelSubnetEnv, CustomCNIConfDir, PodConflistPath, args, append(credentials(FlannelConf, pki.Flannel(u.Node)), FlannelNetConfPath), u.Underlay, u.Headroom})
}

// credentials returns the files with which a client authenticates to the API.
func credentials(kubeconfig string, r pki.Request) []string {
	return append([]string{kubeconfig}, certificate(r)...)
}

// certificate returns the files of a certificate: its CA, itself and its key.
func certificate(r pki.Request) []string {
	return []string{inPKI(r.CA.CertFile()), inPKI(r.CertFile()), inPKI(r.KeyFile())}
}

// FlannelNetConf is flannel's net-conf.json.
type FlannelNetConf struct {
	// Networks are the pod CIDRs, at most one per family.
	Networks []netip.Prefix
	// Backend is vxlan, host-gw or wireguard; empty is vxlan.
	Backend string
	// AlwaysEncapsulate is set to use VXLAN also between hosts of one network segment.
	AlwaysEncapsulate bool
}

// UDP ports of flannel's tunnels, on which the kernel listens. WireGuard has a device and a port
// for each address family.
const (
	VXLANPort       = 8472
	WireGuardPort   = 51820
	WireGuardV6Port = 51821
)

// flannelConfig is flannel's Config (pkg/subnet/config.go).
type flannelConfig struct {
	EnableIPv4     bool
	Network        string `json:",omitempty"`
	EnableIPv6     bool
	IPv6Network    string `json:",omitempty"`
	EnableNFTables bool
	Backend        flannelBackend
}

type flannelBackend struct {
	Type          string
	DirectRouting *bool `json:",omitempty"`
}

// Render returns the JSON document for FlannelNetConfPath. With vxlan, flannel routes packets
// to hosts of the same network segment directly, and encapsulates the others.
func (c FlannelNetConf) Render() ([]byte, error) {
	n := need{what: FlannelNetConfPath}
	if err := n.some("Networks", len(c.Networks)).err(); err != nil {
		return nil, err
	}
	conf := flannelConfig{EnableNFTables: true, Backend: flannelBackend{Type: cmp.Or(c.Backend, "vxlan")}}
	if conf.Backend.Type == "vxlan" {
		direct := !c.AlwaysEncapsulate
		conf.Backend.DirectRouting = &direct
	}
	for _, p := range c.Networks {
		if p.Addr().Is4() {
			conf.EnableIPv4, conf.Network = true, p.String()
		} else {
			conf.EnableIPv6, conf.IPv6Network = true, p.String()
		}
	}
	return indentJSON(conf)
}

// CNILeasesDir has a directory for each CNI network, with a file for each address in use.
const CNILeasesDir = "/run/muster-cni"

// CNIConflist is the list of CNI plugins that the runtime runs for each pod: a bridge,
// addresses from the host's subnet, and host ports.
type CNIConflist struct {
	// Subnets are the host's subnets of the pod network, one per family.
	Subnets []netip.Prefix
	// MTU is that of the pod network in bytes; 0 means the kernel's default.
	MTU int
	// Headroom is how many bytes less than MTU pods get.
	Headroom int
	// Underlay is set if pods may get addresses of the machines' network instead.
	Underlay bool
}

// PodMTU returns the MTU of pods in bytes; 0 means the kernel's default.
func (c CNIConflist) PodMTU() int { return max(c.MTU-c.Headroom, 0) }

type conflist struct {
	CNIVersion string   `json:"cniVersion"`
	Name       string   `json:"name"`
	Plugins    []plugin `json:"plugins"`
}

type plugin struct {
	Type             string          `json:"type"`
	Bridge           string          `json:"bridge,omitempty"`
	MTU              int             `json:"mtu,omitempty"`
	HairpinMode      bool            `json:"hairpinMode,omitempty"`
	IsGateway        bool            `json:"isGateway,omitempty"`
	IsDefaultGateway bool            `json:"isDefaultGateway,omitempty"`
	IPAM             *ipam           `json:"ipam,omitempty"`
	Backend          string          `json:"backend,omitempty"`
	Capabilities     map[string]bool `json:"capabilities,omitempty"`
}

type ipam struct {
	Type    string      `json:"type"`
	Ranges  [][]subnet  `json:"ranges"`
	DataDir string      `json:"dataDir"`
	Routes  []ipamRoute `json:"routes,omitempty"`
}

type subnet struct {
	Subnet string `json:"subnet"`
}

type ipamRoute struct {
	Dst string `json:"dst"`
}

// Render returns the JSON document for PodConflistPath.
func (c CNIConflist) Render() ([]byte, error) {
	n := need{what: PodConflistPath}
	if err := n.some("Subnets", len(c.Subnets)).err(); err != nil {
		return nil, err
	}
	var ranges [][]subnet
	for _, p := range c.Subnets {
		ranges = append(ranges, []subnet{{p.Masked().String()}})
	}
	plugins := []plugin{{
		Type: "bridge", Bridge: PodBridge, MTU: c.PodMTU(),
		// Packets of a pod that connects to itself through its Service leave and enter by the
		// same port of the bridge.
		HairpinMode: true, IsGateway: true, IsDefaultGateway: true,
		IPAM: &ipam{
			Type: "host-local", Ranges: ranges,
			// Below /run, as a reboot ends all pods and must release their addresses.
			DataDir: CNILeasesDir,
		},
	}}
	if c.Underlay {
		plugins = append(plugins, plugin{Type: UnderlayPlugin, Capabilities: map[string]bool{"io.kubernetes.cri.pod-annotations": true}})
	}
	plugins = append(plugins, plugin{Type: "portmap", Backend: "nftables", Capabilities: map[string]bool{"portMappings": true}})
	return indentJSON(conflist{CNIVersion: "1.0.0", Name: PodNetwork, Plugins: plugins})
}

// ReconcilerUnit is muster-reconciler.service.
type ReconcilerUnit struct{}

// Render returns the unit file.
func (ReconcilerUnit) Render() ([]byte, error) {
	return render("muster-reconciler.service.tmpl", struct {
		BinDir, Config, CNIConfDir, FormerCNIConfDir string
		Credentials                                  []string
	}{BinDir, ReconcilerConfigPath, CustomCNIConfDir, CNIConfDir, append(certificate(pki.Flannel("")), ConfigDir)})
}

// Reconciler is the configuration of `muster-node reconcile`, which restores these
// settings of a node.
type Reconciler struct {
	Node   string
	Server string // URL of the API server
	// Networks are the pod CIDRs, at most one per family.
	Networks []netip.Prefix
	// AlwaysEncapsulate is as in FlannelNetConf.
	AlwaysEncapsulate bool
	Settings          []Setting
	// Underlay is set if pods may have addresses of the machines' network.
	Underlay *Underlay `json:",omitempty"`
	// Headroom is as in CNIConflist.
	Headroom int `json:",omitempty"`
	// OnlySettings is set if another program than flannel owns the pod network.
	OnlySettings bool `json:",omitempty"`
	// Volumes is set if the node can have local-path volumes.
	Volumes *VolumeSpace `json:",omitempty"`
}

// VolumeSpace is where a node has local-path volumes, and at how little free space its kubelet evicts pods.
type VolumeSpace struct {
	Directories []string
	// Bytes and Inodes are the kubelet's thresholds, such as 10% or 1Gi.
	Bytes, Inodes []string
}

// Render returns the JSON document for ReconcilerConfigPath.
func (r Reconciler) Render() ([]byte, error) {
	n := need{what: ReconcilerConfigPath}
	if err := n.str("Node", r.Node).str("Server", r.Server).some("Networks", len(r.Networks)).some("Settings", len(r.Settings)).err(); err != nil {
		return nil, err
	}
	return indentJSON(r)
}

func indentJSON[T any](v T) ([]byte, error) {
	out, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode JSON: %w", err)
	}
	return append(out, '\n'), nil
}

func base64Of(data []byte) string { return base64.StdEncoding.EncodeToString(data) }
