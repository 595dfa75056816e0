// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// TestChanges uses saved plans, drift, history and undo on a cluster of two machines.
func TestChanges(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-changes", Machines: []lab.Machine{
		{Name: "cp-1", Roles: []string{"control-plane", "etcd"}, MemoryMiB: 1536}, {Name: "w-1", Roles: []string{"worker"}, MemoryMiB: 1024},
	}})
	first := filepath.Join(u.dir, "first.plan")
	u.muster(t, "plan", "-o", first)
	u.muster(t, "apply", first)
	u.muster(t, "kubeconfig")
	u.exits(t, 1, "`muster reset` removes it", "undo", "--yes")
	t.Run("a saved plan is applied and undone", u.savedAndUndone)
	t.Run("a run that has broken the API server is undone", u.brokenAndUndone)
	t.Run("the repair of objects is undone", u.objectsUndone)
	t.Run("history", func(t *testing.T) {
		listed := u.exits(t, 0, "failed      muster apply --keep-failed\n", "history").stdout
		if n := strings.Count(listed, "succeeded   muster undo --yes"); n != 3 {
			t.Errorf("%d undos", n)
		}
		u.exits(t, 0, "  + object /api/v1/namespaces/kube-system/configmaps/coredns\n", "history", "last")
		u.applyNothing(t, "cp-1", "w-1")
	})
	t.Run("a slow restart of the kubelet leaves the node Ready", u.slowKubelet)
}

// slowKubelet changes a setting of a kubelet whose start takes longer than the grace period of nodes.
// It is that of the control plane, as the only worker has a longer one.
func (u *user) slowKubelet(t *testing.T) {
	readySince := func() string {
		return u.kubectl(t, "get", "node", "cp-1", "-o", `jsonpath={.status.conditions[?(@.type=="Ready")].lastTransitionTime}`)
	}
	// No node is marked as lost without the contact of the control plane.
	eventually(t, 2*time.Minute, "the Lease muster-contact is renewed", func() error {
		r := u.run(t, "kubectl", "", "get", "lease", "-n", "kube-system", "muster-contact", "-o", "jsonpath={.spec.renewTime}")
		if at, err := time.Parse(time.RFC3339, r.stdout); err != nil || time.Since(at) > 10*time.Second {
			return errors.New(r.String())
		}
		return nil
	})
	before := readySince()
	u.on(t, "cp-1", `d=/run/systemd/system/kubelet.service.d; mkdir -p $d && printf '[Service]\nExecStartPre=sleep 30\n' >$d/slow.conf && systemctl daemon-reload`)
	u.edit(t, "hosts:\n", "kubelet: {maxPods: 98}\nhosts:\n")
	t.Log(u.muster(t, "apply", "--yes"))
	if now := readySince(); now != before {
		t.Errorf("cp-1 was Ready since %s, and now is since %s", before, now)
	}
}

// exits runs muster, which has to print a text and end with a code.
func (u *user) exits(t *testing.T, code int, text string, args ...string) result {
	t.Helper()
	r := u.run(t, "muster", "", args...)
	t.Logf("muster %s: %s", strings.Join(args, " "), r)
	if r.code != code || !strings.Contains(r.stdout+r.stderr, text) {
		t.Errorf("want exit code %d and %q", code, text)
	}
	return r
}

// keepInventory returns a function that restores the inventory file.
func (u *user) keepInventory(t *testing.T) func() {
	text := u.file(t)
	return func() {
		if err := os.WriteFile(u.inventory, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func (u *user) savedAndUndone(t *testing.T) {
	const config = "/var/lib/kubelet/config.yaml"
	state := func() string {
		return u.on(t, "w-1", "sysctl -n vm.max_map_count") + " " + u.kubectl(t, "get", "node", "w-1", "-o", "jsonpath={.status.capacity.pods} {.metadata.labels.tier} {.spec.taints[*].key}")
	}
	before, restore, file := state(), u.keepInventory(t), filepath.Join(u.dir, "change.plan")
	u.edit(t, "hosts:\n", "sysctl: {vm.max_map_count: 300000}\nkubelet: {maxPods: 99}\nhosts:\n")
	u.edit(t, "roles: [worker]", "roles: [worker]\n    labels: {tier: edge}\n    taints: [\"gpu=yes:PreferNoSchedule\"]")
	u.exits(t, 0, "+maxPods: 99\n", "plan", "-o", file)
	u.on(t, "w-1", "cp "+config+" /root/config && echo '# mine' >>"+config)
	u.exits(t, 8, "w-1: file "+config+": what it overwrites has changed", "apply", file)
	u.on(t, "w-1", "cp /root/config "+config)
	u.exits(t, 0, " steps changed, ", "apply", file)
	if got := state(); got != "300000 99 edge gpu" {
		t.Errorf("after the run: %s", got)
	}

	u.on(t, "w-1", "cp "+config+" /root/config && echo '# mine' >>"+config)
	metrics := filepath.Join(u.dir, "drift.prom")
	u.exits(t, 7, "-# mine\n", "drift", "--metrics", metrics)
	if text, err := os.ReadFile(metrics); err != nil || !strings.Contains(string(text), `host="w-1"} 2`) {
		t.Errorf("%v:\n%s", err, text)
	}
	u.exits(t, 1, "on w-1, file "+config+" was changed after the run", "undo", "--yes")
	u.on(t, "w-1", "cp /root/config "+config)

	u.exits(t, 0, "Undone", "undo", "--yes")
	if got := state(); got != before {
		t.Errorf("got %s, want %s", got, before)
	}
	u.exits(t, 0, "Nothing is left", "undo", "--yes")
	restore()
	u.exits(t, 0, "No drift", "drift")
}

func (u *user) brokenAndUndone(t *testing.T) {
	const unit = "/etc/systemd/system/kube-apiserver.service"
	u.on(t, "cp-1", "mkdir "+unit+`.d && printf '[Service]\nExecStartPre=+/bin/sh -c "! grep -q event-ttl=3h `+unit+`"\n' >`+unit+".d/fault.conf")
	restore := u.keepInventory(t)
	u.edit(t, "hosts:\n", "arguments: {kube-apiserver: {event-ttl: 3h}}\nhosts:\n")
	u.exits(t, 5, "kube-apiserver.service", "apply", "--keep-failed")
	u.exits(t, 1, "`muster undo` restores", "status")
	u.exits(t, 0, "Undone", "undo", "--yes")
	restore()
	u.exits(t, 0, "No drift", "drift")
}

func (u *user) objectsUndone(t *testing.T) {
	corefile := func() string {
		return u.kubectl(t, "-n", "kube-system", "get", "configmap", "coredns", "-o", "jsonpath={.data.Corefile}")
	}
	memory := func() string {
		return u.kubectl(t, "-n", "kube-system", "get", "deployment", "coredns", "-o", "jsonpath={.spec.template.spec.containers[0].resources.requests.memory}")
	}
	mine := corefile() + "\n# mine"
	u.kubectl(t, "-n", "kube-system", "patch", "configmap", "coredns", "-p", `{"data": {"Corefile": `+strconv.Quote(mine)+`}}`)
	u.kubectl(t, "-n", "kube-system", "set", "resources", "deployment", "coredns", "--requests=memory=33Mi")
	u.exits(t, 7, "33Mi", "drift")
	u.muster(t, "apply")
	u.exits(t, 0, "Undone", "undo", "--yes")
	if corefile() != mine || memory() != "33Mi" {
		t.Errorf("%s\n%s", memory(), corefile())
	}
	u.muster(t, "apply")
}
