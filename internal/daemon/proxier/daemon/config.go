// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	kubeproxy "k8s.io/kube-proxy/config/v1alpha1"
	"sigs.k8s.io/yaml"

	"github.com/muster-project/muster/internal/daemon/proxier"
	"github.com/muster-project/muster/internal/daemon/proxier/kernel"
)

// config has the settings of a KubeProxyConfiguration that this program uses.
type config struct {
	proxier.Config
	exclude     []netip.Prefix // foreign virtual servers, even if they look like muster's
	rules       kernel.Options
	settings    kernel.Settings
	nodeAddrs   []netip.Addr // the node's addresses, if they are configured
	oomScoreAdj *int32       // nil: unchanged

	client   kubeClient
	healthz  string // host:port
	metrics  string // host:port
	hardFail bool   // a port in use is an error, instead of waiting for it
	profile  bool

	syncPeriod time.Duration // maximum time until a change is in the kernel, used twice
	verify     time.Duration // interval of full comparisons; 0 is the proxier's default
	minSync    time.Duration // minimum time between two passes

	logJSON bool
	debug   bool

	whole   *kubeproxy.KubeProxyConfiguration // with defaults, for /configz
	ignored []string                          // fields that are set and have no effect, with reasons
	notes   []string                          // differences from kube-proxy's behaviour
}

// kubeClient configures the connection to the API server.
type kubeClient struct {
	kubeconfig          string // empty: the pod's own credentials
	contentType, accept string
	qps                 float32
	burst               int
}

// host has the properties of the host that the configuration depends on.
type host struct {
	name func() (string, error)
	cpus int
}

// Values of detectLocalMode.
const (
	detectClusterCIDR = "ClusterCIDR"
	detectNodeCIDR    = "NodeCIDR"
	detectBridge      = "BridgeInterface"
	detectPrefix      = "InterfaceNamePrefix"
)

// captureBit is the bit of the packet mark that package kernel uses.
const captureBit = 12

// maxConntrack bounds the table of large machines, as kube-proxy does.
const maxConntrack = 1 << 20

// parseConfig parses the file. It reports all unknown keys and invalid values.
func parseConfig(data []byte, h host) (config, error) {
	in, err := decode(data)
	if in == nil {
		return config{}, err
	}
	var tree map[string]any
	if err2 := yaml.Unmarshal(data, &tree); err2 != nil {
		return config{}, errors.Join(err, err2)
	}
	out := config{ignored: ignoredFields(tree), oomScoreAdj: in.OOMScoreAdj, whole: in}
	verify := time.Duration(0)
	if in.Mode == "ipvs" {
		verify = in.IPVS.SyncPeriod.Duration
	}
	nodePortsUnset := len(in.NodePortAddresses) == 0
	setDefaults(in)
	var faults faults
	out.basics(in, &faults)
	out.periods(in, &faults)
	out.verify = verify
	out.addresses(in, &faults)
	out.detectLocal(in, &faults)
	out.limits(in, h.cpus, &faults)
	out.identify(in, h, &faults)
	if nodePortsUnset && in.Mode != "nftables" {
		out.notes = append(out.notes, "nodePortAddresses is not set: NodePorts are on the node's primary addresses only, where kube-proxy has them on all")
	}
	in.Mode = "ipvs" // regardless of the file
	return out, errors.Join(append([]error{err}, faults...)...)
}

