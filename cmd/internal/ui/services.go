// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// serviceObject has the used fields of a Service.
type serviceObject struct {
	Metadata kube.Meta
	Spec     struct {
		Type, ExternalName string
		ClusterIPs         []string
		Ports              []struct {
			Protocol       string
			Port, NodePort int
		}
	}
	Status struct {
		LoadBalancer struct {
			Ingress []struct{ IP, Hostname string }
		}
	}
}

func servicesPage(r *request) {
	list[serviceObject](kube.In(kube.Services, r.askNamespace()), nil).show(r, "Services", func(s *section, found partial[serviceObject]) {
		var rows [][]cell
		for _, o := range found.items {
			var ports []string
			for _, p := range o.Spec.Ports {
				ports = append(ports, strings.TrimSuffix(fmt.Sprintf("%d/%s on nodes %d", p.Port, p.Protocol, p.NodePort), " on nodes 0"))
			}
			outside := o.Spec.ExternalName
			for _, in := range o.Status.LoadBalancer.Ingress {
				outside += " " + cmp.Or(in.IP, in.Hostname)
			}
			m := o.Metadata
			rows = append(rows, []cell{
				linked(m.Name, r.to("service", "namespace", m.Namespace, "name", m.Name)), r.namespaceLink(m), text(o.Spec.Type),
				text(strings.Join(o.Spec.ClusterIPs, " ")), text(outside), {Text: strings.Join(ports, ", "), Wide: true},
			})
		}
		r.table(s, "Service, Namespace, Type, Cluster IP, External, Ports", rows, found.warn(s, "There are none."))
	})
}

// Choices of the nodes from which a Service is tested.
const (
	oneNode  = "this node"
	allNodes = "all nodes"
)

// servicePage tests from one node unless all are chosen: a page must not start a thousand pods by being opened.
func servicePage(r *request) {
	to := inspect.WayTo{Namespace: r.query.Get("namespace"), Name: r.query.Get("name")}
	nodes := phases.Cluster{Inventory: r.cluster.Inventory}.Nodes()
	if r.host.Name == "" {
		r.host = nodes[0] // an inventory has a control plane
	}
	node := field{Name: "host", Label: "Node", Value: r.host.Name}
	for _, h := range nodes {
		node.Choices = append(node.Choices, h.Name)
	}
	r.Title = "Service " + to.Namespace + "/" + to.Name
	r.ask(node, field{Name: "from", Label: "Test from", Choices: []string{oneNode, allNodes}})
	if r.query.Get("from") != allNodes {
		to.Hosts = []string{r.host.Name}
	}
	tested := source[service.Report]{append([]string{"service", to.Namespace, to.Name}, to.Hosts...), time.Minute, func(ctx context.Context, c Cluster) (service.Report, error) {
		return c.Service(ctx, to)
	}}
	tested.show(r, "From the name to the program", func(s *section, report service.Report) {
		for _, f := range report.Findings[:min(len(report.Findings), mostFindings)] {
			s.finding(bad, f.Nodes, f)
		}
		if more := len(report.Findings) - mostFindings; more > 0 {
			s.note(bad, fmt.Sprintf("`muster diagnose service %s/%s` has %d more findings", to.Namespace, to.Name, more))
		}
		var problems []string
		for _, n := range report.Nodes {
			if n.Problem != "" {
				problems = append(problems, n.Name+": "+n.Problem)
			}
		}
		if len(problems) > 0 {
			s.note(unknown, "Not all could be tested", problems...)
		}
		var rows [][]cell
		for _, l := range report.Links {
			rows = append(rows, []cell{text(l.Name), is(map[service.State]state{service.OK: good, service.Broken: bad}[l.State], string(l.State)), prose(l.Says)})
		}
		r.table(s, "Link, State, Result", rows, "Nothing was tested.")
	})
	explanation(r, to)
	eventsOf(r, "Service")
}

func explanation(r *request, of inspect.WayTo) {
	host := r.host.Name
	title := "The proxier on " + host
	if !slices.Contains(units.Units(units.On(r.cluster.Inventory, r.host)), templates.ProxierService) {
		r.section(title).note(plain, "Only muster-proxier explains Services, and this host does not run it.")
		return
	}
	explained := source[string]{key: []string{"explain", host, of.Namespace, of.Name}, read: func(ctx context.Context, c Cluster) (string, error) {
		return c.Explain(ctx, host, of.Namespace, of.Name)
	}}
	explained.show(r, title, func(s *section, text string) { s.Text = text })
}
