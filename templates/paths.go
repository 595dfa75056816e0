// SPDX-License-Identifier: Apache-2.0

package templates

// Directories on a host.
const (
	BinDir = "/opt/muster/bin"
	// ReleasesDir has the programs, each version in a directory of its own. BinDir links to
	// those that are used.
	ReleasesDir = "/opt/muster/releases"
	CNIBinDir   = "/opt/cni/bin" // also used by CNI add-ons that install their own plugins
	// CNIConfDir is where the first release had the configuration of the pod network. Hosts that have
	// the directory keep a current copy there, CNIConflistPath.
	CNIConfDir = "/etc/muster/cni"
	// CustomCNIConfDir has the configuration of any pod network. The runtime uses its first file.
	CustomCNIConfDir = "/etc/cni/net.d"
	UnitDir          = "/etc/systemd/system"
	ConfigDir        = "/etc/muster"
	KubernetesDir    = "/etc/kubernetes"
	PKIDir           = "/etc/kubernetes/pki" // paths below it come from package pki
	KubeletDir       = "/var/lib/kubelet"
	EtcdDataDir      = "/var/lib/etcd"
)

// Files that units refer to.
const (
	EtcdConfigPath = "/etc/muster/etcd.yaml"
	// RestoringPath is on a control plane from the time a restore changes keys until its API server
	// serves the restored data.
	RestoringPath           = "/etc/muster/restoring"
	EtcdInitialPath         = "/etc/muster/etcd-initial.yaml" // only for a member without data
	AuthenticationPath      = "/etc/kubernetes/authentication.yaml"
	AdmissionPath           = "/etc/kubernetes/admission.yaml"
	ControllerManagerConf   = "/etc/kubernetes/controller-manager.conf"
	SchedulerConf           = "/etc/kubernetes/scheduler.conf"
	SchedulerConfigPath     = "/etc/kubernetes/scheduler.yaml"
	KubeletConfigPath       = "/var/lib/kubelet/config.yaml"
	KubeletConf             = "/etc/kubernetes/kubelet.conf"
	ContainerdConfigPath    = "/etc/containerd/config.toml"
	ContainerdSocket        = "/run/containerd/containerd.sock"
	FlannelNetConfPath      = "/etc/muster/flannel.json"
	FlannelConf             = "/etc/kubernetes/flannel.conf"
	FlannelSubnetEnv        = "/run/flannel/subnet.env"
	CNIConflistPath         = CNIConfDir + "/10-muster.conflist"
	ProxierConfigPath       = "/etc/muster/proxier.yaml"
	ProxierConf             = "/etc/kubernetes/proxier.conf"
	KubeProxyConfigPath     = "/etc/muster/kube-proxy.yaml"
	SysctlPath              = "/etc/sysctl.d/zz-muster.conf" // the last file takes precedence
	ReconcilerConfigPath    = "/etc/muster/reconciler.json"
	VIPConfigPath           = "/etc/muster/vip.json"
	UnderlayPath            = "/etc/muster/underlay.json"
	ModulesLoadPath         = "/etc/modules-load.d/muster.conf"
	LogindPath              = "/etc/systemd/logind.conf.d/99-kubelet.conf" // the same file that the kubelet would write
	LogindDelayPath         = "/etc/systemd/logind.conf.d/zz-muster.conf"
	ContainerdRegistryHosts = "/etc/containerd/certs.d"
	// OwnRegistryHosts precedes ContainerdRegistryHosts, which programs such as Spegel empty.
	OwnRegistryHosts    = "/etc/containerd/muster-certs.d"
	ContainerdDropInDir = "/etc/containerd/conf.d"
	PodConflistPath     = CustomCNIConfDir + "/10-muster.conflist"
	// PodCAsPath has the CAs that pods get with the token of their service account.
	PodCAsPath = "/etc/kubernetes/pod-cas.pem"
)

// Units.
const (
	EtcdService              = "etcd.service"
	APIServerService         = "kube-apiserver.service"
	ControllerManagerService = "kube-controller-manager.service"
	SchedulerService         = "kube-scheduler.service"
	ContainerdService        = "containerd.service"
	KubeletService           = "kubelet.service"
	FlanneldService          = "flanneld.service"
	ProxierService           = "muster-proxier.service"
	KubeProxyService         = "kube-proxy.service"
	ReconcilerService        = "muster-reconciler.service"
	ShimService              = "muster-shim.service"
	VIPService               = "muster-vip.service"
	AddressesService         = "muster-addresses.service"
	NetworkPoliciesService   = "muster-network-policies.service"
)

// SandboxDir has a directory for each service that sees only a part of /etc, with empty files as mount points.
const SandboxDir = "/run/muster-sandbox"

// TestPodsDir has a directory for each pod network that a test has created without the runtime.
const TestPodsDir = "/run/muster/test-pods"

// Names of the pod network in the kernel and for the runtime.
const (
	PodBridge  = "cni0"
	PodNetwork = "muster"      // of the CNI configuration
	PodTable   = "muster-pods" // nftables, family inet
)

// System users. Each owns, with mode 0600, the keys that its program reads:
//
//	muster-etcd         etcd/server.key etcd/peer.key etcd/healthcheck-client.key
//	muster-kube         sa.key apiserver.key apiserver-kubelet-client.key
//	                    apiserver-etcd-client.key front-proxy-client.key,
//	                    and encryption.json one directory above
//	muster-controllers  ca.key kubelet-serving-ca.key controller-manager.key: the
//	                    controller manager signs the certificates of kubelets
//	muster-scheduler    scheduler.key
//	muster-approver     approver.key
//	muster-vip          vip.key
//	muster-addresses    addresses.key
//	muster-balancer     balancer.key
//
// All other files belong to root. The API server and the controller manager sign tokens
// with sa.key, of which the latter gets a copy from systemd (LoadCredential).
const (
	EtcdUser        = "muster-etcd"
	KubeUser        = "muster-kube"
	ControllersUser = "muster-controllers"
	SchedulerUser   = "muster-scheduler"
	ApproverUser    = "muster-approver"
	VIPUser         = "muster-vip"
	AddressesUser   = "muster-addresses"
)

// CNIResultsDir is where the runtime's CNI library stores the plugins' input and
// output for each pod (libcni, cachedInfo).
const CNIResultsDir = "/var/lib/cni/results"
