// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"cmp"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/inventory"
)

// APIServerUnit is kube-apiserver.service.
type APIServerUnit struct {
	// AdvertiseAddress is the server's address for the cluster's hosts and pods. It becomes
	// an endpoint of the Service kubernetes.
	AdvertiseAddress netip.Addr
	// Port is the secure port; 0 means 6443.
	Port int
	// EtcdServers are client URLs: https://10.0.0.11:2379.
	EtcdServers  []string
	ServiceCIDRs []netip.Prefix
	// Domain is the cluster's DNS domain, such as cluster.local.
	Domain string
	// Issuers precede ServiceAccountIssuer, unless it is among them. New tokens have the first.
	Issuers []string
	// ExternalIPs allows Services with external addresses.
	ExternalIPs bool
	// PodEvictionTimeout is how long pods stay on a node that is unreachable or not ready,
	// in whole seconds; 0 means Kubernetes' default of five minutes. It is set in pods when
	// they are created (plugin/pkg/admission/defaulttolerationseconds).
	PodEvictionTimeout time.Duration
	// Nodes is the number of nodes, which inventory.SizeOf needs, and MemoryMiB the memory of the host; 0 is unknown.
	Nodes, MemoryMiB int
	// OwnEvents is set if Events are stored in muster-events.service.
	OwnEvents bool
	Emulate   Emulation
	Extra     Extra
}

// Emulation is the minor version of Kubernetes, such as 1.36, whose APIs and features a newer
// program has, so that an upgrade can be undone; empty is that of the program (KEP-4330).
type Emulation string

// Args returns the flags of a program.
func (e Emulation) Args() []string {
	if e == "" {
		return nil
	}
	return []string{"--emulated-version=" + string(e)}
}

// serverArgs returns the flags of an API server. The programs of the new version may need later
// versions of APIs that the former one has, too.
func (e Emulation) serverArgs() []string {
	if e == "" {
		return nil
	}
	return append(e.Args(), "--emulation-forward-compatible=true")
}

// ServiceAccountIssuer returns the issuer of service account tokens for a cluster
// domain. It is part of every token, so it must never change.
func ServiceAccountIssuer(domain string) string {
	return "https://kubernetes.default.svc." + domain
}

// Render returns the unit file.
func (u APIServerUnit) Render() ([]byte, error) {
	n := need{what: APIServerService}
	if err := n.addr("AdvertiseAddress", u.AdvertiseAddress).some("EtcdServers", len(u.EtcdServers)).
		some("ServiceCIDRs", len(u.ServiceCIDRs)).str("Domain", u.Domain).err(); err != nil {
		return nil, err
	}
	p := newProgram(KubeUser, u.Args())
	p.OwnEvents = u.OwnEvents
	if inventory.SizeOf(u.Nodes).ControlPlaneMiB > 0 && u.MemoryMiB > 0 {
		p.MemoryMiB = installed(u.MemoryMiB) / 2
	}
	return render("kube-apiserver.service.tmpl", p)
}

// Args returns all arguments of the program.
func (u APIServerUnit) Args() []string {
	u.Port = cmp.Or(u.Port, 6443)
	// The program joins the lists of a repeated argument, so muster's address types would take precedence.
	const types = "kubelet-preferred-address-types"
	own := slices.DeleteFunc(u.args(), func(arg string) bool { return u.Extra.Arguments[types] != "" && strings.HasPrefix(arg, "--"+types+"=") })
	return slices.Concat(own, u.issuerArgs(), auditArgs(), u.evictionArgs(), u.sizeArgs(), u.Emulate.serverArgs(), u.Extra.Args())
}

func (u APIServerUnit) issuerArgs() []string {
	var args []string
	for _, issuer := range append(slices.Clip(u.Issuers), ServiceAccountIssuer(u.Domain)) {
		if arg := "--service-account-issuer=" + issuer; !slices.Contains(args, arg) {
			args = append(args, arg)
		}
	}
	return args
}

