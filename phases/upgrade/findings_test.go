// SPDX-License-Identifier: Apache-2.0

package upgrade_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/muster-project/muster/internal/kube/apiuse"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/upgrade"
)

func lines(findings []preflight.Finding) string {
	var text strings.Builder
	for _, f := range findings {
		fmt.Fprintf(&text, "%s %s: %s: %s\n", f.Severity, f.Check, f.Host, f.Measured)
	}
	return text.String()
}

func TestAPIs(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	client := func(user string, requests int) apiuse.Client {
		return apiuse.Client{User: user, Program: "kubectl/v1.35.0", Requests: requests, Last: noon}
	}
	classes := apiuse.API{Group: "storage.k8s.io", Version: "v1beta1", Resource: "volumeattributesclasses"}
	var many []apiuse.Client
	for i := range 7 {
		many = append(many, client(fmt.Sprint("user-", i), 1))
	}
	reports := map[string]apiuse.Report{
		"cp-1": {Since: noon.Add(-24 * time.Hour), Uses: []apiuse.Use{
			{API: classes, Removed: "1.37", Clients: []apiuse.Client{client("alice", 2)}},
			{API: apiuse.API{Version: "v1", Resource: "endpoints"}, Clients: many, More: 3},
			{API: apiuse.API{Version: "v1", Resource: "componentstatuses"}, Internal: 4},
			{API: apiuse.API{Group: "certificates.k8s.io", Version: "v1alpha1", Resource: "clustertrustbundles"}, Removed: "1.37"},
			{API: apiuse.API{Group: "coordination.k8s.io", Version: "v1beta1", Resource: "leasecandidates"}, Removed: "1.39"},
			{API: apiuse.API{Group: "storage.k8s.io", Version: "v1alpha1", Resource: "volumeattributesclasses"}, Removed: "1.35", Clients: many},
		}},
		"cp-2": {Since: noon.Add(-time.Hour), Uses: []apiuse.Use{{API: classes, Removed: "1.37", Clients: []apiuse.Client{client("alice", 1), client("bob", 1)}}}},
		"cp-3": {Since: noon.Add(-time.Hour)},
	}
	var text strings.Builder
	show := func(title, from, want string) {
		t.Helper()
		found, err := upgrade.APIs(reports, from, want)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&text, "%s:\n%s\n", title, lines(found))
	}
	show("1.36 to 1.37", "v1.36.3", "1.37.1")
	show("a patch release", "1.36.3", "1.36.8")
	reports["cp-3"] = apiuse.Report{}
	show("1.36 to 1.37 without an audit log", "1.36.3", "1.37.1")
	golden.Equal(t, "apis.golden", []byte(text.String()))
	for _, versions := range [][2]string{{"x", "1.37.1"}, {"1.36.3", "x"}} {
		if _, err := upgrade.APIs(reports, versions[0], versions[1]); err == nil {
			t.Errorf("%q is accepted", versions)
		}
	}
}

