// SPDX-License-Identifier: Apache-2.0

package adopt

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/templates"
)

// subject is a node of kubeadm with everything that the checks need.
type subject struct {
	c       phases.Cluster
	objects *Objects
	etcd    string // the bundle's version
	host    inventory.Host
	facts   facts.Facts
	kubeadm *facts.Kubeadm
	node    Node
	// kubelet and names are the configuration of muster's kubelet, and the names of its API server.
	kubelet map[string]string
	names   []string
}

// kind is how serious a check's findings are.
type kind int

const (
	fatal   kind = iota // the adoption would break the cluster
	loss                // a setting would be lost, which the operator may accept
	warning             // the operator should know
)

// check is a row of the table of checks. judge returns what it finds; one of the whole cluster runs for the first control plane only.
type check struct {
	name           string
	kind           kind
	whole          bool
	judge          func(subject) []string
	wanted, remedy string
}

// allNodes is the name of the check that also runs when an adoption continues.
const allNodes = "other-nodes"

// notNode is the check of hosts that no other one can judge.
func notNode() check {
	return check{"kubeadm-node", fatal, false, node, "hosts that are nodes of the kubeadm cluster and Ready, with their names and addresses",
		"correct the inventory, or repair the node. Leave new hosts out until the cluster is adopted, and add them with `muster join`"}
}

func checks() []check {
	return []check{
		notNode(),
		{allNodes, fatal, true, otherNodes, "all nodes in the inventory", "add them, or delete those that no longer exist with `kubectl delete node`"},
		{"roles", fatal, false, roles, "the roles that the host has, with etcd on each control plane", "correct the inventory. An external etcd has to be moved to the control planes first"},
		{"versions", fatal, false, versions, "the minor version of Kubernetes of the inventory on all nodes", "write the cluster's version, or complete the upgrade with kubeadm first; muster can upgrade afterwards"},
		{"identity", fatal, false, identity, "the networks, addresses, directories and keys that muster uses", "correct the inventory where it has a key for that; otherwise change the cluster first"},
		{"keys", fatal, false, keys, "the same CAs and key of service accounts, with their private keys, on all control planes", "copy the missing files there: muster signs certificates itself, and does not work with an external CA"},
		{"encryption", fatal, false, encrypted, "no encryption in etcd, or the same local keys for Secrets on all control planes", "change the configuration and write all objects again (https://kubernetes.io/docs/tasks/administer-cluster/decrypt-data/)"},
		{"etcd", fatal, false, members, "a healthy member on each control plane, of a version that the bundle's can replace", "repair etcd, or change the image in /etc/kubernetes/manifests/etcd.yaml, one host at a time"},
		{"runtime", fatal, false, runtime, "containerd with its usual directories, for Kubernetes only, and not newer than the bundle's", "change the node first, or remove it and add it with `muster join` afterwards"},
		{"network", fatal, true, network, "the cluster's pod network, service proxy and DNS address", "write these values; `muster apply` can change the backend and the proxy afterwards"},
		{"node-network", fatal, false, nodeNetwork, "pods with addresses of network.pods, and flannel alone, on the node's address, with a firewall that forwards", "correct the inventory; with network: {cni: custom} the pod network stays as it is"},
		{"free-ports", fatal, false, freePorts, "no other program on the ports and addresses of muster's services", "stop the program, which ss -ltnp shows; set api.vip after the adoption"},
		{"certificate-names", loss, false, certificateNames, "all names of the API server in its new certificate", "add them to the inventory: clients that use them would fail"},
		{"arguments", loss, false, arguments, "all arguments of kubeadm's components in the inventory", "add them under `arguments`; `muster inventory check` tells you which ones have an inventory key instead. Accept the rest with --ignore"},
		{"kubelet-settings", loss, false, kubeletSettings, "all settings of the kubelet in the inventory", "write them below `kubelet`, for all hosts or for one"},
		{"runtime-settings", loss, false, runtimeSettings, "no settings of containerd that muster's configuration lacks", "write registries below `registries`; files in /etc/containerd/certs.d stay in use. Write other runtimes and settings below `containerd`; then accept this with --ignore"},
		{"static-pods", loss, false, staticPods, "no other static pods than kubeadm's", "keep them with kubelet: {staticPodPath: " + templates.StaticPodsDir + "}; otherwise they end"},
		{"kubelet-certificates", loss, false, kubeletCertificates, "no clients that verify kubelets with the cluster's CA", "kubelets get certificates of " + phases.PKI(pki.KubeletServing.CertFile()) + ": pods get that CA with their service account: restart programs such as metrics-server and Prometheus after the adoption"},
		{"corefile", loss, true, corefile, "kubeadm's configuration of CoreDNS", "muster replaces the ConfigMap coredns: write these settings below `dns`; then accept this with --ignore"},
		{"reserved", loss, false, reserved, "room for the node's pods beside what muster reserves for the host", "move some pods, or reserve less with kubelet: {kubeReserved: {cpu: ..., memory: ...}}: when the kubelet starts, it evicts the pods that do not fit"},
		{"cgroup-driver", warning, false, cgroupDriver, "the cgroup driver systemd", "the node's pods cannot keep running: muster drains the node if there is another worker, and restarts the remaining pods"},
		{"endpoint", warning, true, endpoint, "the cluster's controlPlaneEndpoint as api.endpoint", "write it if `muster kubeconfig` should use it; existing kubeconfigs keep working"},
		{"external-ips", warning, true, externalIPs, "no Services with externalIPs, or api: {externalIPs: true}", "they keep working, but the API server will refuse new addresses"},
	}
}