func (u APIServerUnit) sizeArgs() []string {
	var args []string
	// API Priority and Fairness divides the sum among its levels.
	if requests := inventory.SizeOf(u.Nodes).Requests; requests > 0 {
		args = append(args, fmt.Sprintf("--max-mutating-requests-inflight=%d", requests/3), fmt.Sprintf("--max-requests-inflight=%d", requests-requests/3))
	}
	if u.OwnEvents {
		// Events expire with a lease of etcd, which the server reuses. When another etcd takes over, it does
		// not know that one, and refuses Events until the next (k8s.io/apiserver/pkg/storage/etcd3/lease_manager.go).
		args = append(args, "--etcd-servers-overrides=/events#https://"+eventsRelay().String(), "--lease-reuse-duration-seconds=5")
	}
	return args
}

func (u APIServerUnit) evictionArgs() []string {
	if u.PodEvictionTimeout == 0 {
		return nil
	}
	seconds := int(u.PodEvictionTimeout / time.Second)
	return []string{
		fmt.Sprintf("--default-not-ready-toleration-seconds=%d", seconds),
		fmt.Sprintf("--default-unreachable-toleration-seconds=%d", seconds),
	}
}

// args returns flags that do not depend on how many API servers the cluster has: the last
// one that stays would otherwise restart, and the cluster would have no API meanwhile.
func (u APIServerUnit) args() []string {
	etcd, kubelet, proxy := pki.APIServerEtcdClient(), pki.APIServerKubeletClient(), pki.FrontProxyClient()
	serving := pki.APIServer(nil, nil)
	return []string{
		"--admission-control-config-file=" + AdmissionPath,
		"--advertise-address=" + u.AdvertiseAddress.String(),
		"--allow-privileged=true",
		"--authentication-config=" + AuthenticationPath,
		"--authorization-config=" + AuthorizationPath,
		"--client-ca-file=" + inPKI(pki.Kubernetes.CertFile()),
		"--enable-admission-plugins=" + strings.Join(u.admission(), ","),
		"--encryption-provider-config=" + encryption.Path,
		// The file is read every minute, so new keys need no restart.
		"--encryption-provider-config-automatic-reload=true",
		"--etcd-cafile=" + inPKI(pki.Etcd.CertFile()),
		"--etcd-certfile=" + inPKI(etcd.CertFile()),
		// One slower answer of etcd fails /readyz, after which balancers close the connections to this
		// server. With the default of 2s, that happened whenever a host was busy.
		"--etcd-healthcheck-timeout=5s",
		"--etcd-readycheck-timeout=5s",
		"--etcd-keyfile=" + inPKI(etcd.KeyFile()),
		"--etcd-servers=" + strings.Join(u.EtcdServers, ","),
		// It closes a random client connection now and then, as otherwise all clients would stay
		// with the server that started first.
		"--goaway-chance=0.001",
		"--kubelet-certificate-authority=" + inPKI(pki.KubeletServing.CertFile()),
		"--kubelet-client-certificate=" + inPKI(kubelet.CertFile()),
		"--kubelet-client-key=" + inPKI(kubelet.KeyFile()),
		"--kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname",
		"--profiling=false",
		"--proxy-client-cert-file=" + inPKI(proxy.CertFile()),
		"--proxy-client-key-file=" + inPKI(proxy.KeyFile()),
		"--requestheader-allowed-names=" + proxy.CommonName,
		"--requestheader-client-ca-file=" + inPKI(pki.FrontProxy.CertFile()),
		"--requestheader-extra-headers-prefix=X-Remote-Extra-",
		"--requestheader-group-headers=X-Remote-Group",
		"--requestheader-username-headers=X-Remote-User",
		"--secure-port=" + strconv.Itoa(u.Port),
		"--service-account-key-file=" + inPKI(pki.ServiceAccountPubFile),
		"--service-account-lookup=true",
		"--service-account-signing-key-file=" + inPKI(pki.ServiceAccountKeyFile),
		"--service-cluster-ip-range=" + joinStringers(u.ServiceCIDRs),
		// Before the server stops, it reports for some time that it is not ready and still serves,
		// so that no request fails.
		"--shutdown-delay-duration=5s",
		// Otherwise the server waits its request timeout of a minute for watches, which clients
		// do not end (k8s.io/apiserver/pkg/server/filters, WithWatchTerminationDuringShutdown).
		"--shutdown-watch-termination-grace-period=5s",
		"--tls-cert-file=" + inPKI(serving.CertFile()),
		"--tls-min-version=VersionTLS13",
		"--tls-private-key-file=" + inPKI(serving.KeyFile()),
	}
}

