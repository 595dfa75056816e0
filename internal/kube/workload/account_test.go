// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// api answers with objects in YAML, by the last part of a collection's path. It knows no selectors.
type api map[string]string

func (a api) get(target string) ([]byte, error) {
	target, _, _ = strings.Cut(target, "?")
	if strings.HasSuffix(target, "/log") {
		return []byte(a["log"]), nil
	}
	return yaml.YAMLToJSON([]byte("items: [" + a[path.Base(target)] + "]"))
}

func (a api) account(t *testing.T) Account {
	t.Helper()
	all, err := Read(a.get)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

const (
	isReady = "conditions: [{type: Ready, status: 'True'}], containerStatuses: [{ready: true}]"
	crashes = "containerStatuses: [{name: main, restartCount: 4, state: {waiting: {reason: CrashLoopBackOff}}, lastState: {terminated: {exitCode: 2}}}]"
	big     = "containers: [{resources: {requests: {memory: 600Mi}}}]"
)

func testNode(name, spec string) string {
	return fmt.Sprintf("{metadata: {name: %s, labels: {host: %[1]s}}, spec: {%s}, status: {allocatable: {memory: 1Gi, pods: 3}, %s}},", name, spec, isReady)
}

// testPod returns one of the StatefulSet whose name precedes the hyphen.
func testPod(name, node, spec, status string) string {
	set, _, _ := strings.Cut(name, "-")
	return fmt.Sprintf("{metadata: {namespace: shop, name: %s, uid: %[1]s, labels: {app: %s}, ownerReferences: [{kind: StatefulSet, name: %[2]s, controller: true}]}, "+
		"spec: {nodeName: %q, %s}, status: {%s}},", name, set, node, spec, status)
}

func testSet(name string, generation, replicas, available int, revision string) string {
	return fmt.Sprintf("{metadata: {namespace: shop, name: %s, generation: %d}, spec: {replicas: %d}, status: {availableReplicas: %d, updateRevision: %q}},",
		name, generation, replicas, available, revision)
}

func TestPlacement(t *testing.T) {
	const (
		claim  = "volumes: [{persistentVolumeClaim: {claimName: data}}]"
		port   = "containers: [{ports: [{hostPort: 80}]}]"
		spread = "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: host, labelSelector: {matchLabels: {app: a}}}]}}"
		taint  = "taints: [{key: only, effect: NoSchedule}]"
		refuse = "StatefulSet shop/a (1 of 1 pod): no other node accepts it"
	)
	for name, c := range map[string]struct{ other, pods, want string }{
		"room":      {"", testPod("a-0", "w-1", big, isReady), ""},
		"no room":   {"", testPod("a-0", "w-1", big, isReady) + testPod("b-0", "w-2", big, isReady), "shop/a (1 of 1 pod): no other node has room for it (memory: 600Mi)"},
		"one fits":  {"", testPod("a-0", "w-1", big, isReady) + testPod("a-1", "w-1", big, isReady), "shop/a (1 of 2 pods)"},
		"volume":    {"", testPod("a-0", "w-1", claim, isReady), "its volume data is on this node"},
		"cordoned":  {"unschedulable: true", testPod("a-0", "w-1", "", isReady), refuse},
		"tainted":   {taint, testPod("a-0", "w-1", "", isReady), refuse},
		"tolerated": {taint, testPod("a-0", "w-1", "tolerations: [{key: only, operator: Exists}]", isReady), ""},
		"selector":  {"", testPod("a-0", "w-1", "nodeSelector: {host: w-1}", isReady), refuse},
		"host port": {"", testPod("a-0", "w-1", port, isReady) + testPod("b-0", "w-2", port, isReady), "host ports"},
		"spread":    {"", testPod("a-0", "w-1", spread, isReady) + testPod("a-1", "w-2", spread, isReady), "anti-affinity"},
	} {
		cluster := api{
			"nodes": testNode("w-1", "") + testNode("w-2", c.other), "pods": c.pods,
			"persistentvolumeclaims": "{metadata: {namespace: shop, name: data}, spec: {volumeName: disk}}",
			"persistentvolumes": "{metadata: {name: disk}, spec: {claimRef: {namespace: shop, name: data}, " +
				"nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: host, operator: In, values: [w-1]}]}]}}}}",
		}
		got := cluster.account(t).Placement().Without("w-1")
		if len(got) != min(len(c.want), 1) || !strings.Contains(fmt.Sprint(got), c.want) || len(got) > 0 && got[0].Pinned != (name == "volume") {
			t.Errorf("%s: got %v, want %q", name, got, c.want)
		}
	}
}

func TestRequests(t *testing.T) {
	p := parse[Pod](t, `spec:
  overhead: {cpu: 10m}
  initContainers: [{restartPolicy: Always, resources: {requests: {cpu: 100m, memory: 1Mi}}}, {resources: {requests: {cpu: 1, memory: 1Mi}}}]
  containers: [{resources: {requests: {cpu: 200m, memory: 2Mi}}}, {resources: {requests: {memory: 3Mi}}}]`)
	if r := p.Requests(); r.Text(CPU) != "1110m" || r.Text(Memory) != "6Mi" || r.Text(Pods) != "1" {
		t.Error(r)
	}
}

func TestBelow(t *testing.T) {
	const noImage = "containerStatuses: [{state: {waiting: {reason: ErrImagePull}}}]"
	one := testPod("a-0", "w-1", "", isReady)
	two := one + testPod("a-1", "w-2", "", isReady)
	before := api{"pods": two, "statefulsets": testSet("a", 1, 2, 2, "")}.account(t).Levels()
	for name, c := range map[string]struct {
		pods, sets string
		waits      bool
	}{
		"a moved pod lacks its image":      {one + testPod("a-1", "w-1", "", noImage), testSet("a", 1, 2, 1, ""), true},
		"a release breaks a pod":           {one + testPod("a-1", "w-1", "", noImage), testSet("a", 2, 2, 1, ""), false},
		"a release fails beside both pods": {two + testPod("a-2", "w-1", "", noImage), testSet("a", 1, 2, 2, ""), false},
		"scaled up, without room":          {two + testPod("a-2", "", "", ""), testSet("a", 2, 3, 2, ""), false},
		"scaled up, and a pod is missing":  {one, testSet("a", 2, 3, 1, ""), true},
		"scaled down":                      {one, testSet("a", 2, 1, 1, ""), false},
		"another workload crashes":         {two + testPod("b-0", "w-1", "", crashes), testSet("a", 1, 2, 2, "") + testSet("b", 1, 1, 0, ""), false},
	} {
		if got := (api{"pods": c.pods, "statefulsets": c.sets}).account(t).Below(before); len(got) > 0 != c.waits {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestHarm(t *testing.T) {
	node := testNode("w-1", "")
	before, err := ReadOccupancy(api{"nodes": node, "pods": testPod("a-0", "w-1", big, isReady)}.get, "w-1")
	if err != nil {
		t.Fatal(err)
	}
	failed := func(name, reason, message string) string {
		return testPod(name, "w-1", big, fmt.Sprintf("phase: Failed, reason: %s, message: %q", reason, message))
	}
	for name, c := range map[string]struct {
		now  api
		want string
	}{
		"rejected":                   {api{"nodes": node, "pods": failed("a-0", "OutOfmemory", "no room")}, "ended pod shop/a-0: OutOfmemory"},
		"rejected and deleted":       {api{"nodes": node, "events": "{involvedObject: {uid: a-0}, reason: OutOfpods}"}, "ended pod shop/a-0: OutOfpods"},
		"rejected, and exits with 0": {api{"nodes": node, "pods": testPod("a-0", "w-1", big, "phase: Succeeded"), "events": "{involvedObject: {uid: a-0}, reason: OutOfmemory}"}, "OutOfmemory"},
		"completed":                  {api{"nodes": node, "pods": testPod("a-0", "w-1", big, "phase: Succeeded")}, ""},
		"evicted":                    {api{"nodes": node, "pods": failed("a-0", "Evicted", "The node was low on resource: memory.")}, "Evicted"},
		"at the next start":          {api{"nodes": strings.Replace(node, "1Gi", "500Mi", 1), "pods": testPod("a-0", "w-1", big, isReady)}, "falls from 1Gi to 500Mi"},
		"over its own limit":         {api{"nodes": node, "pods": failed("a-0", "Evicted", "Usage of EmptyDir volume exceeds the limit")}, ""},
		"crashed":                    {api{"nodes": node, "pods": testPod("a-0", "w-1", big, crashes)}, ""},
		"replaced":                   {api{"nodes": node, "events": "{involvedObject: {uid: a-0}, reason: BackOff}"}, ""},
		"a new pod is refused":       {api{"nodes": node, "pods": testPod("a-0", "w-1", big, isReady) + failed("b-0", "OutOfmemory", "")}, ""},
	} {
		now, errRead := ReadOccupancy(c.now.get, "w-1")
		got, err := now.Harm(c.now.get, before)
		if err := errors.Join(errRead, err); err != nil || len(got) != min(len(c.want), 1) || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, c.want)
		}
	}
}

func TestExplain(t *testing.T) {
	const creating = "phase: Pending, containerStatuses: [{name: main, state: {waiting: {reason: ContainerCreating}}}]"
	for _, c := range []struct {
		cluster        api
		revision, want string
		final          bool
	}{
		{api{"pods": testPod("a-0", "w-1", "", crashes)}, "", "pod a-0: container main restarted 4 times, and last exited with exit code 2", true},
		{api{"pods": testPod("a-0", "w-1", "", crashes)}, "new", "does not replace a pod of its previous template", true},
		{api{"pods": testPod("a-0", "w-1", "", creating)}, "", "does not start yet", false},
		{api{"pods": testPod("a-0", "w-1", "", creating), "events": `{reason: FailedMount, message: 'configmap "x" not found'}`}, "", `configmap "x" not found`, true},
		{api{"events": `{reason: FailedCreate, message: 'serviceaccount "x" not found'}`}, "", `cannot be created: serviceaccount "x"`, true},
		{api{}, "", "have not been created yet", false},
	} {
		w := parse[Workload](t, strings.TrimSuffix(testSet("a", 1, 1, 0, c.revision), ","))
		w.Kind = StatefulSet
		if got, err := Explain(c.cluster.get, w); err != nil || !strings.Contains(got.Reason, c.want) || got.Final != c.final {
			t.Errorf("got %+v, final: %t, %v, want %q", got, got.Final, err, c.want)
		}
	}
}

func TestCrashLogHasNoSecrets(t *testing.T) {
	p := parse[Pod](t, "status: {"+crashes+"}")
	if got := p.CrashLog(api{"log": "password=hunter2\nno such table\n"}.get, 3); len(got) != 2 || strings.Contains(got[0], "hunter2") || got[1] != "no such table" {
		t.Errorf("%q", got)
	}
}

// An evicted pod has finished before its volumes are unmounted.
func TestLeaves(t *testing.T) {
	for metadata, want := range map[string]bool{
		"": false, "deletionTimestamp: '2027-01-01T00:00:00Z'": true, "deletionTimestamp: '2027-01-01T00:00:00Z', finalizers: [a]": false,
	} {
		if got := parse[Pod](t, "{metadata: {"+metadata+"}, status: {phase: Succeeded}}").Leaves(); got != want {
			t.Errorf("%s: %t", metadata, got)
		}
	}
}
