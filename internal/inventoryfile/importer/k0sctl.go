// SPDX-License-Identifier: Apache-2.0

package importer

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/inventoryfile/draft"
	"github.com/muster-project/muster/internal/inventoryfile/importer/internal/ansible"
	"github.com/muster-project/muster/inventory"
)

// k0sctl reads a Cluster of k0sctl.
func (r *reading) k0sctl(doc tree) error {
	if hosts, _ := doc.section("spec")["hosts"].([]any); len(hosts) > ansible.MaxHosts {
		return ansible.ErrTooManyHosts
	}
	r.substitute(map[string]any(doc), "")
	r.cluster(doc.text("metadata", "name"))
	counts := make(map[string]int)
	for i, h := range doc.items("spec", "hosts") {
		place := fmt.Sprintf("spec.hosts[%d]", i)
		switch {
		case h.yes("reset"):
			r.Leave(place, "k0sctl removes a host with reset: true")
			continue
		case h["winRM"] != nil, h["os"] == "windows":
			r.Leave(place, onlyLinux)
			continue
		}
		kind := "controller"
		if h["role"] == "worker" {
			kind = "worker"
		}
		counts[kind]++
		host := k0sctlHost(h)
		if host.Name == "" {
			host.Name = fmt.Sprintf("%s-%d", kind, counts[kind])
			r.Note("Hosts without a hostname are numbered; k0s uses the machines' own names.")
		}
		r.from(&host, place)
		r.named[host.Name], r.Hosts = len(r.Hosts), append(r.Hosts, host)
		r.left(h, place)
	}
	r.version("spec.k0s.version", doc.text("spec", "k0s", "version"))
	if config := doc.section("spec", "k0s", "config"); len(config) > 0 {
		r.k0s(config, "spec.k0s.config.")
	}
	r.left(doc, "")
	return nil
}

const onlyLinux = "muster installs only on Linux"

// substitute replaces environment variables, as k0sctl does. A value that needs one which is not set is named and dropped.
func (r *reading) substitute(v any, path string) any {
	switch v := v.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if key != "hooks" { // commands for a shell, which are not read
				v[key] = r.substitute(v[key], strings.TrimPrefix(path+"."+key, "."))
			}
		}
	case []any:
		for i, item := range v {
			v[i] = r.substitute(item, fmt.Sprintf("%s[%d]", path, i))
		}
	case string:
		return r.expand(v, path)
	}
	return v
}

var (
	home        = regexp.MustCompile(`^\$(HOME|\{HOME\})/`)
	withDefault = regexp.MustCompile(`^(\w+):?[-=](.*)$`)
)

func (r *reading) expand(s, path string) string {
	complete := true
	s = os.Expand(home.ReplaceAllLiteralString(s, "~/"), func(name string) string {
		m := withDefault.FindStringSubmatch(name)
		if m != nil {
			name = m[1]
		}
		switch value := os.Getenv(name); {
		case name == "$":
			return name
		case value != "":
			r.Note("$" + name + " is replaced with its value in your environment.")
			return value
		case m != nil && !strings.Contains(m[2], "$"):
			r.Note("$" + name + " is not set, so the file's default is used.")
			return m[2]
		}
		complete = false
		r.Leave(path, "set $"+name+" and import again")
		return ""
	})
	if !complete {
		return ""
	}
	return s
}

func k0sctlHost(h tree) draft.Host {
	host := draft.Host{Name: strings.ToLower(h.text("hostname"))}
	installFlags(h, &host)
	switch role, untainted := h.text("role"), h.yes("noTaints"); {
	case role == "worker":
		host.Roles = []inventory.Role{inventory.Worker}
	case role == "single", strings.HasSuffix(role, "+worker") && untainted:
		host.Roles = []inventory.Role{inventory.ControlPlane, inventory.Worker}
	case slices.Contains([]string{"controller", "server"}, strings.TrimSuffix(role, "+worker")): // muster's are nodes with a taint
		host.Roles = []inventory.Role{inventory.ControlPlane}
	case role != "":
		host.Roles = []inventory.Role{inventory.Role(role)} // which is reported as a fault
	}
	for _, kind := range []string{"ssh", "openSSH"} {
		if s := h.section(kind); len(s) > 0 {
			host.SSH = draft.SSH{Host: s.text("address"), Port: s.number("port"), User: s.text("user"), Key: s.text("keyPath")}
			if b := s.section("bastion"); text(b["address"]) != "" {
				host.SSH.Bastion = bastionText(b.text("user"), b.text("address"), b.number("port"))
			}
			break
		}
	}
	if address := h.text("privateAddress"); address != "" || isAddress(host.SSH.Host) {
		host.Address = draft.Addresses{cmp.Or(address, host.SSH.Host)}
	}
	return host
}

