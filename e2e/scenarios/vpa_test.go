// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

const autoscaler = `apiVersion: autoscaling.k8s.io/v1
kind: VerticalPodAutoscaler
metadata: {name: hello}
spec:
  targetRef: {apiVersion: apps/v1, kind: Deployment, name: hello}
  updatePolicy: {updateMode: InPlaceOrRecreate}
  resourcePolicy:
    containerPolicies: [{containerName: "*", controlledResources: [cpu], minAllowed: {cpu: 77m}, maxAllowed: {cpu: 77m}}]
`

// TestVerticalAutoscaler has a recommendation change running pods, and a new one.
//
//verify:uses internal/bundle/modules/metrics-server internal/bundle/modules/vertical-pod-autoscaler
func TestVerticalAutoscaler(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-vpa", Machines: lab.Standard(1, 1, 0, 2048)})
	u.muster(t, "addons", "enable", "metrics-server", "vpa")
	u.muster(t, "bundle", "build")
	t.Log(u.muster(t, "init"))
	u.muster(t, "sample")
	// A pod without requests is replaced, since its QoS class would change.
	u.kubectl(t, "set", "resources", "deployment/hello", "--requests=cpu=10m")
	u.kubectl(t, "rollout", "status", "deployment/hello", "--timeout=5m")
	var pods []pod
	eventually(t, time.Minute, "the new pods of hello", func() error {
		if pods = u.pods(t, "app=hello"); len(pods) != 2 {
			return fmt.Errorf("want two: %v", pods)
		}
		return nil
	})
	u.kubectl(t, "apply", "-f", u.fileWith(t, autoscaler))
	u.kubectl(t, "wait", "--for=condition=RecommendationProvided", "vpa/hello", "--timeout=5m")
	for _, p := range pods {
		u.kubectl(t, "wait", "--for=jsonpath={.status.containerStatuses[0].resources.requests.cpu}=77m", "pod/"+p.name, "--timeout=5m")
	}
	u.kubectl(t, "delete", "pod", pods[0].name)
	u.kubectl(t, "rollout", "status", "deployment/hello", "--timeout=5m")
	contains(t, u.kubectl(t, "get", "pods", "-l", "app=hello", "-o", "jsonpath={.items[*].spec.containers[0].resources.requests.cpu}"), "77m 77m")
	if log := u.kubectl(t, "logs", "deployment/vpa", kubeSystem, "--all-containers"); strings.Contains(log, "forbidden") {
		t.Errorf("it lacks a right:\n%s", log)
	}
	u.applyNothing(t, "cp-1", "w-1")
	u.muster(t, "addons", "disable", "vpa")
	u.muster(t, "apply")
	if left := u.kubectl(t, "get", "mutatingwebhookconfigurations", "-o", "name"); left != "" {
		t.Errorf("left: %s", left)
	}
}
