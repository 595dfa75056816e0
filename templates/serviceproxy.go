// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"cmp"
	"net"
	"net/netip"
	"strconv"

	"github.com/muster-project/muster/internal/pki"
)

// ProxierUnit is muster-proxier.service.
type ProxierUnit struct {
	// NodeIPs are the host's addresses, one per family. The proxier needs them before the
	// Node object exists.
	NodeIPs []netip.Addr
	// LocalAPIPort is the balancer's port on NodeIPs, to which the Service kubernetes
	// forwards. 0 means that there is no balancer.
	LocalAPIPort int
	// Endpoint is the API's address for clients outside the cluster, which no Service may
	// get. It may be empty.
	Endpoint string
	// Calico is set if the pod network may be Calico, which detects IPVS by an interface.
	Calico bool
}

// Render returns the unit file.
func (u ProxierUnit) Render() ([]byte, error) {
	n := need{what: ProxierService}
	if err := n.some("NodeIPs", len(u.NodeIPs)).err(); err != nil {
		return nil, err
	}
	args := []string{"--config=" + ProxierConfigPath, "--node-ip=" + joinStringers(u.NodeIPs)}
	if u.LocalAPIPort != 0 {
		args = append(args, "--local-api-port="+strconv.Itoa(u.LocalAPIPort))
	}
	if u.Endpoint != "" {
		args = append(args, "--api-endpoint="+u.Endpoint)
	}
	if u.Calico {
		args = append(args, "--compat-calico")
	}
	return render("muster-proxier.service.tmpl", struct {
		BinDir            string
		Args, Credentials []string
	}{BinDir, args, append(credentials(ProxierConf, pki.Proxier("")), ProxierConfigPath, "-"+FirewallPath)})
}

// ProxierConfig is the KubeProxyConfiguration of the proxier or, with a Mode, of kube-proxy.
type ProxierConfig struct {
	Node     string
	PodCIDRs []netip.Prefix
	// ByBridge is set if pods also have other addresses than PodCIDRs. Then the proxy recognizes this
	// node's pods by their bridge.
	ByBridge bool
	// Mode is that of kube-proxy: nftables, iptables or ipvs. Empty is muster-proxier, which
	// has one mode.
	Mode string
	// ExposeMetrics is set if the port of ProxyMetrics is open on all addresses of the host.
	ExposeMetrics bool
	// Sysctl are the parameters of the inventory. The proxy would replace the size and the timeouts of conntrack among them with its defaults.
	Sysctl map[string]string
	// FeatureGates are those of kube-proxy.
	FeatureGates map[string]bool
}

// ProxyMetrics is the address at which a service proxy of either kind serves its metrics.
const ProxyMetrics = "127.0.0.1:10249"

// Render returns the YAML document for ProxierConfigPath or KubeProxyConfigPath. Both proxies
// have the same ports and addresses, so that existing monitoring and health checks work.
func (c ProxierConfig) Render() ([]byte, error) {
	n := need{what: "KubeProxyConfiguration"}
	if err := n.str("Node", c.Node).some("PodCIDRs", len(c.PodCIDRs)).err(); err != nil {
		return nil, err
	}
	bind, bridge := "0.0.0.0", ""
	if c.ByBridge {
		bridge = PodBridge
	}
	if c.Mode != "" && c.PodCIDRs[0].Addr().Is6() {
		bind = "::" // kube-proxy listens there for both families
	}
	return render("proxier.yaml.tmpl", struct {
		Mode, Kubeconfig, NodeName, ClusterCIDR, BindAddress, Healthz, Metrics, Scheduler, Bridge string
		Established, CloseWait                                                                    string
		StrictARP, KeepMax                                                                        bool
		FeatureGates                                                                              map[string]bool
	}{
		Mode: cmp.Or(c.Mode, "ipvs"), Kubeconfig: ProxierConf, NodeName: c.Node, ClusterCIDR: joinStringers(c.PodCIDRs),
		BindAddress: bind, Healthz: net.JoinHostPort(bind, "10256"), Metrics: metricsHost(c.ExposeMetrics) + ":10249", Scheduler: "rr", Bridge: bridge,
		Established: c.Sysctl["net.netfilter.nf_conntrack_tcp_timeout_established"], CloseWait: c.Sysctl["net.netfilter.nf_conntrack_tcp_timeout_close_wait"],
		// In this mode each node has all addresses of Services, and would answer ARP for those of a load balancer.
		StrictARP:    c.Mode == "ipvs",
		KeepMax:      cmp.Or(c.Sysctl["net.netfilter.nf_conntrack_max"], c.Sysctl["net.nf_conntrack_max"]) != "",
		FeatureGates: c.FeatureGates,
	})
}

// What the service proxies keep below /run from their start until their state is removed from
// the kernel. A reboot deletes both.
const (
	ProxierStateDir = "/run/muster/proxier"
	KubeProxyRunDir = "/run/" + kubeProxyRuntimeDirectory

	kubeProxyRuntimeDirectory = "kube-proxy"
)

// KubeProxyMark returns the directory that shows that kube-proxy has run in a mode.
func KubeProxyMark(mode string) string { return KubeProxyRunDir + "/" + mode }

// FirewallPath exists on the hosts whose firewall muster manages.
const FirewallPath = ConfigDir + "/firewall.json"

// KubeProxyUnit is kube-proxy.service.
type KubeProxyUnit struct{ Mode string }

// Render returns the unit file.
func (u KubeProxyUnit) Render() ([]byte, error) {
	n := need{what: KubeProxyService}
	if err := n.str("Mode", u.Mode).err(); err != nil {
		return nil, err
	}
	return render("kube-proxy.service.tmpl", struct {
		BinDir, Config, RuntimeDirectory string
		IPVS                             bool
		Credentials                      []string
	}{BinDir, KubeProxyConfigPath, kubeProxyRuntimeDirectory + "/" + u.Mode, u.Mode == "ipvs", append(credentials(ProxierConf, pki.Proxier("")), KubeProxyConfigPath)})
}