// admission returns the admission plugins that are not enabled by default.
func (u APIServerUnit) admission() []string {
	plugins := []string{"NodeRestriction", "EventRateLimit"}
	if !u.ExternalIPs {
		plugins = append(plugins, "DenyServiceExternalIPs")
	}
	// The server does not start if a plugin is both enabled and disabled (k8s.io/apiserver/pkg/server/options,
	// AdmissionOptions.Validate). That still protects NodeRestriction, without which any kubelet could change all nodes.
	disabled := strings.Split(u.Extra.Arguments["disable-admission-plugins"], ",")
	return slices.DeleteFunc(plugins, func(name string) bool { return name != "NodeRestriction" && slices.Contains(disabled, name) })
}

// Admission is the API server's AdmissionConfiguration.
type Admission struct {
	// Enforce is the Pod Security Standard that pods must meet: baseline, restricted or
	// privileged. Pods that do not meet baseline always cause a warning.
	Enforce string
}

// Render returns the YAML document for AdmissionPath.
func (a Admission) Render() ([]byte, error) {
	warn := a.Enforce
	if a.Enforce == inventory.Privileged {
		warn = inventory.Baseline
	}
	return render("admission.yaml.tmpl", struct{ Enforce, Warn string }{a.Enforce, warn})
}

// AdmitsAllPods is a line of the file at AdmissionPath if no Pod Security Standard is enforced.
const AdmitsAllPods = `enforce: "privileged"`

// SizeComment begins the line of kube-controller-manager.service that has inventory.Size.Hosts, unless the size is the smallest.
const SizeComment = "# Largest number of hosts with these settings: "

// ControllerManagerUnit is kube-controller-manager.service.
type ControllerManagerUnit struct {
	// Cluster is the cluster's name, with which cloud controllers prefix the names of what
	// they create.
	Cluster      string
	PodCIDRs     []netip.Prefix
	ServiceCIDRs []netip.Prefix
	// NodeMaskIPv4 and NodeMaskIPv6 are the prefix lengths of a node's subnet;
	// 0 means Kubernetes' defaults, 24 and 64.
	NodeMaskIPv4, NodeMaskIPv6 int
	// Alone is set if no other control plane runs a controller manager. It then uses no
	// leader election: the program would only exit if a slow disk delays the renewal of its
	// lease.
	Alone bool
	// Nodes is the number of nodes, which inventory.SizeOf needs.
	Nodes int
	// Validity is that of the certificates that it signs for kubelets; 0 means Kubernetes'
	// default of a year.
	Validity time.Duration
	Emulate  Emulation
	// Signer and ServingSigner are the CAs whose files sign the client and the serving
	// certificates of kubelets; empty are pki.Kubernetes and pki.KubeletServing.
	Signer, ServingSigner pki.CA
	ExposeMetrics         bool // on all addresses of the host
	Extra                 Extra
}

// Render returns the unit file.
func (u ControllerManagerUnit) Render() ([]byte, error) {
	n := need{what: ControllerManagerService}
	if err := n.str("Cluster", u.Cluster).some("PodCIDRs", len(u.PodCIDRs)).some("ServiceCIDRs", len(u.ServiceCIDRs)).err(); err != nil {
		return nil, err
	}
	p := newProgram(ControllersUser, u.Args())
	if size := inventory.SizeOf(u.Nodes); size != inventory.SizeOf(0) {
		p.Size = SizeComment + strconv.Itoa(size.Hosts)
	}
	return render("kube-controller-manager.service.tmpl", p)
}

