// SPDX-License-Identifier: Apache-2.0

package adopt

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/templates"
)

// anyValue stands for all values of a setting that does not matter, or that another check judges.
const anyValue = "*"

// usual returns the arguments of kubeadm that muster's programs do without, or have in another form
// (k8s.io/kubernetes/cmd/kubeadm/app/phases: controlplane/manifests.go, etcd/local.go, kubelet/flags.go).
func (s subject) usual(program string) map[string][]string {
	ca, caKey := templates.PKIDir+"/ca.crt", templates.PKIDir+"/ca.key"
	client, peer := etcdURL(s.host.Address, units.EtcdClientPort), etcdURL(s.host.Address, units.EtcdPeerPort)
	local := []string{"https://127.0.0.1:2379", "https://[::1]:2379"}
	etcdFile := func(name string) []string { return []string{templates.PKIDir + "/etcd/" + name} }
	all := []string{anyValue}
	return map[string]map[string][]string{
		inventory.APIServer: {
			"authorization-mode": {"Node,RBAC"}, "enable-bootstrap-token-auth": all, "encryption-provider-config": all, "encryption-provider-config-automatic-reload": all,
			"etcd-servers": local, "service-account-issuer": s.c.API.ServiceAccountIssuers,
		},
		inventory.ControllerManager: {
			"cluster-name": all, "cluster-signing-cert-file": {ca}, "cluster-signing-key-file": {caKey}, "controllers": {"*,bootstrapsigner,tokencleaner"},
			"leader-elect": {"true"}, "root-ca-file": {ca}, "service-account-private-key-file": {templates.PKIDir + "/sa.key"},
			"node-cidr-mask-size": all, "node-cidr-mask-size-ipv4": all, "node-cidr-mask-size-ipv6": {"64"},
		},
		inventory.Scheduler: {
			"authentication-kubeconfig": all, "authorization-kubeconfig": all, "kubeconfig": all, "bind-address": {"127.0.0.1"}, "leader-elect": {"true"}, "profiling": {"false"},
		},
		facts.Etcd: {
			"name": {s.host.Name}, "data-dir": {templates.EtcdDataDir}, "initial-cluster": all, "initial-cluster-state": all, "snapshot-count": {"10000"},
			"advertise-client-urls": {client}, "listen-client-urls": {local[0] + "," + client, local[1] + "," + client},
			"initial-advertise-peer-urls": {peer}, "listen-peer-urls": {peer}, "listen-metrics-urls": {"http://127.0.0.1:2381", "http://[::1]:2381"},
			"cert-file": etcdFile("server.crt"), "key-file": etcdFile("server.key"), "trusted-ca-file": etcdFile("ca.crt"), "client-cert-auth": {"true"},
			"peer-cert-file": etcdFile("peer.crt"), "peer-key-file": etcdFile("peer.key"), "peer-trusted-ca-file": etcdFile("ca.crt"), "peer-client-cert-auth": {"true"},
			"feature-gates": {"InitialCorruptCheck=true"}, "experimental-initial-corrupt-check": all,
			"watch-progress-notify-interval": {"5s"}, "experimental-watch-progress-notify-interval": {"5s"},
		},
		inventory.Kubelet: {
			"bootstrap-kubeconfig": all, "kubeconfig": {templates.KubeletConf}, "config": {templates.KubeletConfigPath}, "container-runtime-endpoint": all,
			"hostname-override": all, "node-ip": all, "node-labels": all, "register-with-taints": all, "pod-infra-container-image": all, "root-dir": {templates.KubeletDir},
		},
	}[program]
}

// fixed returns the arguments that a running cluster cannot do without, each with the key of the inventory
// that has its value, if there is one.
func fixed() map[string]string {
	return map[string]string{
		"service-cluster-ip-range": "network: {services: [%s]}", "cluster-cidr": "network: {pods: [%s]}", "advertise-address": "address: %s",
		"service-account-issuer": "api: {serviceAccountIssuers: [%s]}", "secure-port": "", "etcd-servers": "", "etcd-prefix": "", "data-dir": "", "wal-dir": "", "root-dir": "", "cert-dir": "", "config": "",
		"client-ca-file": "", "etcd-cafile": "", "requestheader-client-ca-file": "", "service-account-key-file": "", "service-account-signing-key-file": "", "tls-cert-file": "",
		"node-cidr-mask-size-ipv6": "", "emulated-version": "",
	}
}

// differing calls each for the arguments of kubeadm's programs that muster's would not have.
func (s subject) differing(each func(program, name, value string)) {
	musters := map[string][]string{}
	if s.host.Has(inventory.ControlPlane) {
		musters = controlplane.Arguments(s.c, s.host)
	}
	musters[inventory.Kubelet] = templates.Extra{Arguments: s.c.Settings.ArgumentsOf(inventory.Kubelet), FeatureGates: s.c.Settings.FeatureGates}.Args()
	for _, program := range slices.Sorted(maps.Keys(s.kubeadm.Arguments)) {
		if program != inventory.Kubelet && !s.host.Has(inventory.ControlPlane) {
			continue // the check roles reports it
		}
		has, wants, usual := s.kubeadm.Arguments[program], facts.Arguments(musters[program]), s.usual(program)
		for _, name := range slices.Sorted(maps.Keys(has)) {
			value := has[name]
			_, isFixed := fixed()[name]
			wanted, set := wants[name]
			switch {
			case set && (wanted == value || !isFixed && includes(wanted, value)):
			case slices.Contains(usual[name], anyValue), slices.Contains(usual[name], value):
			default:
				each(program, name, value)
			}
		}
	}
}

