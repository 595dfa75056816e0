// SPDX-License-Identifier: Apache-2.0

package importer

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/inventoryfile/draft"
	"github.com/muster-project/muster/internal/inventoryfile/importer/internal/ansible"
	"github.com/muster-project/muster/inventory"
)

// Groups of kubespray, with the names that they had in earlier versions.
var (
	planeGroups = []string{"kube_control_plane", "kube-control-plane", "kube_controlplane", "kube-controlplane", "kube_master", "kube-master"}
	nodeGroups  = []string{"kube_node", "kube-node"}
)

func kubesprayRoles(h ansible.Host) (roles []inventory.Role) {
	for role, groups := range map[inventory.Role][]string{inventory.ControlPlane: planeGroups, inventory.Etcd: {"etcd"}, inventory.Worker: nodeGroups} {
		if h.In(groups...) {
			roles = append(roles, role)
		}
	}
	return roles
}

// kubespray reads an inventory of kubespray. dir has its variables, or is empty.
func (r *reading) kubespray(inv *ansible.Inventory, dir string) error {
	// Its playbooks create these groups.
	inv.GroupBy(planeGroups[0], planeGroups...)
	inv.GroupBy(nodeGroups[0], nodeGroups...)
	inv.GroupBy("k8s_cluster", planeGroups[0], nodeGroups[0])
	if absolute, err := filepath.Abs(dir); dir != "" && err == nil {
		if name := filepath.Base(dir); name != "sample" && name != "inventory" {
			defer r.cluster(name) // unless the variables have one
		}
		dir = absolute
		inv.ReadVars(dir)
	}
	hosts, err := inv.Hosts()
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(hosts, func(h ansible.Host) bool { return h.In(planeGroups[0], nodeGroups[0]) }) {
		return errors.New("no host is in the group kube_control_plane or kube_node: rename the groups of control planes and workers, as kubespray has them")
	}
	slices.SortFunc(hosts, func(a, b ansible.Host) int { return natural(a.Name, b.Name) })
	var bastion string
	var all []variables
	for _, h := range hosts {
		switch v := r.variablesOf(h, dir); {
		case h.In("bastion") && bastion == "":
			if bastion = v.bastion(); kubesprayRoles(h) != nil {
				all = append(all, v)
			}
		case h.Vars["ansible_connection"] == "winrm":
			r.Leave(h.Name, onlyLinux)
		case kubesprayRoles(h) == nil:
			r.Leave(h.Name, "in none of the groups kube_control_plane, etcd and kube_node")
		default:
			all = append(all, v)
		}
	}
	for _, v := range all {
		r.kubesprayHost(v, bastion)
	}
	r.shareKubelet()
	r.clusterVariables(all)
	for _, name := range inv.Unread {
		r.Leave(name, "copy the settings that you need into this file")
	}
	return nil
}

// nodeName returns the name of a host as Kubernetes has it.
func nodeName(name string) string {
	return strings.ToLower(strings.NewReplacer("_", "-", ":", "-").Replace(name))
}

// login takes the variables of the connection. Of two names for one, Ansible prefers that with "ssh".
func (v variables) login() draft.SSH {
	either := func(name string) string { return cmp.Or(v.use("ansible_ssh_"+name), v.use("ansible_"+name)) }
	s := draft.SSH{
		Host: either("host"), User: either("user"), Key: either("private_key_file"), Port: cmp.Or(v.count("ansible_ssh_port"), v.count("ansible_port")),
	}
	if v.host.Vars["ansible_host"] == nil && v.host.Vars["ansible_ssh_host"] == nil {
		s.Host = v.host.Name
	}
	for _, name := range []string{"ansible_ssh_common_args", "ansible_ssh_extra_args", "ansible_ssh_args"} {
		args := v.use(name)
		if m := proxyJump.FindStringSubmatch(args); m != nil {
			s.Bastion, args = m[1], strings.Replace(args, m[0], "", 1)
		}
		if strings.TrimSpace(args) != "" {
			v.leave(name, "only ProxyJump is read; write a hop as ssh.bastion, and other options into ~/.ssh/config")
		}
	}
	return s
}

// bastion returns the host as a hop. Its variables stay unread, as it may be a node too.
func (v variables) bastion() string {
	v.rest = maps.Clone(v.rest)
	s := v.login()
	if s.Key != "" || s.Bastion != "" || slices.ContainsFunc(slices.Collect(maps.Keys(v.rest)), password.MatchString) {
		v.leave("the key, password or hop of the bastion "+v.host.Name, "if it needs its own, write ssh.bastion as a mapping with `key`, or use ~/.ssh/config")
	}
	return bastionText(s.User, cmp.Or(s.Host, v.host.Name), s.Port)
}

var proxyJump = regexp.MustCompile(`(?:^|\s)(?:-J\s*|-o\s*["']?(?i:ProxyJump)[= ])["']?([^\s"']+)["']?`)

// addresses takes those on which the host's programs listen.
func (v variables) addresses(reached string) (all []string) {
	if !isAddress(reached) {
		reached = ""
	}
	for _, name := range []string{"ip", "ip6"} {
		own, access := v.use(name), v.use("access_"+name)
		if own != "" && access != "" && own != access {
			v.leave("access_"+name, "a host has one address, and "+name+" is used; the hosts must reach each other by it")
		}
		if address := cmp.Or(own, access, reached); address != "" {
			all = append(all, address)
		}
		reached = ""
	}
	return slices.Compact(all)
}

func (r *reading) kubesprayHost(v variables, bastion string) {
	login := v.login()
	if !v.host.In("bastion") {
		login.Bastion = cmp.Or(login.Bastion, bastion)
	}
	h := r.host(nodeName(v.host.Name), v.addresses(login.Host)...)
	r.source = v.host.File
	r.from(h, fmt.Sprintf("line %d", v.host.Line))
	h.Roles, h.SSH = kubesprayRoles(v.host), login
	if v.host.In("etcd") {
		r.etcd[h.Name] = true
	}
	v.rest.take("ansible_become") // muster uses sudo where it needs it
	labels, taints, kubelet := v.mapping("node_labels"), v.list("node_taints"), map[string]any{}
	if n := v.count("kubelet_max_pods"); n > 0 {
		kubelet["maxPods"] = n
	}
	if _, given := boolean(v.evaluated("kubelet_fail_swap_on")["kubelet_fail_swap_on"]); given {
		kubelet["failSwapOn"] = v.on("kubelet_fail_swap_on")
	}
	node := h
	if !v.host.In("k8s_cluster") {
		node = new(draft.Host) // a host with only etcd has no use for what it inherits
	}
	node.Taints, node.Kubelet = taints, kubelet
	for key := range labels {
		addLabel(node, key, labels.text(key))
	}
}

// shareKubelet moves the kubelet's settings to the top of the file if all nodes have the same.
func (r *reading) shareKubelet() {
	var shared map[string]any
	for _, h := range r.Hosts {
		if shared == nil {
			shared = h.Kubelet
		} else if h.Kubelet != nil && !reflect.DeepEqual(shared, h.Kubelet) {
			return
		}
	}
	r.Set(shared, "kubelet")
	for i := range r.Hosts {
		r.Hosts[i].Kubelet = nil
	}
}
