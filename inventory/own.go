// SPDX-License-Identifier: Apache-2.0

package inventory

import "path"

// ownArgument reports whether muster sets an argument that must not be changed, and returns what to write into the
// file instead, if there is something.
func ownArgument(name string) (instead string, own bool) {
	for pattern, instead := range ownArguments() {
		if match, err := path.Match(pattern, name); match && err == nil {
			return instead, true
		}
	}
	return "", false
}

// ownArguments are the arguments of all programs that muster sets and that must not be changed, and those that
// contradict them.
func ownArguments() map[string]string {
	all := map[string]string{
		"advertise-address": "the address of the host", "audit-policy-file": "api: {audit: FILE}", "audit-log-path": "api: {audit: none} to switch it off",
		"cloud-provider": "cloudProvider: external", "cluster-cidr": "network: {pods: ...}", "cluster-signing-duration": "certificates: {validity: ...}",
		"default-*-toleration-seconds": "podEvictionTimeout", "feature-gates": "featureGates", "hostname-override": "the name of the host",
		"node-ip": "the address of the host", "node-labels": "the labels of the host", "oidc-*": "api: {oidc: ...}", "register-with-taints": "the taints of the host",
		"service-cluster-ip-range": "network: {services: ...}", "service-account-issuer": "api: {serviceAccountIssuers: [URL]}", "bind-address": "exposeMetrics: true for metrics",
		"node-cidr-mask-size*": "network: {nodeMask: ...} for IPv4",
	}
	for _, name := range []string{
		"admission-control-config-file", "allocate-node-cidrs", "allow-privileged", "anonymous-auth", "authentication-*", "authorization-*",
		"bootstrap-kubeconfig", "cert-dir", "client-ca-file", "cluster-name", "cluster-signing-*-file", "config", "config-dir", "emulated-version",
		"emulation-forward-compatible", "encryption-provider-config*", "etcd-cafile", "etcd-certfile", "etcd-keyfile", "etcd-prefix", "etcd-servers", "kubeconfig",
		"kubelet-certificate-authority", "kubelet-client-*", "leader-elect", "min-compatibility-version", "node-monitor-*", "proxy-client-*-file",
		"requestheader-*", "root-ca-file", "root-dir", "secure-port", "service-account-key-file", "service-account-private-key-file",
		"service-account-signing-*", "tls-cert-file", "tls-private-key-file", "tls-sni-cert-key", "token-auth-file", "use-service-account-credentials",
		"write-config-to", "version", "help", "lock-file", "exit-on-lock-contention",
	} {
		all[name] = ""
	}
	return all
}

// ownKubeletFields are the fields of KubeletConfiguration that must not be changed, with what to do instead.
func ownKubeletFields() map[string]string {
	const (
		access  = "remove it: muster configures the kubelet's authentication and authorization"
		serving = "remove it: other components rely on this address and port"
		runtime = "remove it: it must match containerd's configuration, and `muster reset` relies on it to stop pods"
		stop    = "remove it: at shutdown, pods get the 30 seconds for which systemd waits for the kubelet"
		issued  = "remove it: muster issues the certificates of kubelets"
	)
	return map[string]string{
		"authentication": access, "authorization": access, "address": serving, "enableServer": serving, "healthzBindAddress": serving, "healthzPort": serving,
		"port": serving, "readOnlyPort": "remove it: the read-only port has no authentication; use port 10250",
		"cgroupDriver": runtime, "cgroupRoot": runtime, "cgroupsPerQOS": runtime, "containerRuntimeEndpoint": runtime, "imageServiceEndpoint": runtime, "podLogsDir": runtime,
		"rotateCertificates": issued, "serverTLSBootstrap": issued, "tlsCertFile": issued, "tlsPrivateKeyFile": issued,
		"shutdownGracePeriod": stop, "shutdownGracePeriodCriticalPods": stop, "shutdownGracePeriodByPodPriority": stop,
		"clusterDomain":            "write network: {domain: ...}",
		"nodeLeaseDurationSeconds": "remove it: the controller manager's timeout for unresponsive nodes depends on it",
		"protectKernelDefaults":    "remove it: the kubelet would change kernel parameters that `muster reset` could not restore",
		"registerNode":             "remove it: nodes join by themselves",
		"registerWithTaints":       "write the taints of the host",
	}
}

// ownSchedulerFields are the same for KubeSchedulerConfiguration.
func ownSchedulerFields() map[string]string {
	return map[string]string{
		"clientConnection.kubeconfig": "remove it: muster issues the certificate of the scheduler",
		"leaderElection.leaderElect":  "remove it: muster sets it from the number of control planes",
	}
}

// ownSysctl returns why a kernel parameter must have the value that muster gives it, or else the smallest value that
// nodes need.
func ownSysctl(name string) (why string, least int) {
	const (
		routes  = "pods are reached through it"
		proxy   = "the service proxy needs its value"
		kubelet = "the kubelet does not start with another value"
	)
	for pattern, why := range map[string]string{
		"net.ipv4.ip_forward": routes, "net.ipv?.conf.*.forwarding": routes, "net.bridge.bridge-nf-call-*": routes,
		"net.ipv4.vs.*": proxy, "net.ipv4.ip_local_reserved_ports": proxy,
		"vm.overcommit_memory": kubelet, "vm.panic_on_oom": kubelet, "kernel.panic": kubelet, "kernel.panic_on_oops": kubelet,
	} {
		if match, err := path.Match(pattern, name); match && err == nil {
			return why, 0
		}
	}
	return "", map[string]int{
		"fs.inotify.max_user_instances": 8192, "fs.inotify.max_user_watches": 524288,
		"kernel.keys.root_maxkeys": 1000000, "kernel.keys.root_maxbytes": 25000000,
	}[name]
}
