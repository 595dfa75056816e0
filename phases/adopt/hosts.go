// SPDX-License-Identifier: Apache-2.0

package adopt

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

func (n Node) addresses() []string {
	var list []string
	for _, a := range n.Status.Addresses {
		if a.Type == "InternalIP" {
			list = append(list, a.Address)
		}
	}
	return list
}

func node(s subject) []string {
	var n diagnose.Node
	n.Status.Conditions = s.node.Status.Conditions
	has := s.node.addresses()
	return slices.Concat(
		when(!n.Ready() || !s.kubeadm.Runs, "it is not Ready"),
		when(len(has) > 0 && has[0] != s.host.Address.String(), "its node has another address: write address: [%s]", strings.Join(has, ", ")),
	)
}

func otherNodes(s subject) []string {
	var found []string
	for _, n := range s.objects.Nodes {
		_, listed := s.c.Host(n.Metadata.Name)
		found = append(found, when(!listed, "%s (%s)", n.Metadata.Name, strings.Join(n.addresses(), ", "))...)
	}
	return found
}

func roles(s subject) []string {
	serves, member := s.kubeadm.Has(inventory.APIServer), s.kubeadm.Has(facts.Etcd)
	tainted := slices.ContainsFunc(s.node.Spec.Taints, func(t struct{ Key string }) bool { return t.Key == templates.ControlPlaneTaint().Key })
	switch {
	case serves && !member:
		return []string{"its API server uses an external etcd: " + s.kubeadm.Arguments[inventory.APIServer]["etcd-servers"]}
	case !serves:
		return when(member || s.host.Has(inventory.ControlPlane) || s.host.Has(inventory.Etcd), "it has no API server: write roles: [worker]")
	case !tainted && !s.host.Has(inventory.Worker):
		return []string{"it is a control plane that takes pods: write roles: [control-plane, etcd, worker]"}
	}
	return when(!s.host.Has(inventory.ControlPlane) || !s.host.Has(inventory.Etcd), "it is a control plane: write the roles control-plane and etcd")
}

// minor returns the minor version of a release, such as 1.37; "" if the text is none.
func minor(release string) string {
	v, err := version.ParseGeneric(release)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%d.%d", v.Major(), v.Minor())
}

// older reports whether a release is older than another one, or one of them is not known.
func older(release, than string) bool {
	a, errA := version.ParseGeneric(release)
	b, errB := version.ParseGeneric(than)
	return errA != nil || errB != nil || a.LessThan(b)
}

func versions(s subject) []string {
	kubelet, want := s.node.Status.NodeInfo.KubeletVersion, minor(s.c.Kubernetes)
	found := when(minor(kubelet) != want, "its kubelet has %s, and the inventory %s", kubelet, s.c.Kubernetes)
	if tag := s.kubeadm.APIServerTag; s.kubeadm.Has(inventory.APIServer) && minor(tag) != want {
		found = append(found, fmt.Sprintf("its API server has %s, and the inventory %s", tag, s.c.Kubernetes))
	}
	return found
}

// first returns the facts of the first control plane of kubeadm, with which the others are compared.
func (s subject) first() (string, *facts.Kubeadm) {
	for _, h := range s.c.Hosts {
		if k := s.c.Facts[h.Name].Kubeadm; k.Has(inventory.APIServer) {
			return h.Name, k
		}
	}
	return s.host.Name, s.kubeadm
}

func keys(s subject) []string {
	found := slices.Clone(s.kubeadm.Unusable)
	name, first := s.first()
	for _, ca := range slices.Sorted(maps.Keys(s.kubeadm.Authorities)) {
		other, has := first.Authorities[ca]
		found = append(found, when(has && other != s.kubeadm.Authorities[ca], "%s differs from that of %s", ca.CertFile(), name)...)
	}
	return found
}

func encrypted(s subject) []string {
	e := s.kubeadm.Encryption
	if e.Problem != "" {
		return []string{e.Path + ": " + e.Problem}
	}
	name, first := s.first()
	return when(s.kubeadm.Has(inventory.APIServer) && e.Hash != first.Encryption.Hash, "its keys differ from those of %s", name)
}

