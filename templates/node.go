// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/inventory"
)

// Timeouts for the shutdown of a host.
const (
	ShutdownGracePeriod             = 30 * time.Second
	ShutdownGracePeriodCriticalPods = 10 * time.Second
	// ShutdownDelay is how long a host waits before it stops services. In that time pods
	// are removed from the endpoints of their Services, and end (package internal/daemon/shutdown).
	ShutdownDelay = ShutdownGracePeriod + 10*time.Second
)

// ContainerdUnit is containerd.service.
type ContainerdUnit struct {
	// HTTPProxy and HTTPSProxy are URLs of proxies for pulling images. If both are empty,
	// containerd gets systemd's default environment.
	HTTPProxy, HTTPSProxy string
	// NoProxy are the hosts, domains and CIDRs to which containerd connects without a proxy.
	NoProxy []string
}

// Render returns the unit file.
func (u ContainerdUnit) Render() ([]byte, error) {
	var proxy []string
	if u.HTTPProxy != "" || u.HTTPSProxy != "" {
		proxy = []string{"HTTP_PROXY=" + u.HTTPProxy, "HTTPS_PROXY=" + u.HTTPSProxy, "NO_PROXY=" + strings.Join(u.NoProxy, ",")}
	}
	return render("containerd.service.tmpl", struct {
		BinDir, Config string
		Proxy          []string
	}{BinDir, ContainerdConfigPath, proxy})
}

// ShimUnit is muster-shim.service.
type ShimUnit struct{}

// Render returns the unit file.
func (ShimUnit) Render() ([]byte, error) {
	return render("muster-shim.service.tmpl", struct{ BinDir string }{BinDir})
}

// ContainerdConfig is containerd's configuration, version 3.
type ContainerdConfig struct {
	// SandboxImage is the name with which the pause image was imported.
	SandboxImage string
	// Runc is set if pods without a RuntimeClass get containerd's own shim, not muster's.
	Runc bool
	// CNIConfDir has the configuration of the pod network; empty means CustomCNIConfDir.
	CNIConfDir string
	// SELinux is set if containers get the container types of the host's policy.
	SELinux bool
}

// Render returns the TOML document for ContainerdConfigPath.
func (c ContainerdConfig) Render() ([]byte, error) {
	n := need{what: ContainerdConfigPath}
	if err := n.str("SandboxImage", c.SandboxImage).err(); err != nil {
		return nil, err
	}
	runtime := "muster"
	if c.Runc {
		runtime = "runc"
	}
	return render("containerd.toml.tmpl", struct {
		SandboxImage, DropInDir, RegistryHosts, CNIBinDir, CNIConfDir, Runc, DefaultRuntime string
		SELinux                                                                             bool
	}{
		c.SandboxImage, ContainerdDropInDir, OwnRegistryHosts + ":" + ContainerdRegistryHosts, CNIBinDir,
		cmp.Or(c.CNIConfDir, CustomCNIConfDir), BinDir + "/runc", runtime, c.SELinux,
	})
}

// KubeletUnit is kubelet.service.
type KubeletUnit struct {
	// Node is the name of the Node object.
	Node string
	// NodeIPs are the addresses in the Node's status, one per family.
	NodeIPs []netip.Addr
	// Labels are set when the Node registers. The admission plugin NodeRestriction forbids
	// most labels below kubernetes.io.
	Labels map[string]string
	Extra  Extra
	// KeepSwap is set if the configuration lets the kubelet start while swap is on.
	KeepSwap bool
}

// Render returns the unit file.
func (u KubeletUnit) Render() ([]byte, error) {
	n := need{what: KubeletService}
	if err := n.str("Node", u.Node).some("NodeIPs", len(u.NodeIPs)).err(); err != nil {
		return nil, err
	}
	args := []string{
		"--config=" + KubeletConfigPath,
		"--hostname-override=" + u.Node,
		"--kubeconfig=" + KubeletConf,
		"--node-ip=" + joinStringers(u.NodeIPs),
	}
	if len(u.Labels) > 0 {
		var labels []string
		for _, key := range slices.Sorted(maps.Keys(u.Labels)) {
			labels = append(labels, key+"="+u.Labels[key])
		}
		args = append(args, "--node-labels="+strings.Join(labels, ","))
	}
	args = append(args, u.Extra.Args()...)
	return render("kubelet.service.tmpl", struct {
		BinDir, Sysctl string
		Args           []string
		KeepSwap       bool
	}{BinDir, SysctlPath, args, u.KeepSwap || slices.Contains(args, "--fail-swap-on=false")})
}

// A Taint keeps pods off a node unless they tolerate it.
type Taint struct{ Key, Value, Effect string }

// ControlPlaneTaint returns the taint of control planes, which many add-ons tolerate.
func ControlPlaneTaint() Taint {
	return Taint{Key: "node-role.kubernetes.io/control-plane", Effect: "NoSchedule"}
}

// defaultReport is the kubelet's default of nodeStatusReportFrequency.
const defaultReport = 5 * time.Minute

