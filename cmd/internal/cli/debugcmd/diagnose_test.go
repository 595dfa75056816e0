// SPDX-License-Identifier: Apache-2.0

package debugcmd

import (
	"bytes"
	"testing"
	"time"

	"github.com/muster-project/muster/cmd/internal/cli/clitest"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/health/diagnose/stuck"
	"github.com/muster-project/muster/internal/testutil/golden"
)

func TestPrintService(t *testing.T) {
	all := service.Count{Reached: 2, Of: 2}
	good := service.Node{DNS: all, Proxier: all, ClusterIP: all, NodePort: all, Endpoints: all, FromPod: all}
	node := func(name string, n service.Node) service.Node {
		n.Name = name
		return n
	}
	links := []service.Link{
		{Name: "DNS", State: service.OK, Says: "web.shop.svc.cluster.local is 10.96.12.7"},
		{Name: "Service", State: service.OK, Says: "ClusterIP 10.96.12.7, port 80/TCP to http, NodePort 30080"},
		{Name: "pods", State: service.OK, Says: "2 of 2 ready"},
		{Name: "endpoints", State: service.OK, Says: "2 endpoints: web-6d4b9c7f5-x7x2p (10.244.1.7:8080), web-6d4b9c7f5-9kq2m (10.244.2.4:8080)"},
		{Name: "policies", State: service.OK, Says: "no NetworkPolicy restricts who may connect"},
		{Name: "proxier", State: service.OK, Says: "muster-proxier has it on 5 nodes"},
		{Name: "connections", State: service.OK, Says: "from 5 nodes, and from pods on 5: the endpoints, the ClusterIP, the NodePorts"},
	}
	works := service.Report{Service: "shop/web", Works: true, Links: links, Nodes: []service.Node{node("cp-1", good), node("w-1", good)}}
	ill := works
	ill.Links = append([]service.Link(nil), links...)
	down := service.Faults().Found("port-loopback", "web-6d4b9c7f5-x7x2p (10.244.1.7:8080) refuses connections: its program listens on 127.0.0.1:8080 only, which is reachable only from inside the pod")
	proxier := &diagnose.Finding{Fault: "unit-down", Link: "proxier", Says: "muster-proxier.service does not run (failed)", Evidence: []string{"muster-proxier: permission denied"},
		Remedy: "read the lines above, correct the cause, then run `muster apply`; `journalctl -u UNIT` has more"}
	ill.Links[5] = service.Link{Name: "proxier", State: service.Broken, Says: proxier.Says}
	ill.Links[6] = service.Link{Name: "connections", State: service.Broken, Says: down.Says}
	ill.Works, ill.Findings = false, []diagnose.Finding{proxier.On("w-2"), *down}
	half, none := good, service.Node{DNS: service.Count{Of: 1}, Proxier: service.Count{Of: 1}, ClusterIP: service.Count{Of: 1}, NodePort: service.Count{Of: 1}, Endpoints: all}
	half.Endpoints.Reached = 1
	ill.Nodes = []service.Node{node("cp-1", half), node("cp-2", half), node("w-1", half), node("w-2", none), {Name: "w-3", Problem: "reach 192.0.2.4:22: no answer within 15s"}}
	for name, r := range map[string]service.Report{"service": works, "service-ill": ill} {
		var out bytes.Buffer
		if err := printService(&out, r); err != nil {
			t.Fatal(err)
		}
		golden.Equal(t, name+".golden", out.Bytes())
		clitest.Fits(t, out.String())
	}
}

func TestPrintStuck(t *testing.T) {
	with := func(f diagnose.Finding, objects []diagnose.Object) diagnose.Finding {
		f.Objects = objects
		return f
	}
	var pods []diagnose.Object
	for _, name := range []string{"db-0", "db-1", "web-1", "web-2", "web-3", "web-4", "web-5"} {
		pods = append(pods, diagnose.Object{Kind: "pod", Namespace: "shop", Name: name, Since: time.Unix(0, 0)})
	}
	r := stuck.Report{Unread: []string{"read /apis/example.org/v1/widgets: API server: 500: conversion webhook for example.org/v1, Kind=Widget failed"}, Findings: []diagnose.Finding{
		with(*stuck.Faults().Found("pod-node-lost", "node w-2 does not report to the API server"), pods),
		with(*stuck.Faults().Found("namespace-not-empty", "the namespace has objects that are not deleted yet", "Some resources are remaining: widgets.example.org has 2 resource instances"), []diagnose.Object{{Kind: "namespace", Name: "shop"}}),
	}}
	var out bytes.Buffer
	if err := printStuckObjects(&out, r); err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "stuck.golden", out.Bytes())
	clitest.Fits(t, out.String())
}
