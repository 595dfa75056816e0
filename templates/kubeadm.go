// SPDX-License-Identifier: Apache-2.0

package templates

// Paths on a host that is adopted from kubeadm.
const (
	// AdoptingPath exists from the first change of `muster adopt` until muster's services run on all hosts.
	AdoptingPath = ConfigDir + "/adopting"
	// StaticPodsDir has the manifests of kubeadm's control plane.
	StaticPodsDir = KubernetesDir + "/manifests"
	// KubeadmAdminConf is the kubeconfig of kubeadm's administrator.
	KubeadmAdminConf = KubernetesDir + "/admin.conf"
	// KubeadmCopyDir has a copy of kubeadm's files, each below its own path. The sandboxes of services hide
	// it with the other keys.
	KubeadmCopyDir = KubernetesDir + "/kubeadm"
	// KubeadmSnapshot has the data of etcd from before the adoption.
	KubeadmSnapshot = EtcdDataDir + "/kubeadm-snapshot.db"
)

// StaticPodPath returns the path of the manifest of one of kubeadm's programs.
func StaticPodPath(program string) string { return StaticPodsDir + "/" + program + ".yaml" }
