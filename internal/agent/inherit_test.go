// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/adoptstep"
	"github.com/muster-project/muster/templates"
)

// A reset of an adopted host restores no part of kubeadm's cluster, and the journal keeps none of its keys.
func TestResetAfterAdoption(t *testing.T) {
	h := newHost(t)
	const unit, key, volume = "/etc/systemd/system/kubelet.service", "/etc/kubernetes/pki/ca.key", "/var/lib/kubelet/pods/1/volumes/a"
	h.Write(unit, 0o644, "of the package\n")
	h.Write(key, 0o600, "secret")
	h.Write("/var/lib/kubelet/config.yaml", 0o644, "kubeadm's")
	h.kernel.mount(volume)
	if err := h.Units.Restart(t.Context(), "kubelet.service"); err != nil {
		t.Fatal(err)
	}
	h.mustApply(
		step.Directory{Path: templates.ConfigDir, Mode: 0o755, Whole: true},
		adoptstep.Inherit{Directories: []string{"/etc/kubernetes", "/var/lib/kubelet", "/var/lib/etcd"}, Units: []string{"kubelet.service"}},
		step.File{Path: key, Mode: 0o600, Data: "the same secret"},
		step.Directory{Path: "/var/lib/kubelet", Mode: 0o750, Whole: true},
		step.File{Path: unit, Mode: 0o644, Data: "muster's\n"},
		step.Unit{Name: "kubelet.service"},
	)
	if tree := h.Tree("/etc"); strings.Contains(tree, "ca.key") {
		t.Errorf("the journal has the key:\n%s", tree)
	}
	h.open()
	if left := h.resetLeaves(); len(left) != 1 || !strings.Contains(left[0], "a node of kubeadm") {
		t.Errorf("it reports %q", left)
	}
	for _, path := range []string{key, "/var/lib/kubelet/config.yaml", "/etc/systemd/system/multi-user.target.wants/kubelet.service", templates.ConfigDir} {
		if h.Exists(path) {
			t.Errorf("%s is left", path)
		}
	}
	if mounts := h.Read("/proc/self/mountinfo"); strings.Contains(mounts, volume) || len(h.Units.Active()) > 0 || h.Read(unit) != "of the package\n" {
		t.Errorf("active: %v; mounts: %s", h.Units.Active(), mounts)
	}
}

// The agent does not end between the end of a static pod and the start of its unit.
func TestHandoverOutlivesTheOperator(t *testing.T) {
	h := newHost(t)
	h.Write("/etc/kubernetes/manifests/a.yaml", 0o600, "kind: Pod")
	h.Write("/etc/systemd/system/a.service", 0o644, "[Service]")
	begun, end := stubborn(h)
	h.Exec.Programs["systemctl"] = h.Exec.Programs["modprobe"]
	muster, node := h.sessions()
	served := make(chan struct{})
	go func() { _ = h.agent.ServeFor(t.Context(), node, 100*time.Millisecond); close(served) }()
	go func() {
		steps := step.List{adoptstep.Takeover{Pods: []adoptstep.StaticPod{{Manifest: "/etc/kubernetes/manifests/a.yaml", Port: 1, Unit: step.Unit{Name: "a.service"}}}}}
		_ = protocol.Stream(context.Background(), muster, protocol.Request{Op: protocol.OpApply, Steps: steps}, func(step.Event) {})
	}()
	<-begun
	muster.Close()
	time.AfterFunc(400*time.Millisecond, end)
	<-served
	if h.Units.Restarts["a.service"] != 1 {
		t.Error("the unit was not started")
	}
}