// KubeletConfig is the kubelet's KubeletConfiguration.
type KubeletConfig struct {
	// ClusterDNS are the addresses of the Service kube-dns.
	ClusterDNS []netip.Addr
	Domain     string
	Taints     []Taint
	// ResolvConf is the resolv.conf for pods that use the host's DNS; "" means
	// /etc/resolv.conf. With systemd-resolved it must be /run/systemd/resolve/resolv.conf,
	// as the other one has a loopback address.
	ResolvConf string
	// Reserved are the resources that pods cannot use.
	Reserved Reserved
	// Nodes is the number of nodes, which inventory.SizeOf needs.
	Nodes int
	// MaxPods is 0 for the default.
	MaxPods int
	// Fields replace those of muster.
	Fields map[string]any
}

// Render returns the YAML document for KubeletConfigPath.
func (c KubeletConfig) Render() ([]byte, error) {
	n := need{what: KubeletConfigPath}
	if err := n.some("ClusterDNS", len(c.ClusterDNS)).str("Domain", c.Domain).err(); err != nil {
		return nil, err
	}
	if c.ResolvConf == "" {
		c.ResolvConf = "/etc/resolv.conf"
	}
	text, err := render("kubelet.yaml.tmpl", struct {
		ClientCA, ClusterDomain, RuntimeEndpoint, ResolvConf, Logind, VolumePluginDir string
		ClusterDNS                                                                    []netip.Addr
		RegisterWithTaints                                                            []Taint
		ShutdownGracePeriod, ShutdownGracePeriodCriticalPods, Report                  time.Duration
		Reserved                                                                      Reserved
		ReservedPIDs                                                                  string
		LeaseSeconds, MaxPods                                                         int
	}{
		ClientCA: inPKI(pki.Kubernetes.CertFile()), ClusterDomain: c.Domain,
		RuntimeEndpoint: "unix://" + ContainerdSocket, ResolvConf: c.ResolvConf, Logind: LogindPath,
		VolumePluginDir: KubeletDir + "/volumeplugins",
		ClusterDNS:      c.ClusterDNS, RegisterWithTaints: c.Taints,
		ShutdownGracePeriod: ShutdownGracePeriod, ShutdownGracePeriodCriticalPods: ShutdownGracePeriodCriticalPods,
		Reserved: c.Reserved, ReservedPIDs: reservedPIDs,
		LeaseSeconds: HeartbeatOf(c.Nodes).leaseSeconds(), Report: inventory.SizeOf(c.Nodes).Report, MaxPods: c.MaxPods,
	})
	if err != nil {
		return nil, err
	}
	// The kubelet drops all default thresholds if any is set. An empty map still switches eviction off.
	if thresholds, _ := c.Fields["evictionHard"].(map[string]any); len(thresholds) > 0 {
		text = append(text, "mergeDefaultEvictionSettings: true\n"...)
	}
	// The kubelet would report an unchanged status as often as it checks it (pkg/kubelet/apis/config/v1beta1/defaults.go).
	every, _ := c.Fields["nodeStatusUpdateFrequency"].(string)
	if check, _ := time.ParseDuration(every); check > 0 && check < defaultReport && inventory.SizeOf(c.Nodes).Report == 0 {
		text = fmt.Appendf(text, "nodeStatusReportFrequency: %s\n", defaultReport)
	}
	return withFields(text, c.Fields)
}

// Logind allows the kubelet to delay a shutdown for ShutdownGracePeriod; logind's
// default is 5 seconds. The kubelet would write the same file with the same content if
// the delay is too short (pkg/kubelet/nodeshutdown/systemd, OverrideInhibitDelay).
// muster writes it so that a reset removes it.
type Logind struct{}

// Render returns the file for LogindPath.
func (Logind) Render() ([]byte, error) {
	return render("logind.conf.tmpl", struct {
		Why     string
		Seconds int
	}{"Kubelet logind override", int(ShutdownGracePeriod.Seconds())})
}

// LogindDelay overrides the delay of Logind, and adds the time that muster needs.
type LogindDelay struct{}

// Render returns the file for LogindDelayPath.
func (LogindDelay) Render() ([]byte, error) {
	return render("logind.conf.tmpl", struct {
		Why     string
		Seconds int
	}{"Pods leave their Services, then the kubelet ends them", int(ShutdownDelay.Seconds())})
}

// Kubeconfig is a kubeconfig file for a program on a host.
type Kubeconfig struct {
	Cluster string // name of the cluster entry
	Server  string // https://10.0.0.11:6443
	// CAFile is a path on that host; CA is PEM. One of them must be set.
	CAFile string
	CA     []byte
	User   string // name of the user entry

	ClientCertFile, ClientKeyFile string // on that host
}

// Render returns the YAML document.
func (k Kubeconfig) Render() ([]byte, error) {
	n := need{what: "kubeconfig of " + k.User}
	n.str("Cluster", k.Cluster).str("Server", k.Server).str("User", k.User).some("CAFile and CA", len(k.CAFile)+len(k.CA))
	if (k.ClientCertFile == "") != (k.ClientKeyFile == "") {
		n.errs = append(n.errs, fmt.Errorf("a client certificate needs its key, and a key its certificate"))
	}
	if err := n.err(); err != nil {
		return nil, err
	}
	return render("kubeconfig.yaml.tmpl", struct {
		Cluster, Server, CAFile, CAData, User, Context, ClientCertFile, ClientKeyFile string
	}{
		Cluster: k.Cluster, Server: k.Server, CAFile: k.CAFile, CAData: base64Of(k.CA),
		User: k.User, Context: k.User + "@" + k.Cluster,
		ClientCertFile: k.ClientCertFile, ClientKeyFile: k.ClientKeyFile,
	})
}
