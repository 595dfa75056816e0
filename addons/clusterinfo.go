// SPDX-License-Identifier: Apache-2.0

package addons

// ClusterInfo is the ConfigMap in which programs such as Cilium find the address (host:port) and the CA of the API,
// as kubeadm writes it. It is not readable without credentials.
func ClusterInfo(endpoint string) (Addon, error) {
	objects, err := load("cluster-info.yaml", "https://"+endpoint)
	return Addon{Name: "cluster-info", Objects: objects}, err
}