// Args returns all arguments of the program.
func (u ControllerManagerUnit) Args() []string {
	ca, signer, serving := pki.Kubernetes, cmp.Or(u.Signer, pki.Kubernetes), cmp.Or(u.ServingSigner, pki.KubeletServing)
	heartbeat, size := HeartbeatOf(u.Nodes), inventory.SizeOf(u.Nodes)
	args := []string{
		"--allocate-node-cidrs=true",
		"--authentication-kubeconfig=" + ControllerManagerConf,
		"--authorization-kubeconfig=" + ControllerManagerConf,
		"--bind-address=" + metricsHost(u.ExposeMetrics),
		"--client-ca-file=" + inPKI(ca.CertFile()),
		"--cluster-cidr=" + joinStringers(u.PodCIDRs),
		"--cluster-name=" + u.Cluster,
		// Each signer has its own CA, so that a kubelet's serving certificate is not valid for
		// the API server. kubernetes.io/legacy-unknown has none, as its certificates have no
		// defined purpose.
		"--cluster-signing-kube-apiserver-client-cert-file=" + inPKI(signer.CertFile()),
		"--cluster-signing-kube-apiserver-client-key-file=" + inPKI(signer.KeyFile()),
		"--cluster-signing-kubelet-client-cert-file=" + inPKI(signer.CertFile()),
		"--cluster-signing-kubelet-client-key-file=" + inPKI(signer.KeyFile()),
		"--cluster-signing-kubelet-serving-cert-file=" + inPKI(serving.CertFile()),
		"--cluster-signing-kubelet-serving-key-file=" + inPKI(serving.KeyFile()),
		// When the program starts, fifty controllers create their service accounts and tokens.
		// With the default of 20 requests per second this would delay the first pod. The API
		// server limits the load itself, with API Priority and Fairness.
		fmt.Sprintf("--kube-api-burst=%d", 2*size.ControllerQPS),
		fmt.Sprintf("--kube-api-qps=%d", size.ControllerQPS),
		"--kubeconfig=" + ControllerManagerConf,
		fmt.Sprintf("--leader-elect=%t", !u.Alone),
		"--node-monitor-grace-period=" + heartbeat.Grace.String(),
		"--node-monitor-period=" + heartbeat.Monitor.String(),
		"--profiling=false",
		"--requestheader-allowed-names=" + pki.FrontProxyClient().CommonName,
		"--requestheader-client-ca-file=" + inPKI(pki.FrontProxy.CertFile()),
		"--root-ca-file=" + PodCAsPath,
		"--service-account-private-key-file=/run/credentials/" + ControllerManagerService + "/" + pki.ServiceAccountKeyFile,
		"--service-cluster-ip-range=" + joinStringers(u.ServiceCIDRs),
		// By default 12,500 finished pods are kept.
		"--terminated-pod-gc-threshold=1000",
		"--tls-min-version=VersionTLS13",
		"--use-service-account-credentials=true",
	}
	if size.HoldsEvictions {
		// If 55 % of a zone are silent, the cause is more likely between them and the API than in the machines. By
		// default only zones of up to 50 nodes keep their pods then (pkg/controller/nodelifecycle, ReducedQPSFunc).
		args = append(args, "--secondary-node-eviction-rate=0")
	}
	if u.Validity != 0 {
		args = append(args, "--cluster-signing-duration="+u.Validity.String())
	}
	return slices.Concat(args, u.maskArgs(), u.controllerArgs(), u.Emulate.Args(), u.Extra.Args())
}

