// SPDX-License-Identifier: Apache-2.0

package service_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
)

const noAnswer, refused = "no answer", "connection refused"

// pod is a pod with the ports on which its programs listen.
type pod struct {
	workload.Pod
	listens []service.Socket
	silent  bool // drops packets
}

// world is a cluster in memory with nodes n-1 to n-3 and the Service shop/web, whose pods run on
// n-1 and n-2. EndpointSlices, DNS records, what the proxies have and which connections work
// follow from the objects, as in a cluster.
type world struct {
	t              *testing.T
	web            *service.Service
	services       []*service.Service
	pods           []*pod
	policies       []string
	client         *workload.Pod     // of namespace front, from which connections are tried
	clientPolicies string            // of that namespace
	clientDNS      bool              // they allow it
	lists          map[string]string // other lists, by resource, as JSON
	tainted        string            // a node that takes no ordinary pods

	// What is wrong, by node.
	down, proxierStopped, proxierStale, kernelLacks, forwardsNothing, dropsServices, dropsNodePorts, dnsSilent, dnsSilentInPods map[string]bool

	apart             [2]string // packets from the first node to pods of the second one are lost
	controllerStopped bool      // EndpointSlices are those of no pod
	otherProxy        bool
	taken             string // an address that another Service has
	record            string // what DNS has instead
	names             *diagnose.Finding
	enforced          bool // policies are
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{t: t, lists: map[string]string{"namespaces": `{"metadata": {"name": "shop"}}`}, enforced: true}
	for _, m := range []*map[string]bool{
		&w.down, &w.proxierStopped, &w.proxierStale, &w.kernelLacks, &w.forwardsNothing, &w.dropsServices, &w.dropsNodePorts, &w.dnsSilent, &w.dnsSilentInPods,
	} {
		*m = map[string]bool{}
	}
	w.web = &service.Service{Metadata: kube.Meta{Namespace: "shop", Name: "web"}}
	w.web.Spec.Type, w.web.Spec.ClusterIP, w.web.Spec.Selector = "NodePort", "10.96.12.7", map[string]string{"app": "web"}
	w.web.Spec.Ports = []service.Port{{Protocol: "TCP", Port: 80, NodePort: 30080, TargetPort: "http"}}
	w.services = []*service.Service{w.web}
	w.add("web-1", "n-1", "10.244.1.7")
	w.add("web-2", "n-2", "10.244.2.4")
	return w
}

// add starts a pod that listens on port 8080.
func (w *world) add(name, node, address string) {
	p := &pod{listens: []service.Socket{{Network: "tcp", At: netip.MustParseAddrPort("[::]:8080")}}}
	p.Metadata.Meta = kube.Meta{Namespace: "shop", Name: name, UID: "uid-" + name, Labels: map[string]string{"app": "web"}}
	p.Spec.NodeName, p.Status.PodIP, p.Status.Phase = node, address, "Running"
	p.Spec.Containers = []workload.ContainerSpec{{Name: "web", Ports: []workload.ContainerPort{{Name: "http", Protocol: "TCP", ContainerPort: 8080}}}}
	p.Status.Conditions = kube.Conditions{{Type: "PodScheduled", Status: "True"}, {Type: "Ready", Status: "True"}}
	w.pods = append(w.pods, p)
}

// unready puts pods into a state of their container.
func (w *world) unready(status string) {
	for _, p := range w.pods {
		p.Status.Conditions = nil
		if err := json.Unmarshal([]byte(status), &p.Status); err != nil {
			w.t.Fatal(err)
		}
	}
}

func (w *world) ready(p *pod) bool { return p.Ready() && !p.Metadata.Deleting() }

func selected(labels, selector map[string]string) bool {
	for name, value := range selector {
		if labels[name] != value {
			return false
		}
	}
	return len(selector) > 0
}

// backend is a pod's port behind a port of the Service.
type backend struct {
	pod     *pod
	port    service.SlicePort
	address netip.AddrPort
}

// backends are those of the pods that the Service selects.
func (w *world) backends() []backend {
	var all []backend
	for _, p := range w.pods {
		if !selected(p.Metadata.Labels, w.web.Spec.Selector) || w.controllerStopped {
			continue
		}
		for _, port := range w.web.Spec.Ports {
			number := uint16(0)
			_, _ = fmt.Sscan(string(port.TargetPort), &number) // a name is looked for below
			for _, c := range p.Spec.Containers[0].Ports {
				if c.Name == string(port.TargetPort) && c.Protocol == port.Protocol {
					number = c.ContainerPort
				}
			}
			if number != 0 {
				all = append(all, backend{p, service.SlicePort{Name: port.Name, Protocol: port.Protocol, Port: number},
					netip.AddrPortFrom(netip.MustParseAddr(p.Status.PodIP), number)})
			}
		}
	}
	return all
}

