// SPDX-License-Identifier: Apache-2.0

package service_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/diagnosetest"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/testutil/golden"
)

// row is a way in which a Service fails, and what muster says about it.
type row struct {
	fault, link string
	spoil       func(*world)
	says        string
	nodes       string // on which the link is broken
	evidence    string // a part of it
}

func listens(on ...string) func(*world) {
	return func(w *world) {
		for _, p := range w.pods {
			p.listens = nil
			for _, text := range on {
				network, at, _ := strings.Cut(text, " ")
				p.listens = append(p.listens, service.Socket{Network: network, At: netip.MustParseAddrPort(at)})
			}
		}
	}
}

func on(nodes *map[string]bool, names ...string) {
	for _, name := range names {
		(*nodes)[name] = true
	}
}

const deny = `{"metadata": {"name": "deny-all"}, "spec": {"podSelector": {}, "policyTypes": ["Ingress"]}}`

func nameRows() []row {
	return []row{
		{"dns-silent", "DNS", func(w *world) { on(&w.dnsSilent, "n-1", "n-2", "n-3") }, "the cluster's DNS at 10.96.0.10:53 does not answer any node: no answer", "", ""},
		{"dns-silent", "DNS", func(w *world) {
			on(&w.dnsSilent, "n-1", "n-2", "n-3")
			w.names = &diagnose.Finding{Says: "coredns-7c9 on n-1 ended 4 times", Evidence: []string{"unknown property"}, Remedy: "correct it"}
		}, "the cluster's DNS at 10.96.0.10:53 does not answer any node: no answer", "", "coredns-7c9 on n-1 ended 4 times\nunknown property"},
		{"dns-silent", "DNS", func(w *world) { on(&w.dnsSilent, "n-2") }, "the cluster's DNS at 10.96.0.10:53 does not answer: no answer", "n-2", ""},
		{"dns-silent", "DNS", func(w *world) { on(&w.dnsSilentInPods, "n-2") }, "the cluster's DNS at 10.96.0.10:53 does not answer pods: no answer", "n-2", ""},
		{"dns-record", "DNS", func(w *world) { w.record = "none" }, "the cluster's DNS at 10.96.0.10:53 has no record of web.shop.svc.cluster.local", "n-1 n-2 n-3", ""},
		{"dns-record", "DNS", func(w *world) { w.record = "10.96.1.1" }, "web.shop.svc.cluster.local is 10.96.1.1 in DNS, and the Service has 10.96.12.7", "", ""},
		{"external-name", "DNS", func(w *world) {
			w.web.Spec.Type, w.web.Spec.ClusterIP, w.web.Spec.ExternalName, w.record = "ExternalName", "", "10.0.0.5", "none"
		}, "10.0.0.5, the Service's externalName, does not resolve", "", ""},
		{"service-absent", "Service", func(w *world) {
			w.web.Metadata.Namespace = "prod"
		}, "namespace shop has no Service web", "", "namespace prod has a Service of that name"},
		{"service-absent", "Service", func(w *world) { w.services, w.lists["namespaces"] = nil, "" }, "there is no namespace shop", "", ""},
		{"no-external-address", "Service", func(w *world) { w.web.Spec.Type = "LoadBalancer" }, "the Service is of type LoadBalancer, and no controller has assigned it an address", "", ""},
	}
}

