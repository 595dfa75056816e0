// SPDX-License-Identifier: Apache-2.0

package importer

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/muster-project/muster/inventory"
)

// kubeadm reads an object of a configuration of kubeadm.
func (r *reading) kubeadm(doc tree, kind string) {
	switch kind {
	case "ClusterConfiguration":
		r.clusterConfiguration(doc)
	case "InitConfiguration", "JoinConfiguration":
		r.member(doc, kind)
	case "KubeletConfiguration":
		for key, value := range doc {
			r.Set(value, "kubelet", key)
		}
		return
	case "KubeProxyConfiguration":
		r.proxy(doc.text("mode"), false)
	}
	r.left(doc, kind)
}

func (r *reading) clusterConfiguration(doc tree) {
	if name := doc.text("clusterName"); name != "kubernetes" {
		r.cluster(name)
	}
	r.version("kubernetesVersion", doc.text("kubernetesVersion"))
	if endpoint := doc.text("controlPlaneEndpoint"); endpoint != "" {
		if _, _, err := net.SplitHostPort(endpoint); err != nil {
			endpoint = net.JoinHostPort(strings.Trim(endpoint, "[]"), "6443")
		}
		r.Set(endpoint, "api", "endpoint")
	}
	network := doc.section("networking")
	r.Set(masked(network.texts("podSubnet")), "network", "pods")
	services := network.texts("serviceSubnet")
	if len(services) == 0 {
		services = []string{"10.96.0.0/12"} // kubeadm's default
	}
	r.Set(masked(services), "network", "services")
	r.Set(network.text("dnsDomain"), "network", "domain")

	r.Set(doc.texts("apiServer", "certSANs"), "api", "names")
	for section, program := range map[string]string{"apiServer": inventory.APIServer, "controllerManager": inventory.ControllerManager, "scheduler": inventory.Scheduler} {
		r.arguments(program, doc.take(section, "extraArgs"))
	}
	if validity := doc.text("certificateValidityPeriod"); validity != "" {
		r.Set(validity, "certificates", "validity")
	}
	if external := doc.section("etcd", "external"); len(external) > 0 {
		r.Leave("etcd.external", "muster has etcd on hosts of the cluster: 1, 3 or 5 of them need the role etcd")
	}
	if dir := doc.text("etcd", "local", "dataDir"); dir != "" && dir != "/var/lib/etcd" {
		r.Leave("etcd.local.dataDir", "for a new cluster, write it as dataDirs.etcd")
	}
}

// member reads the host of an InitConfiguration or a JoinConfiguration.
func (r *reading) member(doc tree, kind string) {
	node := doc.section("nodeRegistration")
	endpoint := doc.section("localAPIEndpoint")
	isPlane := kind == "InitConfiguration"
	if plane := doc.section("controlPlane"); len(plane) > 0 {
		isPlane, endpoint = true, plane.section("localAPIEndpoint")
	}
	name := node.text("name")
	if name == "" {
		doc["nodeRegistration"] = node
		return
	}
	h := r.host(name)
	if address := endpoint.text("advertiseAddress"); address != "" && len(h.Address) == 0 {
		h.Address = []string{address}
	}
	h.Roles = []inventory.Role{inventory.Worker}
	if isPlane {
		h.Roles = []inventory.Role{inventory.ControlPlane}
	}
	taints, _ := node.take("taints").([]any)
	h.Taints = taintTexts(taints)
	doc["nodeRegistration"] = node
}

// taintTexts returns taints without those that follow from the roles and the state of a node.
func taintTexts(taints []any) []string {
	var all []string
	for _, item := range taints {
		t, _ := asTree(item)
		key, value, effect := t.text("key"), t.text("value"), t.text("effect")
		if strings.HasPrefix(key, "node-role.kubernetes.io/") || strings.HasPrefix(key, "node.kubernetes.io/") || key == "" {
			continue
		}
		all = append(all, strings.TrimSuffix(key+"="+value, "=")+":"+effect)
	}
	return all
}

// configMap reads the ConfigMap kubeadm-config, in which a cluster keeps its configuration.
func (r *reading) configMap(doc tree) error {
	data := doc.text("data", "ClusterConfiguration")
	if data == "" {
		return errors.New("the ConfigMap has no ClusterConfiguration: export kubeadm-config with `kubectl -n kube-system get configmap kubeadm-config -o yaml`")
	}
	docs, err := documents([]byte(data))
	if err != nil || len(docs) != 1 {
		return fmt.Errorf("the ClusterConfiguration of the ConfigMap is no YAML: %w", err)
	}
	return r.object(docs[0])
}

// nodes reads the output of `kubectl get nodes`.
func (r *reading) nodes(doc tree, kind string) {
	items := []any{map[string]any(doc)}
	if kind != "Node" {
		items, _ = doc["items"].([]any)
	}
	for _, item := range items {
		node, _ := asTree(item)
		name := node.text("metadata", "name")
		if name == "" {
			continue
		}
		h := r.host(name)
		h.Address = nil // which can be from an InitConfiguration
		addresses, _ := node.take("status", "addresses").([]any)
		for _, a := range addresses {
			if one, ok := asTree(a); ok && text(one["type"]) == "InternalIP" && len(h.Address) < 2 {
				h.Address = append(h.Address, text(one["address"]))
			}
		}
		taints, _ := node.take("spec", "taints").([]any)
		h.Taints = taintTexts(taints)
		labels := node.section("metadata", "labels")
		h.Region, h.Zone, h.Rack = labels.text(inventory.RegionLabel), labels.text(inventory.ZoneLabel), labels.text(inventory.RackLabel)
		_, plane := labels["node-role.kubernetes.io/control-plane"]
		_, worker := labels["node-role.kubernetes.io/worker"]
		h.Roles = nil
		if plane {
			h.Roles = append(h.Roles, inventory.ControlPlane)
		}
		if worker || !plane {
			h.Roles = append(h.Roles, inventory.Worker)
		}
		for key, value := range labels {
			if domain, _, _ := strings.Cut(key, "/"); strings.HasSuffix(domain, "kubernetes.io") || strings.HasSuffix(domain, "k8s.io") {
				continue // programs of Kubernetes set them
			}
			if h.Labels == nil {
				h.Labels = make(map[string]string)
			}
			h.Labels[key] = text(value)
		}
		r.version("kubeletVersion", node.text("status", "nodeInfo", "kubeletVersion"))
	}
}