// controllerArgs keeps the default controllers if the inventory's list only switches controllers off, or optional ones on.
// Without a star the program would run none of them (k8s.io/controller-manager/app, IsControllerEnabled).
func (u ControllerManagerUnit) controllerArgs() []string {
	optional := []string{"bootstrap-signer-controller", "bootstrapsigner", "token-cleaner-controller", "tokencleaner", "selinux-warning-controller"}
	for name := range strings.SplitSeq(u.Extra.Arguments["controllers"], ",") {
		if !strings.HasPrefix(name, "-") && !slices.Contains(optional, name) {
			return nil
		}
	}
	return []string{"--controllers=*"}
}

// maskArgs returns the flags for the size of a node's subnets. The flags for one family
// are valid only in dual-stack clusters
// (k8s.io/kubernetes/cmd/kube-controller-manager/app/core.go, setNodeCIDRMaskSizes).
func (u ControllerManagerUnit) maskArgs() []string {
	var args []string
	dual := len(u.PodCIDRs) > 1
	if u.NodeMaskIPv4 != 0 && dual {
		args = append(args, fmt.Sprintf("--node-cidr-mask-size-ipv4=%d", u.NodeMaskIPv4))
	}
	if u.NodeMaskIPv6 != 0 && dual {
		args = append(args, fmt.Sprintf("--node-cidr-mask-size-ipv6=%d", u.NodeMaskIPv6))
	}
	if dual {
		return args
	}
	mask := u.NodeMaskIPv4
	if u.PodCIDRs[0].Addr().Is6() {
		mask = u.NodeMaskIPv6
	}
	if mask != 0 {
		args = append(args, fmt.Sprintf("--node-cidr-mask-size=%d", mask))
	}
	return args
}

// SchedulerUnit is kube-scheduler.service.
type SchedulerUnit struct {
	Emulate       Emulation
	Extra         Extra
	ExposeMetrics bool // on all addresses of the host
}

// Render returns the unit file.
func (u SchedulerUnit) Render() ([]byte, error) {
	return render("kube-scheduler.service.tmpl", newProgram(SchedulerUser, slices.Concat([]string{
		"--authentication-kubeconfig=" + SchedulerConf,
		"--authorization-kubeconfig=" + SchedulerConf,
		"--bind-address=" + metricsHost(u.ExposeMetrics),
		"--config=" + SchedulerConfigPath,
		"--tls-min-version=VersionTLS13",
	}, u.Emulate.Args(), u.Extra.Args())))
}

// SchedulerConfig is the scheduler's KubeSchedulerConfiguration.
type SchedulerConfig struct {
	Alone  bool           // as in ControllerManagerUnit
	Nodes  int            // as in ControllerManagerUnit
	Fields map[string]any // replace those of muster
	// Kubeconfig is the path of the scheduler's credentials; empty means SchedulerConf.
	Kubeconfig string
}

// Render returns the YAML document for SchedulerConfigPath.
func (c SchedulerConfig) Render() ([]byte, error) {
	qps := inventory.SizeOf(c.Nodes).SchedulerQPS
	text, err := render("scheduler.yaml.tmpl", struct {
		Kubeconfig string
		Elect      bool
		QPS, Burst int
	}{cmp.Or(c.Kubeconfig, SchedulerConf), !c.Alone, qps, 2 * qps})
	if err != nil {
		return nil, err
	}
	return withFields(text, c.Fields)
}

// program is the input of the template for the units of control-plane programs.
type program struct {
	User, BinDir      string
	ServiceAccountKey string
	LogsDirectory     string
	Args              []string
	Size              string // a comment
	MemoryMiB         int    // at which the garbage collector works harder; 0 is none
	OwnEvents         bool
}

func newProgram(user string, args []string) program {
	return program{User: user, BinDir: BinDir, ServiceAccountKey: inPKI(pki.ServiceAccountKeyFile), LogsDirectory: auditLogsDirectory, Args: args}
}

func inPKI(file string) string { return path.Join(PKIDir, file) }

// metricsHost returns the address at which a program serves its metrics. In Go, 0.0.0.0 is that of both IP families.
func metricsHost(exposed bool) string {
	if exposed {
		return "0.0.0.0"
	}
	return "127.0.0.1"
}