func podRows() []row {
	deployment := func(spec, status string) func(*world) {
		return func(w *world) {
			w.pods = nil
			w.lists["deployments"] = `{"metadata": {"namespace": "shop", "name": "web"}, "spec": {` + spec + `"template": {"metadata": {"labels": {"app": "web"}}}}, "status": {` + status + `}}`
		}
	}
	state := func(text string) func(*world) { return func(w *world) { w.unready(text) } }
	return []row{
		{"selector-matches-none", "pods", func(w *world) {
			deployment("", "")(w)
			w.web.Spec.Selector = map[string]string{"app": "wbe"}
		}, "no pod of namespace shop matches the Service's selector: app=wbe", "", "the pods of Deployment web have app=web"},
		{"scaled-to-zero", "pods", deployment(`"replicas": 0, `, ""), "Deployment web, whose pods the Service selects, has 0 replicas", "", ""},
		{"pods-refused", "pods", deployment(`"replicas": 2, `, `"conditions": [{"type": "ReplicaFailure", "status": "True", "message": "pods \"web-1\" is forbidden: exceeded quota: small"}]`),
			"Deployment web, whose pods the Service selects, has no pods", "", "exceeded quota: small"},
		{"pods-not-ready", "pods", state(`{"containerStatuses": [{"name": "web", "restartCount": 4, "state": {"waiting": {"reason": "CrashLoopBackOff"}},
			"lastState": {"terminated": {"exitCode": 137, "reason": "OOMKilled"}}}]}`),
			"none of 2 pods is ready: web-1: container web restarted 4 times, and last exited with exit code 137, OOMKilled", "", "web-2: container web restarted"},
		{"pods-not-ready", "pods", func(w *world) {
			w.pods = w.pods[:1]
			w.unready(`{"containerStatuses": [{"name": "web", "state": {"running": {}}}]}`)
			w.lists["events"] = `{"involvedObject": {"namespace": "shop", "name": "web-1"}, "reason": "Unhealthy", "message": "Readiness probe failed: HTTP probe failed with statuscode: 503"}`
		}, "its only pod is not ready: web-1: container web runs and is not ready: Unhealthy: Readiness probe failed: HTTP probe failed with statuscode: 503", "", ""},
		{"pods-ending", "pods", func(w *world) {
			now := time.Now()
			for _, p := range w.pods {
				p.Metadata.DeletionTimestamp = now
			}
		}, "all its pods (2) are being deleted, and no other one exists", "", ""},
		{"no-slice", "endpoints", func(w *world) { w.web.Spec.Selector = nil }, "the Service has no endpoints, because it has neither a selector nor an EndpointSlice", "", ""},
		{"target-port-name", "endpoints", func(w *world) { w.web.Spec.Ports[0].TargetPort = "web" },
			`port 80/TCP goes to port "web" of the pods, and no container has a port of that name`, "", "web-1 has port 8080/TCP http"},
		{"target-port-protocol", "endpoints", func(w *world) { w.web.Spec.Ports[0].Protocol = "UDP" },
			`port 80/UDP goes to port "http" of the pods, whose protocol is TCP`, "", ""},
		{"slices-behind", "endpoints", func(w *world) { w.controllerStopped = true }, "2 pods are ready but not in any EndpointSlice: web-1, web-2", "", ""},
		{"client-confined", "connections", func(w *world) { w.confine() }, "NetworkPolicy no-egress of namespace front keeps pod app-1 from web-1 (10.244.1.7:8080)", "", ""},
		{"policy-denies", "policies", func(w *world) { w.policies = []string{deny} }, "NetworkPolicy deny-all lets no client connect", "", ""},
	}
}

func connectionRows() []row {
	return []row{
		{"unit-down", "proxier", func(w *world) { on(&w.proxierStopped, "n-2") }, "muster-proxier.service does not run (failed)", "n-2", ""},
		{"proxier-behind", "proxier", func(w *world) { on(&w.proxierStale, "n-3") }, "muster-proxier does not know the Service", "n-3", ""},
		{"proxier-behind", "proxier", func(w *world) { on(&w.kernelLacks, "n-1") }, "the kernel lacks 2 endpoints of 10.96.12.7:80/tcp", "n-1", ""},
		{"address-taken", "proxier", func(w *world) { w.taken = "198.51.100.9:80/tcp" }, "198.51.100.9:80/tcp belongs to the Service shop/old", "", ""},
		{"no-local-endpoint", "proxier", func(w *world) { w.web.Spec.InternalTrafficPolicy = "Local" },
			"internalTrafficPolicy is Local, and this node has no ready pod of the Service", "n-3", ""},
		{"untested", "connections", func(w *world) { on(&w.down, "n-1", "n-2", "n-3") }, "no node could test the Service; n-1: reach 192.0.2.3:22: no answer", "", ""},
		{"port-loopback", "connections", listens("tcp 127.0.0.1:8080"),
			"web-1 (10.244.1.7:8080) refuses connections: its program listens on 127.0.0.1:8080 only, which is reachable only from inside the pod", "", "web-2 (10.244.2.4:8080) refuses"},
		{"port-family", "connections", func(w *world) {
			listens("tcp 0.0.0.0:8080")(w)
			w.web.Spec.ClusterIP, w.pods[0].Status.PodIP, w.pods[1].Status.PodIP = "fd00:96::7", "fd00:1::7", "fd00:2::4"
		}, "web-1 ([fd00:1::7]:8080) refuses connections: its program listens on 0.0.0.0:8080 only", "", ""},
		{"port-protocol", "connections", listens("udp 0.0.0.0:8080"),
			"web-1 (10.244.1.7:8080) refuses connections: its program listens on port 8080/UDP, and the Service has port 8080/TCP", "", ""},
		{"port-closed", "connections", listens("tcp [::]:3000", "tcp 127.0.0.1:9229"),
			"web-1 (10.244.1.7:8080) refuses connections: no program in it listens on port 8080/TCP, but on 3000/TCP, 9229/TCP", "", ""},
		{"port-closed", "connections", listens(), "web-1 (10.244.1.7:8080) refuses connections: no program in it listens on any port", "", ""},
		{"endpoint-refuses", "connections", func(w *world) {
			listens()(w)
			w.pods[0].Metadata.UID, w.pods[1].Metadata.UID = "", "" // they have no process
		}, "web-1 (10.244.1.7:8080) refuses connections", "", ""},
		{"endpoint-silent", "connections", func(w *world) { w.pods[1].silent = true }, "no node reaches web-2 (10.244.2.4:8080): no answer", "", ""},
		{"endpoint-apart", "connections", func(w *world) { w.apart = [2]string{"n-1", "n-2"} },
			"no connection to web-2 (10.244.2.4:8080) on n-2, although other nodes can connect: no answer", "n-1", ""},
		{"pods-cut-off", "connections", func(w *world) { on(&w.forwardsNothing, "n-1") },
			"pods do not reach web-1 (10.244.1.7:8080) on n-1, although the node itself does: no answer", "n-1", ""},
		{"cluster-ip-fails", "connections", func(w *world) { on(&w.dropsServices, "n-3") },
			"no connection to 10.96.12.7:80, although the endpoints can be reached: no answer", "n-3", ""},
		{"node-port-fails", "connections", func(w *world) { on(&w.dropsNodePorts, "n-3") }, "port 30080 cannot be reached from n-2: no answer", "n-3", ""},
	}
}