// slices are those of the pods that the Service selects, with the ports that they have.
func (w *world) slices() []service.Slice {
	var all []service.Slice
	for _, p := range w.pods {
		if !selected(p.Metadata.Labels, w.web.Spec.Selector) || w.controllerStopped {
			continue
		}
		ready, serving, ends := w.ready(p), p.Ready(), p.Metadata.Deleting()
		e := service.SliceEndpoint{Addresses: []string{p.Status.PodIP}, NodeName: p.Spec.NodeName}
		e.Conditions.Ready, e.Conditions.Serving, e.Conditions.Terminating = &ready, &serving, &ends
		e.TargetRef.Name, e.TargetRef.UID = p.Metadata.Name, p.Metadata.UID
		s := service.Slice{Endpoints: []service.SliceEndpoint{e}}
		for _, b := range w.backends() {
			if b.pod == p {
				s.Ports = append(s.Ports, b.port)
			}
		}
		all = append(all, s)
	}
	return all
}

// Get is the API server.
func (w *world) Get(_ context.Context, target string) ([]byte, error) {
	u, err := url.Parse(target)
	if err != nil {
		return nil, err
	}
	resource, query := path.Base(u.Path), u.Query()
	var items []any
	switch resource {
	case "services":
		for _, s := range w.services {
			in := strings.Contains(u.Path, "/namespaces/"+s.Metadata.Namespace+"/") || u.Path == "/api/v1/services"
			if in && query.Get("fieldSelector") == "metadata.name="+s.Metadata.Name {
				items = append(items, s)
			}
		}
	case "pods":
		for _, p := range w.pods {
			if labels := strings.Split(query.Get("labelSelector"), "="); p.Metadata.Labels[labels[0]] == labels[1] {
				items = append(items, p.Pod)
			}
		}
	case "endpointslices":
		for _, s := range w.slices() {
			items = append(items, s)
		}
	case "nodes":
		return []byte(fmt.Sprintf(`{"items": [{"metadata": {"name": %q}, "spec": {"taints": [{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}]}}]}`, w.tainted)), nil
	case "networkpolicies":
		if strings.Contains(u.Path, "/namespaces/front/") {
			return []byte(`{"items": [` + w.clientPolicies + `]}`), nil
		}
		return []byte(`{"items": [` + strings.Join(w.policies, ",") + `]}`), nil
	default:
		if resource == "namespaces" && query.Get("fieldSelector") != "metadata.name=shop" {
			return []byte(`{}`), nil
		}
		return []byte(`{"items": [` + w.lists[resource] + `]}`), nil
	}
	return json.Marshal(map[string]any{"items": items})
}

// Names is part of service.Hosts.
func (w *world) Names(context.Context) *diagnose.Finding { return w.names }

// Try is a node with a test pod.
func (w *world) Try(_ context.Context, node string, aims service.Aims) (service.Seen, error) {
	if w.down[node] {
		return service.Seen{}, errors.New("reach 192.0.2.3:22: no answer")
	}
	var pod *service.Tried
	if aims.TestPod || w.client != nil && aims.Client == w.client.Metadata.UID {
		tried := w.try(node, true, aims)
		pod = &tried
	}
	seen := service.Seen{Host: w.try(node, false, aims), Pod: pod, Open: map[string][]service.Socket{}, Proxier: w.proxier(node)}
	for _, p := range w.pods {
		if slices.Contains(aims.Pods, p.Metadata.UID) {
			seen.Open[p.Metadata.UID] = p.listens
		}
	}
	return seen, nil
}

func (w *world) try(node string, fromPod bool, aims service.Aims) service.Tried {
	var t service.Tried
	switch {
	case w.proxierStopped[node] || w.dnsSilent[node] || fromPod && (w.dnsSilentInPods[node] || w.clientPolicies != "" && !w.clientDNS):
		t.Silent = noAnswer
	case w.record == "none":
		t.NoName = true
	case w.record != "":
		t.Addresses = []netip.Addr{netip.MustParseAddr(w.record)}
	case w.web.Spec.ClusterIP == "None":
		for _, p := range w.pods {
			t.Addresses = append(t.Addresses, netip.MustParseAddr(p.Status.PodIP))
		}
	default:
		t.Addresses = []netip.Addr{netip.MustParseAddr(w.web.Spec.ClusterIP)}
	}
	for _, target := range aims.Targets {
		t.Targets = append(t.Targets, w.connect(node, fromPod, target))
	}
	return t
}

// serving are the backends that a node's proxy uses.
func (w *world) serving(node string, local bool) []backend {
	return slices.DeleteFunc(w.backends(), func(b backend) bool { return !w.ready(b.pod) || local && b.pod.Spec.NodeName != node })
}

