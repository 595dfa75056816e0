// SPDX-License-Identifier: Apache-2.0

package importer

import (
	"maps"
	"reflect"
	"regexp"
	"slices"

	"github.com/muster-project/muster/internal/inventoryfile/importer/internal/ansible"
)

// variables are those of a host of Ansible.
type variables struct {
	host     ansible.Host
	rest     tree            // not read yet
	referred map[string]bool // by one that was read
	leave    func(name, reason string)
}

func (r *reading) variablesOf(h ansible.Host, dir string) variables {
	v := variables{h, maps.Clone(h.Vars), map[string]bool{}, r.Leave}
	if h.Vars["inventory_hostname"] = h.Name; dir != "" {
		h.Vars["inventory_dir"] = dir
	}
	return v
}

// evaluated returns rest, in which a variable now has no expressions. One that cannot be evaluated is named and dropped.
func (v variables) evaluated(name string) tree {
	if v.rest[name] == nil {
		return v.rest
	}
	value, used, ok := ansible.Evaluate(v.host.Vars, name)
	if !ok {
		value, used = nil, nil
		v.leave(name, "muster cannot evaluate the expression, so the file may have a default in its place: write the value")
	}
	for _, other := range used {
		v.referred[other] = true
	}
	v.rest[name] = withTextKeys(value)
	return v.rest
}

func (v variables) use(name string) string    { return v.evaluated(name).text(name) }
func (v variables) on(name string) bool       { return v.evaluated(name).yes(name) }
func (v variables) count(name string) int     { return v.evaluated(name).number(name) }
func (v variables) list(name string) []string { return v.evaluated(name).texts(name) }
func (v variables) mapping(name string) tree  { return v.evaluated(name).section(name) }

// clusterVariables takes the settings of the cluster from its first control plane, and names what is left of all hosts.
func (r *reading) clusterVariables(hosts []variables) {
	if len(hosts) == 0 {
		return
	}
	first := hosts[max(0, slices.IndexFunc(hosts, func(v variables) bool { return v.host.In(planeGroups[0]) }))]
	before := maps.Clone(first.rest)
	r.kubesprayVars(first)
	reasons := make(map[string]string)
	for _, v := range hosts {
		for name, value := range v.rest {
			switch {
			case v.referred[name], v.host.Name != first.host.Name && reflect.DeepEqual(value, before[name]):
			case before[name] != nil && first.rest[name] == nil && value != nil:
				reasons[name] = "hosts have different values, and that of " + first.host.Name + " is used"
			default:
				for _, path := range restOf(value, name) {
					if reason, known := reasons[path]; !known || reason == usual {
						reasons[path] = whyUnread(name, value)
					}
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		r.Leave(name, reasons[name])
	}
}

const usual = "not imported: disabled, a default, or only relevant to kubespray itself"

var (
	password = regexp.MustCompile(`^ansible_\w*pass(word)?$`)
	// ofKubespray matches variables for how kubespray does its work.
	ofKubespray = regexp.MustCompile(`^((bin|credentials|local_release|default_kubelet_config|kube_(config|script|manifest|cert|token))_dir|kube_(owner|cert_group|apiserver_ip)|` +
		`(skydns|nodelocaldns)_\w+|retry_stagger|kubeadm_certificate_key|etcd_(member_name|deployment_type)|ansible_python_interpreter)$`)
	// ofOption matches variables for a runtime, a network or an add-on. The variable that chooses it is read or named.
	ofOption = regexp.MustCompile(`^(docker|crio|calico|cilium|kube_ovn|kube_router|macvlan|weave|ntp)_`)
	defaults = map[string]string{
		"kube_api_anonymous_auth": "true", "kube_log_level": "2", "ndots": "2", "dns_mode": "coredns", "resolvconf_mode": "host_resolvconf",
		"k8s_image_pull_policy": "IfNotPresent", "kube_network_node_prefix_ipv6": "120", "coredns_k8s_external_zone": "k8s_external.local", "etcd_data_dir": "/var/lib/etcd",
	}
)

// whyUnread keeps the many variables of kubespray's sample apart from those that may matter, which get no reason.
func whyUnread(name string, value any) string {
	on, isBoolean := boolean(value)
	standard, known := defaults[name]
	switch {
	case password.MatchString(name):
		return "passwords are not stored: `muster ssh-setup` installs a key, and muster asks for sudo's"
	case known && text(value) == standard, !known && isBoolean && !on && text(value) != "0", ofKubespray.MatchString(name):
		return usual
	case ofOption.MatchString(name):
		return "not imported: these configure programs that muster does not install"
	}
	return ""
}