const preface = `# Troubleshooting a Service

` + "`muster diagnose service [NAMESPACE/]NAME`" + ` finds out why a Service does not answer. It checks, in this order: DNS, the Service, its pods, their EndpointSlices, network policies and
the service proxy of each node. It then opens real connections from each node, and from a pod on each node. It reports the first failure as the cause, and omits the failures that follow from it.

If only some clients cannot connect, add ` + "`--from [NAMESPACE/]POD`" + `. muster then connects from that pod, so that the pod's network policies apply.

muster tests a TCP port by opening and closing a connection. To a UDP port it sends an empty datagram, so it can detect a closed port but not a lost packet. SCTP is not tested.

The sample messages on this page come from muster's tests.
`

// Each way to fail has one finding, which names the cause in the exact words.
func TestFaults(t *testing.T) {
	said := map[string]*diagnose.Finding{}
	for _, r := range append(append(nameRows(), podRows()...), connectionRows()...) {
		t.Run(r.fault, func(t *testing.T) {
			w := newWorld(t)
			r.spoil(w)
			got := w.diagnose()
			if len(got.Findings) != 1 || got.Works {
				t.Fatalf("%d findings, want 1: %+v", len(got.Findings), got.Findings)
			}
			f := got.Findings[0]
			if string(f.Fault) != r.fault || f.Link != r.link || f.Says != r.says || strings.Join(f.Nodes, " ") != r.nodes || !strings.Contains(strings.Join(f.Evidence, "\n"), r.evidence) {
				t.Errorf("found %+v, want %+v", f, r)
			}
			if f.Remedy == "" || strings.Contains(f.Remedy, "NAMESPACE") || strings.Contains(f.Remedy, "POD") {
				t.Errorf("the remedy is %q", f.Remedy)
			}
			broken := 0
			for _, l := range got.Links {
				if l.State == service.Broken {
					broken++
				}
			}
			if broken != 1 {
				t.Errorf("%d links are broken: %+v", broken, got.Links)
			}
			if said[r.fault] == nil {
				said[r.fault] = &f
			}
		})
	}
	// TestProxierAnswers has this one.
	said["proxier-silent"] = service.Faults().Found("proxier-silent", "muster-proxier runs and does not answer: connection refused")
	if !t.Failed() {
		golden.Equal(t, "../../../../../docs/troubleshooting-services.md", diagnosetest.Document(t, preface, service.Faults(), said))
	}
}

// links are the texts of a report's links.
func links(r service.Report) string {
	var all strings.Builder
	for _, l := range r.Links {
		all.WriteString(l.Name + " " + string(l.State) + ": " + l.Says + "\n")
	}
	return all.String()
}

