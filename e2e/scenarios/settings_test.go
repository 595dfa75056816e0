// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"os"
	"strings"
	"testing"
)

const (
	settings = `sysctl: {vm.max_map_count: 300000, vm.dirty_bytes: 100000000}
featureGates: {ContainerStopSignals: true}
kubelet: {maxPods: 99, allowedUnsafeSysctls: [net.core.somaxconn]}
scheduler:
  profiles:
  - schedulerName: default-scheduler
  - schedulerName: packed
    pluginConfig:
    - {name: NodeResourcesFit, args: {scoringStrategy: {type: MostAllocated}}}
arguments:
  kube-apiserver: {event-ttl: 2h}
`
	tuned = `
apiVersion: v1
kind: Pod
metadata: {name: tuned}
spec:
  schedulerName: packed
  terminationGracePeriodSeconds: 1
  securityContext:
    sysctls: [{name: net.core.somaxconn, value: "1234"}]
  containers:
  - {name: main, image: IMAGE, args: [pause]}
`
)

// changedSettings adds settings of the kernel and of Kubernetes' programs to a running cluster, uses them in a pod, and
// removes them again.
func (u *user) changedSettings(t *testing.T) {
	before := u.effects(t)
	without := u.file(t)
	for _, part := range []struct {
		name string
		run  func(t *testing.T)
	}{
		{"a wrong one changes nothing", u.refusedSettings},
		{"added", func(t *testing.T) {
			u.edit(t, "hosts:\n", settings+"hosts:\n")
			t.Log(u.muster(t, "plan"))
			t.Log(u.muster(t, "apply"))
			u.hasEffects(t, effects{mapCount: "300000", gate: "1", pods: "99", unit: "--event-ttl=2h"})
			u.applyNothing(t, "cp-1")
		}},
		{"used by a pod", u.tunedPod},
		{"removed", func(t *testing.T) {
			if err := os.WriteFile(u.inventory, []byte(without), 0o600); err != nil {
				t.Fatal(err)
			}
			u.muster(t, "apply", "--yes") // an earlier inventory
			u.hasEffects(t, before)
			u.applyNothing(t, "cp-1")
		}},
	} {
		if !t.Run(part.name, part.run) {
			t.FailNow()
		}
	}
}

// effects are what settings change.
type effects struct{ mapCount, gate, pods, unit string }

// hasEffects checks the settings right after an apply. A restarted kubelet is ready before it has updated its Node.
func (u *user) hasEffects(t *testing.T, want effects) {
	t.Helper()
	got := u.effects(t)
	if got.pods != want.pods {
		u.kubectl(t, "wait", "--for=jsonpath={.status.capacity.pods}="+want.pods, "node/cp-1", "--timeout=30s")
		got.pods = u.effects(t).pods
	}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func (u *user) effects(t *testing.T) effects {
	t.Helper()
	e := effects{
		mapCount: u.on(t, "cp-1", "sysctl -n vm.max_map_count"),
		pods:     u.kubectl(t, "get", "node", "cp-1", "-o", "jsonpath={.status.capacity.pods}"),
		unit:     u.on(t, "cp-1", "grep -o -e '--event-ttl=[^ ]*' /etc/systemd/system/kube-apiserver.service || true"),
	}
	for line := range strings.Lines(u.kubectl(t, "get", "--raw", "/metrics")) {
		if strings.HasPrefix(line, `kubernetes_feature_enabled{name="ContainerStopSignals"`) {
			e.gate = strings.TrimSpace(line[strings.LastIndex(line, " "):])
		}
	}
	return e
}

// refusedSettings tries a feature gate and an argument that no program has. No service is restarted.
func (u *user) refusedSettings(t *testing.T) {
	const started = "systemctl show -p ExecMainStartTimestampMonotonic containerd kubelet kube-apiserver kube-controller-manager kube-scheduler"
	without, running := u.file(t), u.on(t, "cp-1", started)
	for wrong, want := range map[string]string{
		"featureGates: {NoSuchGate: true}":                                                                  "NoSuchGate",
		"arguments: {kube-apiserver: {no-such-flag: 1}}":                                                    "no-such-flag",
		"kubelet: {topologyManagerPolicy: no-such-policy}":                                                  "no-such-policy",
		"scheduler: {profiles: [{schedulerName: a, plugins: {filter: {enabled: [{name: NoSuchPlugin}]}}}]}": "NoSuchPlugin",
	} {
		u.edit(t, "hosts:\n", wrong+"\nhosts:\n")
		if r := u.run(t, "muster", "", "apply"); r.code == 0 || !strings.Contains(r.stdout+r.stderr, want) {
			t.Errorf("%s: %s", wrong, r)
		}
		if err := os.WriteFile(u.inventory, []byte(without), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if now := u.on(t, "cp-1", started); now != running {
		t.Errorf("services were restarted:\n%s\n%s", running, now)
	}
}

// tunedPod runs a pod with a kernel parameter that kubelets refuse by default, placed by the second scheduler profile.
func (u *user) tunedPod(t *testing.T) {
	image := u.kubectl(t, "get", "deployment", "hello", "-o", "jsonpath={.spec.template.spec.containers[0].image}")
	defer u.allowPrivileged(t)()
	u.kubectl(t, "apply", "-f", u.fileWith(t, strings.Replace(tuned, "IMAGE", image, 1)))
	u.kubectl(t, "wait", "--for=condition=Ready", "pod/tuned", "--timeout=5m")
	if got := u.kubectl(t, "exec", "tuned", "--", "cat", "/proc/sys/net/core/somaxconn"); got != "1234" {
		t.Errorf("the pod has %q", got)
	}
	if by := u.kubectl(t, "get", "events", "--field-selector", "involvedObject.name=tuned,reason=Scheduled", "-o", "jsonpath={.items[*].reportingComponent}"); by != "packed" {
		t.Errorf("the pod was placed by %q", by)
	}
	u.kubectl(t, "delete", "pod", "tuned")
}
