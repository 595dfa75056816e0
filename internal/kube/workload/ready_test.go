// SPDX-License-Identifier: Apache-2.0

package workload_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/kube/workload"
)

// Each reason for which a pod is not ready has a sentence and a remedy.
func TestNotReady(t *testing.T) {
	container := func(text string) string {
		return `{"phase": "Running", "containerStatuses": [{"name": "web", ` + text + `}]}`
	}
	scheduled := func(message string) string {
		return `{"phase": "Pending", "conditions": [{"type": "PodScheduled", "status": "False", "message": "` + message + `"}]}`
	}
	for _, c := range []struct{ status, says, remedy string }{
		{`{"phase": "Succeeded"}`, "it has completed", "in a Deployment"},
		{`{"phase": "Failed", "reason": "Evicted", "message": "The node was low on resource: memory. "}`, "it has failed: Evicted: The node was low on resource: memory", "`kubectl -n shop delete pod web-1`"},
		{scheduled("Scheduling is blocked due to non-empty scheduling gates"), "no node can run the pod: Scheduling is blocked due to non-empty scheduling gates", "removes it"},
		{scheduled(`persistentvolumeclaim \"data\" not found`), `no node can run the pod: persistentvolumeclaim "data" not found`, "create the claim"},
		{scheduled("0/2 nodes are available: pod has unbound immediate PersistentVolumeClaims."), "no node can run the pod: 0/2 nodes are available: pod has unbound immediate PersistentVolumeClaims",
			"`kubectl -n shop describe pvc`"},
		{scheduled("0/2 nodes are available: 2 node(s) had untolerated taint(s)."), "no node can run the pod: 0/2 nodes are available: 2 node(s) had untolerated taint(s)", "a toleration"},
		{scheduled(""), "no node can run the pod, and the scheduler has not reported why", "`muster status`"},
		{container(`"state": {"waiting": {"reason": "ImagePullBackOff", "message": "Back-off pulling image \"web:2\""}}`),
			`container web does not start: ImagePullBackOff: Back-off pulling image "web:2"`, "imagePullSecrets"},
		{container(`"state": {"waiting": {"reason": "CreateContainerConfigError", "message": "configmap \"web\" not found"}}`),
			`container web does not start: CreateContainerConfigError: configmap "web" not found`, "create the ConfigMap"},
		{container(`"restartCount": 1, "state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": {"terminated": {"exitCode": 139, "reason": "Error"}}`),
			"container web restarted once, and last exited with exit code 139, SIGSEGV", "`kubectl -n shop logs web-1 -c web --previous`"},
		{container(`"restartCount": 2, "state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": {"terminated": {"exitCode": 128, "reason": "StartError", "message": "exec: no such file"}}`),
			"container web restarted 2 times, and last exited with exit code 128, StartError: exec: no such file", "--previous"},
		{container(`"state": {"running": {}}`), "container web runs and is not ready: Unhealthy: Readiness probe failed: 503", "correct what the probe tests"},
		{container(`"state": {"waiting": {"reason": "ContainerCreating"}}`), "container web does not start yet: Unhealthy: Readiness probe failed: 503", "`muster status`"},
		{`{"phase": "Running", "conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [{"name": "web", "ready": true}]}`, "its node w-1 does not report", "`muster status`"},
		{`{"phase": "Pending", "initContainerStatuses": [{"name": "wait", "state": {"running": {}}}], "containerStatuses": [{"name": "web", "state": {"waiting": {"reason": "PodInitializing"}}}]}`,
			"init container wait has not completed", "`kubectl -n shop logs web-1 -c wait`"},
	} {
		var p workload.Pod
		if err := json.Unmarshal([]byte(`{"metadata": {"namespace": "shop", "name": "web-1"}, "spec": {"nodeName": "w-1"}, "status": `+c.status+`}`), &p); err != nil {
			t.Fatal(err)
		}
		got := p.NotReady([]string{"Unhealthy: Readiness probe failed: 503"})
		if got == nil || got.Says != c.says || !strings.Contains(got.Remedy, c.remedy) || got.Remedy == "" {
			t.Errorf("%s: got %+v, want %q and %q", c.status, got, c.says, c.remedy)
		}
	}
}