// What is as it should be, or intended, is explained and not a finding.
func TestServicesThatWork(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*world)
		says   string
	}{
		"plain": {func(*world) {}, `DNS ok: web.shop.svc.cluster.local is 10.96.12.7
Service ok: ClusterIP 10.96.12.7, port 80/TCP to http, NodePort 30080
pods ok: 2 of 2 ready
endpoints ok: 2 endpoints: web-1 (10.244.1.7:8080), web-2 (10.244.2.4:8080)
policies ok: no NetworkPolicy restricts who may connect
proxier ok: muster-proxier has it on 3 nodes
connections ok: from 3 nodes, and from pods on 3: the endpoints, the ClusterIP, the NodePorts
`},
		"headless": {func(w *world) { w.web.Spec.ClusterIP, w.web.Spec.Ports[0].NodePort = "None", 0 },
			"Service ok: headless, port 80/TCP to http: clients connect to the pods themselves, so they have to use the pods' port"},
		"headless without ports": {func(w *world) { w.web.Spec.ClusterIP, w.web.Spec.Ports = "None", nil },
			"endpoints ok: 2 endpoints: web-1 (10.244.1.7), web-2 (10.244.2.4)\n"},
		"alias": {func(w *world) { w.web.Spec.Type, w.web.Spec.ExternalName = "ExternalName", "db.example.org" }, "Service ok: another name for db.example.org"},
		"external policy": {func(w *world) { w.web.Spec.ExternalTrafficPolicy = "Local" },
			"externalTrafficPolicy is Local, so clients outside get no answer from nodes without a pod of it: n-3"},
		"internal policy beside control planes": {func(w *world) { w.web.Spec.InternalTrafficPolicy, w.tainted = "Local", "n-3" }, "proxier ok"},
		"one pod is not ready": {func(w *world) {
			w.pods[1].Status.Conditions[1] = kube.Condition{Type: "Ready", Status: "False", Reason: "ReadinessGatesNotReady", Message: "gate x is missing."}
		}, "pods ok: 1 of 2 ready; web-2: it waits for a readiness gate: gate x is missing\nendpoints ok: 1 endpoint: web-1 (10.244.1.7:8080); 1 not ready"},
		"some clients only": {func(w *world) {
			w.policies = []string{strings.Replace(deny, `["Ingress"]`, `["Ingress"], "ingress": [{"from": [{"podSelector": {"matchLabels": {"app": "front"}}}], "ports": [{"port": "http"}]}]`, 1)}
		}, "policies ok: NetworkPolicy deny-all lets only these connect: pods with app=front of the same namespace"},
		"policies that are not enforced": {func(w *world) { w.policies, w.enforced = []string{deny}, false },
			"policies ok: NetworkPolicy deny-all lets no client connect. But no program enforces it: any pod can connect"},
		"other proxy": {func(w *world) { w.otherProxy = true }, "proxier skipped: the nodes have another service proxy"},
		"a lost node": {func(w *world) { on(&w.down, "n-3") }, "connections ok: from 2 nodes, and from pods on 2: "},
		"other labels": {func(w *world) {
			w.web.Metadata.Labels = map[string]string{"service.kubernetes.io/service-proxy-name": "cilium"}
		}, "it is left to another service proxy: cilium"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			c.change(w)
			if r := w.diagnose(); !r.Works || !strings.Contains(links(r), c.says) {
				t.Errorf("%+v\n%s\nwant\n%s", r.Findings, links(r), c.says)
			}
		})
	}
}

// Faults that do not follow from each other are reported in the order of the links.
func TestIndependentFaults(t *testing.T) {
	w := newWorld(t)
	on(&w.proxierStopped, "n-1")
	on(&w.dropsNodePorts, "n-3")
	w.pods[1].listens = nil
	var faults []string
	r := w.diagnose()
	for _, f := range r.Findings {
		faults = append(faults, string(f.Fault))
	}
	if got := strings.Join(faults, " "); got != "unit-down port-closed" {
		t.Errorf("found %s: %+v", got, r.Findings)
	}
}

// From a pod that exists, its own policies and those of the Service count.
func TestClient(t *testing.T) {
	w := newWorld(t)
	w.from()
	if r := w.diagnose(); !r.Works || !strings.Contains(links(r), "from 3 nodes, and from pod front/app-1: the endpoints") {
		t.Errorf("without policies: %+v\n%s", r.Findings, links(r))
	}
	w.policies = []string{strings.Replace(deny, `["Ingress"]`, `["Ingress"], "ingress": [{"from": [{"namespaceSelector": {}, "podSelector": {"matchLabels": {"app": "front"}}}]}]`, 1)}
	r := w.diagnose()
	if len(r.Findings) != 1 || r.Findings[0].Says != "NetworkPolicy deny-all lets only these connect: pods with app=front of all namespaces" ||
		r.Findings[0].Evidence[0] != "pod front/app-1 gets no connection; its labels are app=frnt" {
		t.Errorf("a client with other labels: %+v", r.Findings)
	}
	w = newWorld(t)
	w.confine()
	w.clientDNS = false
	if r := w.diagnose(); len(r.Findings) != 2 || r.Findings[0].Says != "NetworkPolicy no-egress of namespace front keeps pod app-1 from the cluster's DNS" {
		t.Errorf("a client without DNS: %+v", r.Findings)
	}
}