func (c check) severity() fault.Severity {
	if c.kind == warning {
		return preflight.Warning
	}
	return preflight.Error
}

// Explain describes the checks whose errors can be ignored.
func Explain() []preflight.Explanation {
	var list []preflight.Explanation
	for _, c := range checks() {
		if c.kind == loss {
			list = append(list, preflight.Explanation{Name: c.name, Severity: c.severity(), Wanted: c.wanted, Remedy: c.remedy})
		}
	}
	return list
}

// findings returns one finding with the first of many texts, or none.
func (c check) findings(host string, texts, ignore []string) []preflight.Finding {
	const most = 20
	if len(texts) == 0 {
		return nil
	}
	if more := len(texts) - most; more > 0 {
		texts = append(texts[:most:most], fmt.Sprintf("and %d more", more))
	}
	f := preflight.Finding{Host: host, Check: c.name, Severity: c.severity(), Measured: strings.Join(texts, "; "), Wanted: c.wanted, Remedy: c.remedy}
	if c.kind == loss && slices.Contains(ignore, c.name) {
		f.Severity = preflight.Warning
	}
	return []preflight.Finding{f}
}

// Check returns what is in the way of an adoption, or lost by it. Once it has begun, or without objects, Check
// only compares the hosts with the nodes. etcd is the bundle's version. The errors
// of checks of Explain that are in ignore are warnings.
func Check(c phases.Cluster, objects *Objects, etcd string, ignore []string) ([]preflight.Finding, error) {
	install, err := all.Plan(c)
	if err != nil {
		return nil, err
	}
	byHost := make(map[string]step.List)
	for _, t := range install.Tasks {
		byHost[t.Host] = append(byHost[t.Host], t.Steps...)
	}
	begun := slices.ContainsFunc(c.Hosts, func(h inventory.Host) bool { return c.Facts[h.Name].Adopting })
	var found []preflight.Finding
	for _, h := range c.Hosts {
		s := subject{c: c, objects: objects, etcd: etcd, host: h, facts: c.Facts[h.Name], kubeadm: c.Facts[h.Name].Kubeadm}
		if text := s.identify(); text != "" {
			found = append(found, notNode().findings(h.Name, []string{text}, nil)...)
			continue
		}
		if objects == nil {
			continue
		}
		if err := s.readWanted(byHost[h.Name]); err != nil {
			return nil, err
		}
		for _, one := range checks() {
			if (!one.whole || h.Name == c.ControlPlane().Name) && (!begun || one.name == allNodes) {
				found = append(found, one.findings(h.Name, one.judge(s), ignore)...)
			}
		}
	}
	return found, nil
}

// identify finds the host's node, and returns why there is none.
func (s *subject) identify() string {
	switch {
	case s.objects == nil && s.facts.Cluster != "":
		return ""
	case s.kubeadm == nil:
		return "it was not installed with kubeadm"
	case s.objects == nil && s.host.Has(inventory.ControlPlane) && !s.kubeadm.Has(inventory.APIServer):
		return "it is not a control plane"
	case s.objects == nil:
		return ""
	}
	for _, n := range s.objects.Nodes {
		if n.Metadata.Name == s.host.Name {
			s.node = n
			return ""
		}
	}
	for _, n := range s.objects.Nodes {
		if slices.Contains(n.addresses(), s.host.Address.String()) {
			return "its node has another name: write name: " + n.Metadata.Name
		}
	}
	return "the cluster has no such node"
}

// readWanted takes from the steps of an install what the checks compare with.
func (s *subject) readWanted(steps step.List) error {
	for _, one := range steps {
		if f, _ := one.(step.File); f.Path == templates.KubeletConfigPath {
			var document map[string]any
			if err := yaml.Unmarshal([]byte(f.Data), &document); err != nil {
				return fmt.Errorf("configuration of the kubelet of %s: %w", s.host.Name, err)
			}
			s.kubelet = facts.Flatten(document)
		}
		if c, _ := one.(certstep.Certificate); c.Request.Name == pki.APIServer(nil, nil).Name {
			s.names = append(slices.Clone(c.Request.DNSNames), texts(c.Request.IPs)...)
		}
	}
	return nil
}

// AsInstalled returns the facts for preflight's checks, without what an adoption takes over.
func AsInstalled(inv inventory.Inventory, found map[string]facts.Facts) map[string]facts.Facts {
	found = maps.Clone(found)
	for name, f := range found {
		if f.Kubeadm == nil {
			continue
		}
		if f.Cluster == "" {
			f.Cluster = inv.Cluster
		}
		f.Left, f.CustomCNI, f.Firewall.Left = nil, nil, nil
		replaced := []string{templates.KubeletService, templates.ContainerdService}
		f.Foreign = slices.DeleteFunc(slices.Clone(f.Foreign), func(unit string) bool { return slices.Contains(replaced, unit) })
		f.DropIns = slices.DeleteFunc(slices.Clone(f.DropIns), func(d facts.DropIn) bool {
			return slices.ContainsFunc(replaced, func(unit string) bool { return overrides(d, unit) })
		})
		found[name] = f
	}
	return found
}

// when returns a text if a condition holds.
func when(holds bool, format string, args ...any) []string {
	if !holds {
		return nil
	}
	return []string{fmt.Sprintf(format, args...)}
}

func texts[T netip.Addr | netip.Prefix](values []T) []string {
	var list []string
	for _, v := range values {
		list = append(list, fmt.Sprint(v))
	}
	return list
}