// basics reads the fields that need no conversion.
func (c *config) basics(in *kubeproxy.KubeProxyConfiguration, f *faults) {
	f.oneOf("mode", string(in.Mode), "", "ipvs", "iptables", "nftables")
	if in.Mode != "ipvs" {
		c.notes = append(c.notes, fmt.Sprintf("mode is %q: this program always works with IPVS", in.Mode))
	}
	c.Scheduler = in.IPVS.Scheduler
	f.oneOf("ipvs.scheduler", c.Scheduler, proxier.Schedulers()...)
	c.exclude = f.prefixes("ipvs.excludeCIDRs", in.IPVS.ExcludeCIDRs)
	c.client = kubeClient{
		kubeconfig: in.ClientConnection.Kubeconfig, contentType: in.ClientConnection.ContentType, accept: in.ClientConnection.AcceptContentTypes,
		qps: in.ClientConnection.QPS, burst: int(in.ClientConnection.Burst),
	}
	f.within("clientConnection.burst", int64(in.ClientConnection.Burst), 0, math.MaxInt32)
	f.within("oomScoreAdj", int64(*in.OOMScoreAdj), -1000, 1000)
	c.profile = in.EnableProfiling
	f.oneOf("logging.format", in.Logging.Format, "text", "json")
	c.logJSON, c.debug = in.Logging.Format == "json", in.Logging.Verbosity >= 4
	if in.ConfigSyncPeriod.Duration <= 0 {
		f.add("configSyncPeriod: %s: not more than 0", in.ConfigSyncPeriod.Duration)
	}
	c.masquerade(in, f)
}

// masquerade reads the section of the mode, as kube-proxy does; the ipvs mode has
// no section for it.
func (c *config) masquerade(in *kubeproxy.KubeProxyConfiguration, f *faults) {
	section, all, bit := "iptables", in.IPTables.MasqueradeAll, *in.IPTables.MasqueradeBit
	if in.Mode == "nftables" {
		section, all, bit = "nftables", in.NFTables.MasqueradeAll, *in.NFTables.MasqueradeBit
	}
	path := section + ".masqueradeBit"
	f.within(path, int64(bit), 0, 31)
	if bit == captureBit {
		f.add("%s: %d: this bit marks packets to external addresses here; choose another one", path, bit)
	}
	number := uint(bit)
	c.rules.MasqueradeAll, c.rules.MasqueradeBit = all, &number
}

// periods reads the section of the mode.
func (c *config) periods(in *kubeproxy.KubeProxyConfiguration, f *faults) {
	section, sync, minSync := "iptables", in.IPTables.SyncPeriod, in.IPTables.MinSyncPeriod
	switch in.Mode {
	case "ipvs":
		section, sync, minSync = "ipvs", in.IPVS.SyncPeriod, in.IPVS.MinSyncPeriod
		c.minSync = minSync.Duration
	case "nftables":
		section, sync, minSync = "nftables", in.NFTables.SyncPeriod, in.NFTables.MinSyncPeriod
	}
	f.periods(section, sync, minSync)
	c.syncPeriod = sync.Duration
}

// addresses reads the addresses to listen on, and those of the node.
func (c *config) addresses(in *kubeproxy.KubeProxyConfiguration, f *faults) {
	c.healthz, c.metrics, c.hardFail = in.HealthzBindAddress, in.MetricsBindAddress, in.BindAddressHardFail
	f.addrPort("healthzBindAddress", c.healthz)
	f.addrPort("metricsBindAddress", c.metrics)
	c.nodeAddrs = f.bindAddress(in.BindAddress)
	if slices.Equal(in.NodePortAddresses, []string{"primary"}) {
		return
	}
	if slices.Contains(in.NodePortAddresses, "primary") {
		f.add("nodePortAddresses: primary cannot be combined with other values")
		return
	}
	c.NodePorts = f.prefixes("nodePortAddresses", in.NodePortAddresses)
	if len(c.NodePorts) == 0 {
		return
	}
	// A family without a prefix is not restricted.
	for _, all := range [...]string{"0.0.0.0/0", "::/0"} {
		p := netip.MustParsePrefix(all)
		if !slices.ContainsFunc(c.NodePorts, func(o netip.Prefix) bool { return o.Addr().Is4() == p.Addr().Is4() }) {
			c.NodePorts = append(c.NodePorts, p)
		}
	}
}