// bastionText returns a bastion in the form of OpenSSH's ProxyJump.
func bastionText(user, address string, port int) string {
	if port != 0 && port != 22 {
		address = net.JoinHostPort(address, fmt.Sprint(port))
	}
	if user != "" {
		address = user + "@" + address
	}
	return address
}

// installFlags takes the labels and taints from the flags of `k0s install`.
func installFlags(h tree, host *draft.Host) {
	for _, flag := range h.texts("installFlags") {
		name, value := flag, "true"
		if i := strings.IndexAny(flag, "= "); i >= 0 {
			name, value = flag[:i], strings.Trim(flag[i+1:], `"' `)
		}
		switch {
		case name == "--labels" && name != flag:
			addLabels(host, texts(value))
		case name == "--taints" && name != flag:
			host.Taints = append(host.Taints, texts(value)...)
		case name == "--no-taints":
			h["noTaints"] = value
		case strings.HasPrefix(name, "-"):
			h["installFlags."+name] = true // named without its value, which can be secret
		}
	}
}

// k0s reads a ClusterConfig of k0s.
func (r *reading) k0s(doc tree, prefix string) {
	doc.take("apiVersion")
	doc.take("kind")
	if name := doc.text("metadata", "name"); name != "k0s" {
		r.cluster(name)
	}
	api, network := doc.section("spec", "api"), doc.section("spec", "network")
	port := cmp.Or(api.text("port"), apiPort)
	r.port(prefix+"spec.api.port", port)
	if external := api.text("externalAddress"); external != "" {
		r.Set(net.JoinHostPort(external, port), "api", "endpoint")
	}
	r.Set(api.texts("sans"), "api", "names")
	r.arguments(inventory.APIServer, api.take("extraArgs"))

	pods, services := []string{cmp.Or(network.text("podCIDR"), "10.244.0.0/16")}, []string{cmp.Or(network.text("serviceCIDR"), "10.96.0.0/12")}
	if stack := network.section("dualStack"); stack.yes("enabled") {
		pods, services = append(pods, stack.text("IPv6podCIDR")), append(services, stack.text("IPv6serviceCIDR"))
	}
	r.Set(masked(pods), "network", "pods")
	r.Set(masked(services), "network", "services")
	r.Set(network.text("clusterDomain"), "network", "domain")
	switch provider := cmp.Or(network.text("provider"), "kuberouter"); provider {
	case "custom":
		r.Set(inventory.CustomCNI, "network", "cni")
	default:
		r.Leave(prefix+"spec.network.provider: "+provider, "pods get flannel; `muster help network` explains how to install another network")
	}
	proxy := network.section("kubeProxy")
	r.proxy(proxy.text("mode"), proxy.yes("disabled"))

	r.arguments(inventory.ControllerManager, doc.take("spec", "controllerManager", "extraArgs"))
	r.arguments(inventory.Scheduler, doc.take("spec", "scheduler", "extraArgs"))
}

// proxy sets what carries Services. IPVS is what muster's own proxy uses.
func (r *reading) proxy(mode string, disabled bool) {
	switch {
	case disabled:
		r.Set(inventory.NoProxy, "network", "proxy")
		r.Note("network.proxy is none, so Services work only if the pod network implements them. flannel does not.")
	case mode == inventory.IPTables || mode == inventory.NFTables:
		r.Set(inventory.KubeProxy, "network", "proxy")
		r.Set(mode, "network", "kubeProxyMode")
	}
}

// arguments sets the arguments of a program: a mapping, or a list of names and values.
func (r *reading) arguments(program string, v any) {
	all, _ := asTree(v)
	if items, isList := v.([]any); isList {
		all = make(tree)
		for _, item := range items {
			if one, ok := asTree(item); ok {
				name := one.text("name")
				if all[name] != nil {
					r.Leave("the repeated argument "+name+" of "+program, "only its last value is used")
				}
				all[name] = one.take("value")
			}
		}
	}
	oidc := map[string]string{"oidc-issuer-url": "issuer", "oidc-client-id": "clientID", "oidc-username-claim": "usernameClaim", "oidc-groups-claim": "groupsClaim"}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		value := all[name]
		if text(value) == "" {
			r.Leave("the argument "+name+" of "+program, "it has no value")
		} else if key, isOIDC := oidc[name]; isOIDC {
			r.Set(text(value), "api", "oidc", key)
		} else {
			r.Set(text(value), "arguments", program, name)
		}
	}
}
