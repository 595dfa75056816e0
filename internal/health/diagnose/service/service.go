// SPDX-License-Identifier: Apache-2.0

// Package service follows the way to a Kubernetes Service: its name in DNS, the Service, its pods
// and EndpointSlices, network policies, the service proxy of each node, and real connections from
// each node and from a pod on it. What a broken link breaks after it is no finding of its own, so
// the first finding is the cause.
package service

import (
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
)

// Cluster is where a Service is.
type Cluster struct {
	API    objects.Getter
	Hosts  Hosts
	Nodes  []Address // that test
	DNS    netip.AddrPort
	Domain string // cluster.local
	// Client is a pod from which connections are tried, instead of from a test pod on each node.
	Client *workload.Pod
}

// Address is a node with its address.
type Address struct {
	Name string
	At   netip.Addr
}

// Hosts tests from nodes.
type Hosts interface {
	// Try tests a Service from a node. An error is why the node cannot.
	Try(ctx context.Context, node string, aims Aims) (Seen, error)
	// Names returns why the cluster's DNS does not answer, or nil if that is not known.
	Names(ctx context.Context) *diagnose.Finding
}

// view is a Service with all that is known about it.
type view struct {
	Cluster
	service  Service
	slices   []Slice
	pods     []workload.Pod
	warnings map[string][]string // about pods
	policies []Policy
	cluster  map[string]diagnose.Node
	ends     []endpoint // that get connections
	nodes    []*node
	// egress are the policies that restrict to what the client connects.
	egress []string
	// restricted are the policies that keep test pods from the endpoints; nil if none does.
	restricted *restriction
	report     Report
	link       string // that is checked
}

// Diagnose follows the way to a Service. It returns an error if the API server does not answer.
func Diagnose(ctx context.Context, c Cluster, namespace, name string) (Report, error) {
	v := &view{Cluster: c}
	v.service.Metadata = kube.Meta{Namespace: namespace, Name: name}
	v.report = Report{Schema: "muster/service/v1", Service: namespace + "/" + name, Links: []Link{}, Findings: []diagnose.Finding{}, Nodes: []Node{}}
	services, err := objects.List[Service](ctx, c.API, kube.In(kube.Services, namespace), objects.Named(name))
	if err != nil {
		return v.report, err
	}
	if len(services) == 0 {
		v.check(ctx, "Service", v.absent)
		return v.report, nil
	}
	v.service = services[0]
	if err := v.read(ctx); err != nil {
		return v.report, err
	}
	v.ask(ctx)
	v.check(ctx, "DNS", v.dns)
	v.check(ctx, "Service", v.itself)
	if !v.service.alias() {
		v.check(ctx, "pods", v.backends)
		v.check(ctx, "endpoints", v.published)
		v.check(ctx, "policies", v.allowed)
		v.check(ctx, "proxier", v.proxied)
		v.check(ctx, "connections", v.connected)
	}
	for _, n := range v.nodes {
		v.report.Nodes = append(v.report.Nodes, v.row(n))
	}
	v.report.Works = len(v.report.Findings) == 0
	return v.report, nil
}

// check adds a link to the report. It is broken if the check has findings.
func (v *view) check(ctx context.Context, name string, check func(context.Context) (State, string)) {
	v.link = name
	before := len(v.report.Findings)
	state, says := check(ctx)
	if len(v.report.Findings) > before {
		state = Broken
		if says == "" {
			says = v.report.Findings[before].Says
		}
	}
	v.report.Links = append(v.report.Links, Link{name, state, says})
}

// mostEvidence is how many lines of evidence a finding has.
const mostEvidence = 5

// found adds a finding. Several of one fault are one finding, with the others as its evidence.
func (v *view) found(f *diagnose.Finding, nodes ...string) {
	f.Link = v.link
	f.Remedy = strings.NewReplacer("NAMESPACE", v.service.Metadata.Namespace, "SERVICE", v.service.Metadata.Name).Replace(f.Remedy)
	i := slices.IndexFunc(v.report.Findings, func(have diagnose.Finding) bool { return have.Fault == f.Fault && have.Link == f.Link })
	if i < 0 {
		v.report.Findings = append(v.report.Findings, f.On(nodes...))
		return
	}
	have := &v.report.Findings[i]
	if have.Says != f.Says && !slices.Contains(have.Evidence, f.Says) && len(have.Evidence) < mostEvidence {
		have.Evidence = append(have.Evidence, f.Says)
	}
	for _, name := range nodes {
		if !slices.Contains(have.Nodes, name) {
			have.Nodes = append(have.Nodes, name)
		}
	}
}

// read reads what belongs to the Service. Slices are read after the pods, from which they are made.
func (v *view) read(ctx context.Context) (err error) {
	if v.service.alias() {
		return nil
	}
	namespace := v.service.Metadata.Namespace
	if selector := v.service.selector(); selector != "" {
		if v.pods, err = objects.List[workload.Pod](ctx, v.API, kube.In(kube.Pods, namespace), url.Values{"labelSelector": {selector}}); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(v.pods, func(p workload.Pod) bool { return !p.Ready() }) {
		if v.warnings, err = objects.Warnings(ctx, v.API, namespace, "Pod"); err != nil {
			return err
		}
	}
	v.slices, err = objects.List[Slice](ctx, v.API, kube.In(kube.EndpointSlices, namespace),
		url.Values{"labelSelector": {"kubernetes.io/service-name=" + v.service.Metadata.Name}})
	if err != nil {
		return err
	}
	v.ends = used(endpoints(v.slices))
	if v.policies, err = objects.List[Policy](ctx, v.API, kube.In(kube.NetworkPolicies, namespace), nil); err != nil {
		return err
	}
	if v.Client != nil {
		own, err := objects.List[Policy](ctx, v.API, kube.In(kube.NetworkPolicies, v.Client.Metadata.Namespace), nil)
		if err != nil {
			return err
		}
		v.egress = selecting(own, *v.Client, "Egress")
	}
	nodes, err := objects.List[diagnose.Node](ctx, v.API, kube.Nodes, nil)
	v.cluster = make(map[string]diagnose.Node, len(nodes))
	for _, n := range nodes {
		v.cluster[n.Metadata.Name] = n
	}
	return err
}

// name returns the name of the Service in DNS.
func (v *view) name() string {
	return fmt.Sprintf("%s.%s.svc.%s", v.service.Metadata.Name, v.service.Metadata.Namespace, v.Domain)
}

// ask has all nodes test at the same time.
func (v *view) ask(ctx context.Context) {
	for i := range v.Nodes {
		v.nodes = append(v.nodes, v.plan(i))
	}
	var all sync.WaitGroup
	for _, n := range v.nodes {
		all.Go(func() {
			aims := Aims{Service: v.service.Metadata.String(), DNS: v.DNS, Name: v.name() + ".", Pods: n.pods, TestPod: v.Client == nil}
			if v.Client != nil && v.Client.Spec.NodeName == n.Name {
				aims.Client = v.Client.Metadata.UID
			}
			for _, a := range n.attempts {
				aims.Targets = append(aims.Targets, a.Target)
			}
			n.seen, n.err = v.Hosts.Try(ctx, n.Name, aims)
			if n.err == nil {
				n.results()
			}
		})
	}
	all.Wait()
}