// The pods and budgets of a cluster, as lists of the API.
const (
	pods = `
items:
- {metadata: {namespace: kube-system, name: etcd, annotations: {kubernetes.io/config.mirror: x}}, spec: {nodeName: w-1}}
- {metadata: {namespace: kube-system, name: log, ownerReferences: [{kind: DaemonSet, name: log, controller: true}]}, spec: {nodeName: w-1, volumes: [{name: tmp, emptyDir: {}}]}}
- {metadata: {namespace: default, name: debug}, spec: {nodeName: w-2}, status: {phase: Running}}
- {metadata: {namespace: default, name: waits}, spec: {}, status: {phase: Pending}}
- {metadata: {namespace: default, name: tool, annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "true"}}, spec: {nodeName: w-2}, status: {phase: Running}}
- metadata: {namespace: shop, name: web-5d4f-a, labels: {app: web, pod-template-hash: 5d4f}, ownerReferences: [{kind: ReplicaSet, name: web-5d4f, controller: true}]}
  spec: {nodeName: w-1}
  status: &ready {phase: Running, conditions: [{type: Ready, status: "True"}]}
- metadata: {namespace: shop, name: cart-1, labels: {app: cart}, ownerReferences: &cart [{kind: StatefulSet, name: cart, controller: true}]}
  spec: {nodeName: w-1}
  status: *ready
- {metadata: {namespace: shop, name: cart-2, labels: {app: cart}, ownerReferences: *cart}, spec: {nodeName: w-2}, status: *ready}
- metadata: {namespace: shop, name: db-0, labels: {app: db}, ownerReferences: &db [{kind: StatefulSet, name: db, controller: true}]}
  spec: {nodeName: w-1, volumes: [{name: cache, emptyDir: {}}, {name: data, persistentVolumeClaim: {}}]}
  status: *ready
- {metadata: {namespace: shop, name: db-1, labels: {app: db}, ownerReferences: *db}, spec: {nodeName: w-2}, status: *ready}
- metadata: {namespace: shop, name: queue-0, labels: {app: queue}, ownerReferences: &queue [{kind: StatefulSet, name: queue, controller: true}]}
  spec: {nodeName: w-2}
  status: *ready
- {metadata: {namespace: shop, name: queue-1, labels: {app: queue}, ownerReferences: *queue}, spec: {nodeName: w-1}, status: {phase: Running, conditions: [{type: Ready, status: "False"}]}}
- metadata: {namespace: shop, name: mail-a, labels: {app: mail}, ownerReferences: &mail [{kind: ReplicaSet, name: mail, controller: true}]}
  spec: {nodeName: w-2}
  status: *ready
- {metadata: {namespace: shop, name: mail-b, labels: {app: mail}, ownerReferences: *mail}, spec: {nodeName: w-2}, status: *ready}
- {metadata: {namespace: shop, name: both-0, labels: {app: both}, ownerReferences: [{kind: StatefulSet, name: both, controller: true}]}, spec: {nodeName: w-1}, status: *ready}
`
	budgets = `
items:
- {metadata: {namespace: shop, name: db}, spec: {selector: {matchLabels: {app: db}}}, status: {currentHealthy: 2, desiredHealthy: 2, expectedPods: 2}}
- {metadata: {namespace: shop, name: cart}, spec: {selector: {matchLabels: {app: cart}}}, status: {disruptionsAllowed: 1, currentHealthy: 2, desiredHealthy: 1, expectedPods: 2}}
- {metadata: {namespace: shop, name: queue}, spec: {selector: {matchLabels: {app: queue}}}, status: {currentHealthy: 1, desiredHealthy: 1, expectedPods: 2}}
- {metadata: {namespace: shop, name: both}, spec: {selector: {matchLabels: {app: both}}}, status: {disruptionsAllowed: 1, currentHealthy: 1, expectedPods: 1}}
- {metadata: {namespace: shop, name: also}, spec: {selector: {matchLabels: {app: both}}}, status: {disruptionsAllowed: 1, currentHealthy: 1, expectedPods: 1}}
`
)

func TestDrains(t *testing.T) {
	w, err := workload.Read(func(path string) ([]byte, error) {
		switch path {
		case "/api/v1/pods?fieldSelector=status.phase%21%3DSucceeded%2Cstatus.phase%21%3DFailed&limit=500":
			return yaml.YAMLToJSON([]byte(pods))
		case "/apis/policy/v1/poddisruptionbudgets?limit=500":
			return yaml.YAMLToJSON([]byte(budgets))
		}
		return []byte("{}"), nil
	})
	if err != nil || len(w.Pods) != 15 || len(w.Budgets) != 5 {
		t.Fatalf("%d pods, %d budgets, %v", len(w.Pods), len(w.Budgets), err)
	}
	findings := append(upgrade.Drains(w, []string{"w-1", "w-2"}), upgrade.Outages(w, [][]string{{"w-1"}, {"w-2"}})...)
	golden.Equal(t, "drains.golden", []byte(lines(findings)))
	before := preflight.Errors(findings)
	after := preflight.Errors(upgrade.Accept(findings, "local-data", "unmanaged-pods"))
	if before != 5 || after != 3 || preflight.Errors(findings) != before {
		t.Errorf("%d errors, %d of them are not accepted", before, after)
	}
}

// The manual explains each check.
func TestDocument(t *testing.T) {
	text, err := os.ReadFile("../../docs/upgrade.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range upgrade.Explain() {
		if row := fmt.Sprintf("| `%s` | %s |", c.Name, c.Severity); !strings.Contains(string(text), row) {
			t.Errorf("docs/upgrade.md has no row with %s", row)
		}
	}
}