// includes reports whether a list has all items of another one.
func includes(list, items string) bool {
	return !slices.ContainsFunc(strings.Split(items, ","), func(item string) bool { return !slices.Contains(strings.Split(list, ","), item) })
}

func identity(s subject) []string {
	var found []string
	s.differing(func(program, name, value string) {
		key, is := fixed()[name]
		domain, named := strings.CutPrefix(value, templates.ServiceAccountIssuer(""))
		if name == "service-account-issuer" && named {
			key, value = "network: {domain: %s}", domain
		}
		text := fmt.Sprintf("%s has --%s=%s", program, name, value)
		if key != "" {
			text = fmt.Sprintf("write "+key, value)
		}
		if is && !slices.Contains(found, text) && (name != "config" || program == inventory.Kubelet) {
			found = append(found, text)
		}
	})
	return found
}

func arguments(s subject) []string {
	var found []string
	s.differing(func(program, name, value string) {
		if _, is := fixed()[name]; !is || name == "config" && program != inventory.Kubelet {
			found = append(found, fmt.Sprintf("%s --%s=%s", program, name, value))
		}
	})
	return found
}

// kubeletSettings finds fields that muster's kubelet would not have. kubeadm writes those that it does not
// set with their zero values.
func kubeletSettings(s subject) []string {
	usual := map[string]string{
		"cgroupDriver": anyValue, "containerRuntimeEndpoint": anyValue, "healthzBindAddress": "127.0.0.1", "healthzPort": "10248", "staticPodPath": templates.StaticPodsDir,
	}
	var found []string
	for _, key := range slices.Sorted(maps.Keys(s.kubeadm.Kubelet)) {
		value := s.kubeadm.Kubelet[key]
		if usual[key] != anyValue && !slices.Contains([]string{"", "0", "0s", usual[key], s.kubelet[key]}, value) {
			found = append(found, key+": "+value)
		}
	}
	return found
}

// containerdSettings returns those whose keys match a pattern and that have none of its values.
func (s subject) containerdSettings(usual map[string][]string) []string {
	var found []string
	for _, key := range slices.Sorted(maps.Keys(s.kubeadm.Containerd)) {
		value := s.kubeadm.Containerd[key]
		for pattern, values := range usual {
			// The names of registries may have slashes, which a star does not match.
			if match, _ := path.Match(pattern, strings.ReplaceAll(key, "/", "_")); match && value != "" && !slices.Contains(values, value) {
				found = append(found, key+" = "+value)
			}
		}
	}
	return found
}

func runtime(s subject) []string {
	name, release, _ := strings.Cut(s.node.Status.NodeInfo.ContainerRuntimeVersion, "://")
	if name != "containerd" {
		return []string{"its runtime is " + name}
	}
	found := s.containerdSettings(map[string][]string{
		"root": {facts.ContainerdDir}, "state": {"/run/containerd"}, "*grpc.address": {templates.ContainerdSocket},
		"*.cri.containerd.snapshotter": {"overlayfs"}, "*.cri.v1.images.snapshotter": {"overlayfs"},
	})
	if own, err := s.c.On(s.host).Artifact("containerd"); err == nil {
		found = append(found, when(older(minor(own.Version), minor(release)), "it has containerd %s, and the bundle %s", release, own.Version)...)
	}
	for _, namespace := range s.kubeadm.Namespaces {
		found = append(found, when(namespace != "k8s.io", "containerd has containers in the namespace %s", namespace)...)
	}
	return found
}

func runtimeSettings(s subject) []string {
	certs := templates.ContainerdRegistryHosts
	usual := map[string][]string{
		"*.default_runtime_name": {"runc"}, "*.runtimes.*.base_runtime_spec": nil, "*.runtimes.*.BinaryName": {"runc", "/usr/bin/runc", "/usr/sbin/runc", "/usr/local/sbin/runc"},
		"*.device_ownership_from_security_context": {"false"}, "*.max_container_log_line_size": {"16384"}, "*.enable_selinux": {"false"}, "*.disable_apparmor": {"false"},
		"*.registry.config_path": {certs, certs + ":/etc/docker/certs.d"}, "*.cni.bin_dir*": {templates.CNIBinDir}, "*.cni.conf_dir": {templates.CustomCNIConfDir},
	}
	if len(s.c.Registries.Mirrors) == 0 {
		usual["*.registry.mirrors.*"] = nil
	}
	if len(s.c.Registries.Servers) == 0 {
		usual["*.registry.configs.*"] = nil
	}
	found := s.containerdSettings(usual)
	for _, key := range slices.Sorted(maps.Keys(s.kubeadm.Containerd)) {
		_, handler, _ := strings.Cut(key, ".runtimes.")
		handler, is := strings.CutSuffix(handler, ".runtime_type")
		found = append(found, when(is && handler != "runc", "the runtime %s", handler)...)
	}
	return found
}
