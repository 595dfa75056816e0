// SPDX-License-Identifier: Apache-2.0

package importer

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/inventoryfile/draft"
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
		if doc.take("staticPodURLHeader") != nil {
			r.Leave("staticPodURLHeader", "it may be secret")
		}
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
			endpoint = net.JoinHostPort(strings.Trim(endpoint, "[]"), apiPort)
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
	if doc.take("etcd", "external") != nil {
		r.Leave("etcd.external", "muster runs etcd on the cluster's own hosts: 1, 3 or 5 of them need the role etcd")
	}
	if dir := doc.text("etcd", "local", "dataDir"); dir != "" && dir != "/var/lib/etcd" {
		r.Leave("etcd.local.dataDir", "for a new cluster, write it as dataDirs.etcd")
	}
}

// member reads the host of an InitConfiguration or a JoinConfiguration.
func (r *reading) member(doc tree, kind string) {
	node, plane := doc.section("nodeRegistration"), doc
	if kind == "JoinConfiguration" {
		plane = doc.section("controlPlane")
	}
	r.port(kind+" bindPort", plane.text("localAPIEndpoint", "bindPort"))
	h := draft.Host{Name: nodeName(node.text("name")), Roles: []inventory.Role{inventory.Worker}}
	r.from(&h, kind)
	if items := node.items("kubeletExtraArgs"); items != nil { // a mapping before v1beta4
		byName := tree{}
		for _, item := range items {
			name := item.text("name")
			byName[name] = strings.TrimPrefix(byName.text(name)+","+item.text("value"), ",")
		}
		node["kubeletExtraArgs"] = byName
	}
	addLabels(&h, node.texts("kubeletExtraArgs", "node-labels"))
	h.Address = node.texts("kubeletExtraArgs", "node-ip")
	switch address := plane.text("localAPIEndpoint", "advertiseAddress"); {
	case address == "", address == "0.0.0.0", address == "::", slices.Contains(h.Address, address):
	case address == "1.2.3.4":
		r.Leave("advertiseAddress: "+address, "this is the placeholder of `kubeadm config print`")
	case h.Address != nil:
		r.Leave("advertiseAddress: "+address, "a host has one address, and that of node-ip is used")
	default:
		h.Address = draft.Addresses{address}
	}
	if h.Name == "" && h.Address == nil {
		r.Leave("the host of the "+kind, "it has neither a name nor an address")
		return
	}
	byDefault := node["taints"] == nil
	if tainted := addTaints(&h, node.items("taints")); plane != nil {
		h.Roles = planeRoles(tainted || byDefault)
	}
	r.members = append(r.members, h)
}

// addMembers adds the hosts of kubeadm's configuration, except those that a Node describes as they are now.
func (r *reading) addMembers() {
	for n, m := range r.members {
		i := slices.IndexFunc(r.Hosts, func(h draft.Host) bool {
			return len(m.Address) > 0 && slices.Contains(h.Address, m.Address[0])
		})
		switch {
		case i >= 0:
			m.Name = r.Hosts[i].Name
		case len(r.nodes) > 0 && !r.nodes[m.Name]:
			r.Leave("the host "+cmp.Or(m.Name, strings.Join(m.Address, " ")), "it is in kubeadm's configuration, and no Node has its name or address")
			continue
		case m.Name == "":
			m.Name = numbered(m.Roles[0], n+1)
		}
		if !r.nodes[m.Name] {
			h := r.host(m.Name, m.Address...)
			m.Address, m.SSH, m.Comment = h.Address, h.SSH, strings.TrimPrefix(h.Comment+"; "+m.Comment, "; ")
			m.Zone = cmp.Or(m.Zone, h.Zone)
			*h = m
		}
	}
}

// masterLabel is the label and the taint of control planes before Kubernetes 1.25.
const masterLabel = "node-role.kubernetes.io/master"

// planeRoles returns the roles of a control plane: muster gives it the taint unless it is a worker.
func planeRoles(tainted bool) []inventory.Role {
	if tainted {
		return []inventory.Role{inventory.ControlPlane}
	}
	return []inventory.Role{inventory.ControlPlane, inventory.Worker}
}

var ofState = regexp.MustCompile(`^node\.(cloudprovider\.)?kubernetes\.io/|ClusterAutoscaler$`)

// addTaints adds those that follow neither from the roles nor from the state of a node. It reports whether
// that of control planes is among them.
func addTaints(h *draft.Host, taints []tree) (ofPlane bool) {
	for _, t := range taints {
		switch key, value, effect := t.text("key"), t.text("value"), t.text("effect"); {
		case (key == inventory.ControlPlane.Label() || key == masterLabel) && effect == "NoSchedule":
			ofPlane = true
		case !ofState.MatchString(key):
			h.Taints = append(h.Taints, strings.TrimSuffix(key+"="+value, "=")+":"+effect)
		}
	}
	return ofPlane
}

var errConfigMap = errors.New("the ConfigMap has no ClusterConfiguration: export kubeadm-config with `kubectl -n kube-system get configmap kubeadm-config -o yaml`")

// configMap reads the ConfigMap kubeadm-config, in which a cluster keeps its configuration.
func (r *reading) configMap(doc tree) error {
	docs, err := documents(doc.text("data", "ClusterConfiguration"))
	if err != nil {
		return fmt.Errorf("read the ClusterConfiguration of the ConfigMap: %w", err)
	}
	if len(docs) == 0 {
		return errConfigMap
	}
	return r.objects(docs)
}

// ofPrograms matches labels that cloud providers, Node Feature Discovery and kubeadm set.
var ofPrograms = regexp.MustCompile(`^(.*\.)?(node|beta)\.kubernetes\.io/`)

// node reads a Node of `kubectl get nodes`.
func (r *reading) node(node tree) {
	name, labels := node.text("metadata", "name"), node.section("metadata", "labels")
	if name == "" {
		r.Leave("a Node", "it has no name")
		return
	}
	if labels["kubernetes.io/os"] == "windows" {
		r.Leave("Node "+name, onlyLinux)
		return
	}
	if labels["type"] == "virtual-kubelet" {
		r.Leave("Node "+name, "a virtual kubelet is not a machine")
		return
	}
	if node.yes("spec", "unschedulable") {
		r.Note(name + " is cordoned, and will take pods in the new cluster.")
	}
	var addresses []string
	for _, a := range node.items("status", "addresses") {
		address := a.text("address")
		sameFamily := func(other string) bool { return strings.Contains(other, ":") == strings.Contains(address, ":") }
		if a["type"] == "InternalIP" && !slices.ContainsFunc(addresses, sameFamily) {
			addresses = append(addresses, address)
		} else if isAddress(address) && !slices.Contains(addresses, address) {
			r.Leave("further addresses of Nodes", "the first InternalIP is used; if SSH needs another, write it as ssh.host")
		}
	}
	h := r.host(name, addresses...)
	r.from(h, "Node")
	r.nodes[name], h.Taints, h.Roles = true, nil, []inventory.Role{inventory.Worker}
	tainted := addTaints(h, node.items("spec", "taints"))
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		if key == inventory.ControlPlane.Label() || key == masterLabel {
			h.Roles = planeRoles(tainted)
		}
		addLabel(h, key, text(labels[key]))
		if _, added := h.Labels[key]; added && ofPrograms.MatchString(key) {
			delete(h.Labels, key)
			r.Leave(key, "programs usually set such labels; write it under labels if you did")
		}
	}
	r.version("kubeletVersion", node.text("status", "nodeInfo", "kubeletVersion"))
}