func (c *config) detectLocal(in *kubeproxy.KubeProxyConfiguration, f *faults) {
	f.oneOf("detectLocalMode", string(in.DetectLocalMode), detectClusterCIDR, detectNodeCIDR, detectBridge, detectPrefix)
	need := func(path, name string) string {
		if name == "" {
			f.add("%s: not set, and detectLocalMode is %s", path, in.DetectLocalMode)
		}
		return name
	}
	local := &c.DetectLocal
	switch in.DetectLocalMode {
	case detectClusterCIDR:
		local.CIDRs = f.prefixes("clusterCIDR", strings.FieldsFunc(in.ClusterCIDR, func(r rune) bool { return r == ',' }))
		if in.ClusterCIDR == "" {
			c.notes = append(c.notes, "clusterCIDR is not set: no source counts as outside the cluster, and nothing is masqueraded for that")
		}
	case detectNodeCIDR:
		local.NodeCIDRs = true
	case detectBridge:
		local.Interface = need("detectLocal.bridgeInterface", in.DetectLocal.BridgeInterface)
	case detectPrefix:
		local.InterfacePrefix = need("detectLocal.interfaceNamePrefix", in.DetectLocal.InterfaceNamePrefix)
	}
	c.rules.DetectLocal = *local
}

// limits reads the settings of conntrack and IPVS.
func (c *config) limits(in *kubeproxy.KubeProxyConfiguration, cpus int, f *faults) {
	ct, vs := in.Conntrack, in.IPVS
	f.within("conntrack.maxPerCore", int64(*ct.MaxPerCore), 0, math.MaxInt32)
	f.within("conntrack.min", int64(*ct.Min), 0, math.MaxInt32)
	f.notNegative(map[string]time.Duration{
		"conntrack.tcpEstablishedTimeout": ct.TCPEstablishedTimeout.Duration, "conntrack.tcpCloseWaitTimeout": ct.TCPCloseWaitTimeout.Duration,
		"conntrack.udpTimeout": ct.UDPTimeout.Duration, "conntrack.udpStreamTimeout": ct.UDPStreamTimeout.Duration,
		"ipvs.tcpTimeout": vs.TCPTimeout.Duration, "ipvs.tcpFinTimeout": vs.TCPFinTimeout.Duration, "ipvs.udpTimeout": vs.UDPTimeout.Duration,
	})
	c.settings = kernel.Settings{
		ConntrackMax:         conntrackMax(int(*ct.MaxPerCore), int(*ct.Min), cpus),
		ConntrackEstablished: ct.TCPEstablishedTimeout.Duration,
		ConntrackCloseWait:   ct.TCPCloseWaitTimeout.Duration,
		// A flow ends when the first of the two drops it
		// (kubernetes/kubernetes#120076), so one setting applies to both.
		ConntrackUDP:       orElse(ct.UDPTimeout.Duration, vs.UDPTimeout.Duration),
		ConntrackUDPStream: orElse(ct.UDPStreamTimeout.Duration, vs.UDPTimeout.Duration),
		ConntrackLiberal:   ct.TCPBeLiberal,
		// By default IPVS would end a connection after 15 minutes without
		// packets.
		IPVSTCP: orElse(vs.TCPTimeout.Duration, orElse(ct.TCPEstablishedTimeout.Duration, defaultEstablished)), IPVSTCPFin: vs.TCPFinTimeout.Duration, IPVSUDP: vs.UDPTimeout.Duration,
		StrictARP: vs.StrictARP,
	}
}

// conntrackMax returns the size of the table; 0 leaves it unchanged.
func conntrackMax(perCore, least, cpus int) int {
	if perCore == 0 {
		return 0
	}
	if perCore*cpus > maxConntrack {
		return maxConntrack
	}
	return max(perCore*cpus, least)
}

func orElse(d, otherwise time.Duration) time.Duration {
	if d == 0 {
		return otherwise
	}
	return d
}

// identify determines the name of this node.
func (c *config) identify(in *kubeproxy.KubeProxyConfiguration, h host, f *faults) {
	name := in.HostnameOverride
	if name == "" {
		var err error
		if name, err = h.name(); err != nil {
			f.add("hostnameOverride: not set, and the host has no name: %v", err)
			return
		}
	}
	if c.Node = strings.ToLower(strings.TrimSpace(name)); c.Node == "" {
		f.add("hostnameOverride: %q: empty", name)
	}
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