func (w *world) connect(node string, fromPod bool, target service.Target) string {
	for i := range 3 { // a NodePort
		if at := fmt.Sprintf("n-%d", i+1); target.At.Addr() == netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)}) {
			if w.dropsNodePorts[at] || w.down[at] {
				return noAnswer
			}
			return w.balance(at, node, fromPod, w.web.Spec.ExternalTrafficPolicy == "Local")
		}
	}
	if target.At.Addr().String() == w.web.Spec.ClusterIP {
		if w.dropsServices[node] {
			return noAnswer
		}
		return w.balance(node, node, fromPod, w.web.Spec.InternalTrafficPolicy == "Local")
	}
	for _, p := range w.pods {
		if p.Status.PodIP == target.At.Addr().String() {
			return w.arrive(node, fromPod, p, target)
		}
	}
	return noAnswer
}

func (w *world) balance(proxy, node string, fromPod, local bool) string {
	to := w.serving(proxy, local)
	switch {
	case w.proxierStopped[proxy], local && len(to) == 0:
		return noAnswer
	case len(to) == 0:
		return refused
	}
	return w.arrive(node, fromPod, to[0].pod, service.Target{Network: strings.ToLower(to[0].port.Protocol), At: to[0].address})
}

// arrive is a connection to a pod's own address.
func (w *world) arrive(node string, fromPod bool, p *pod, target service.Target) string {
	switch {
	case p.silent, w.apart == [2]string{node, p.Spec.NodeName}, fromPod && (w.forwardsNothing[node] || w.enforced && len(w.policies) > 0 || w.clientPolicies != ""):
		return noAnswer
	case slices.ContainsFunc(p.listens, func(s service.Socket) bool {
		return s.Network == target.Network && s.At.Port() == target.At.Port() &&
			(s.At.Addr() == target.At.Addr() || s.At.Addr() == netip.IPv6Unspecified() || s.At.Addr().IsUnspecified() && target.At.Addr().Is4())
	}):
		return ""
	}
	return refused
}

func (w *world) proxier(node string) service.Proxier {
	switch {
	case w.otherProxy:
		return service.Proxier{Other: true}
	case w.proxierStopped[node]:
		return service.Proxier{Finding: &diagnose.Finding{Fault: "unit-down", Link: "unit", Says: "muster-proxier.service does not run (failed)", Remedy: "run `muster apply`"}}
	case w.proxierStale[node]:
		return service.Proxier{}
	}
	var all []service.Frontend
	for kind, policy := range map[string]string{"ClusterIP": w.web.Spec.InternalTrafficPolicy, "NodePort": w.web.Spec.ExternalTrafficPolicy} {
		f := service.Frontend{Frontend: w.web.Spec.ClusterIP + ":80/tcp", Service: "shop/web", Kind: kind, TrafficPolicy: policy}
		for _, b := range w.serving(node, policy == "Local") {
			weight := uint32(1)
			f.Endpoints = append(f.Endpoints, struct {
				Address      string
				Used         bool
				KernelWeight *uint32
			}{b.address.String(), true, &weight})
			if w.kernelLacks[node] {
				f.Endpoints[len(f.Endpoints)-1].KernelWeight = nil
			}
		}
		all = append(all, f)
	}
	if w.taken != "" {
		all = append(all, service.Frontend{Frontend: w.taken, Service: "shop/old", Kind: "load balancer"})
	}
	return service.Proxier{Frontends: all}
}

// from has connections tried from the pod front/app-1 on n-1.
func (w *world) from() {
	w.client = &workload.Pod{Metadata: kube.ManagedMeta{Meta: kube.Meta{Namespace: "front", Name: "app-1", UID: "uid-app-1", Labels: map[string]string{"app": "frnt"}}}}
	w.client.Spec.NodeName = "n-1"
}

// confine lets that pod only use DNS.
func (w *world) confine() {
	w.from()
	w.clientDNS, w.clientPolicies = true, `{"metadata": {"name": "no-egress"}, "spec": {"podSelector": {}, "policyTypes": ["Egress"]}}`
}

// diagnose follows the way to shop/web.
func (w *world) diagnose() service.Report {
	w.t.Helper()
	c := service.Cluster{API: w, Hosts: w, DNS: netip.MustParseAddrPort("10.96.0.10:53"), Domain: "cluster.local", Client: w.client}
	for i := range 3 {
		c.Nodes = append(c.Nodes, service.Address{Name: fmt.Sprintf("n-%d", i+1), At: netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)})})
	}
	r, err := service.Diagnose(w.t.Context(), c, "shop", "web")
	if err != nil {
		w.t.Fatal(err)
	}
	return r
}