func members(s subject) []string {
	e := s.kubeadm.Etcd
	if !s.kubeadm.Has(facts.Etcd) || e.Problem != "" {
		return when(e.Problem != "", "%s", e.Problem)
	}
	oldest := etcd.OldestUpgradable(minor(s.etcd))
	found := slices.Concat(
		when(minor(e.Version) != minor(s.etcd) && older(e.Version, oldest), "it has etcd %s, and the bundle's %s needs %s or later", e.Version, s.etcd, oldest),
		when(!older(e.Version, oldest) && older(minor(s.etcd), minor(e.Version)), "it has etcd %s, which is newer than the bundle's %s", e.Version, s.etcd),
	)
	for _, m := range e.Members {
		h, _ := s.c.Host(m.Name)
		right := h.Has(inventory.Etcd) && !m.IsLearner && slices.Equal(m.PeerURLs, []string{etcdURL(h.Address, units.EtcdPeerPort)})
		found = append(found, when(!right, "the member %q at %s is not a voting member on a host of that name and address", m.Name, strings.Join(m.PeerURLs, ", "))...)
	}
	return found
}

func etcdURL(a netip.Addr, port uint16) string {
	return "https://" + netip.AddrPortFrom(a, port).String()
}

func freePorts(s subject) []string {
	ports := []int{templates.LocalAPIPort}
	if s.host.Has(inventory.ControlPlane) {
		ports = append(ports, templates.SignerPort)
	}
	var found []string
	for _, port := range ports {
		found = append(found, when(slices.Contains(s.facts.Listening, port), "port %d is in use", port)...)
	}
	for _, vip := range texts(s.c.API.VIP) {
		found = append(found, when(slices.Contains(s.facts.Addresses, vip), "it has the address %s of api.vip", vip)...)
	}
	return found
}

func certificateNames(s subject) []string {
	missing := slices.DeleteFunc(slices.Clone(s.kubeadm.Names), func(name string) bool { return slices.Contains(s.names, name) })
	return when(len(missing) > 0 && s.names != nil, "write api: {names: [%s]}", strings.Join(missing, ", "))
}

func staticPods(s subject) []string {
	if s.kubelet["staticPodPath"] == templates.StaticPodsDir {
		return nil
	}
	return s.kubeadm.OtherPods
}

func kubeletCertificates(s subject) []string {
	return when(s.kubeadm.Kubelet["serverTLSBootstrap"] == "true", "serverTLSBootstrap: true")
}

func cgroupDriver(s subject) []string { return when(Restarts(s.facts), "cgroupfs") }

// reserved finds nodes whose pods request or use more than the kubelet would allocate. If kubeadm's kubelet
// reserves something too, the check kubelet-settings has the inventory keep that.
func reserved(s subject) []string {
	var requested Resources
	for _, p := range s.objects.Pods {
		if p.Spec.NodeName != s.host.Name {
			continue
		}
		for _, c := range p.Spec.Containers {
			requested.CPU.Add(c.Resources.Requests.CPU)
			requested.Memory.Add(c.Resources.Requests.Memory)
		}
	}
	if used := *resource.NewQuantity(int64(s.kubeadm.PodsMiB)<<20, resource.BinarySI); used.Cmp(requested.Memory) > 0 {
		requested.Memory = used // the kubelet limits the memory of all pods together
	}
	var found []string
	for _, r := range []struct {
		name           string
		requested, has resource.Quantity
	}{{"cpu", requested.CPU, s.node.Status.Allocatable.CPU}, {"memory", requested.Memory, s.node.Status.Allocatable.Memory}} {
		key := "kubeReserved." + r.name
		more, err := resource.ParseQuantity(s.kubelet[key])
		if err != nil || s.kubeadm.Kubelet[key] != "" {
			continue
		}
		more.Add(r.requested)
		found = append(found, when(more.Cmp(r.has) > 0, "pods need %s of %s %s, and muster reserves %s", &r.requested, &r.has, r.name, s.kubelet[key])...)
	}
	return found
}
