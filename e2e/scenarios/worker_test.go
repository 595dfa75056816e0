// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// workerFails reboots a worker and then takes its power away, while clients use a
// Service with pods on both workers.
func (u *user) workerFails(t *testing.T) {
	for _, part := range []struct {
		name string
		run  func(t *testing.T)
	}{
		{"no request fails while it reboots", u.rebootUnderLoad},
		{"its endpoints and pods move when it loses power", u.losePower},
		{"it returns", func(t *testing.T) {
			if err := u.lab.Start(t.Context(), "w-2"); err != nil {
				t.Fatal(err)
			}
			u.muster(t, "maintenance", "w-2", "off")
			u.runsAgain(t, 2*time.Minute)
		}},
	} {
		if !t.Run(part.name, part.run) {
			t.FailNow()
		}
	}
}

func (u *user) rebootUnderLoad(t *testing.T) {
	failed := u.whileVisited(t, func() {
		if err := u.lab.Reboot(t.Context(), "w-2"); err != nil {
			t.Error(err)
		}
		u.kubectl(t, "wait", "--for=condition=Ready", "node/w-2", "--timeout=5m")
		u.kubectl(t, "rollout", "status", "deployment/hello", "--timeout=5m")
	})
	if failed != "" {
		t.Error(failed)
	}
	u.spreadSample(t)
}

// spreadSample restarts the pods of the sample, which may both be on one worker. Of two that start, each worker gets one.
func (u *user) spreadSample(t *testing.T) {
	u.kubectl(t, "scale", "deployment/hello", "--replicas=0")
	u.kubectl(t, "wait", "--for=delete", "pod", "-l", "app=hello", "--timeout=2m")
	u.kubectl(t, "scale", "deployment/hello", "--replicas=2")
	u.hello(t)
	u.kubectl(t, "rollout", "status", "deployment/hello", "--timeout=5m")
}

func (u *user) losePower(t *testing.T) {
	begun := time.Now()
	if err := u.lab.Kill(t.Context(), "w-2"); err != nil {
		t.Fatal(err)
	}
	eventually(t, 20*time.Second, "the Service does without w-2", func() error {
		if all := u.endpoints(t); strings.Contains(all, "true w-2") {
			return errors.New(all)
		}
		return nil
	})
	t.Logf("the endpoints of w-2 were gone after %s", time.Since(begun).Round(time.Second))
	if failed := u.whileVisited(t, func() {
		eventually(t, 2*time.Minute, "its pod has moved", func() error {
			if pods := u.pods(t, "app=hello"); len(pods) != 2 || pods[0].node != "w-1" || pods[1].node != "w-1" {
				return fmt.Errorf("%v", pods)
			}
			return nil
		})
		t.Logf("its pod had moved after %s", time.Since(begun).Round(time.Second))
	}); failed != "" {
		t.Error(failed)
	}
	if r := u.run(t, "muster", "", "status"); r.code == 0 || !strings.Contains(r.stdout, "on --dead") {
		t.Errorf("status does not say how to release the volumes of w-2: %s", r)
	}
	u.muster(t, "maintenance", "w-2", "on", "--dead")
	eventually(t, time.Minute, "its pods are deleted", func() error {
		if left := u.kubectl(t, "get", "pods", "-A", "--field-selector=spec.nodeName=w-2", "-l", "k8s-app!=kube-network-policies", "-o", "name"); left != "" {
			return errors.New(left)
		}
		return nil
	})
}

// endpoints returns a line for each endpoint of the sample's Service: whether it is
// ready, and its node.
func (u *user) endpoints(t *testing.T) string {
	t.Helper()
	return u.kubectl(t, "get", "endpointslices", "-l", "kubernetes.io/service-name=hello", "-o",
		`jsonpath={range .items[*].endpoints[*]}{.conditions.ready} {.nodeName}{"\n"}{end}`)
}
