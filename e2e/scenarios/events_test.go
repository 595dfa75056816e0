// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

const separateEvents = "\napi:\n  events: separate\n"

// TestEvents gives the Events of a running cluster an etcd of their own, lets that fail, and returns to the shared one.
// The first control plane has no member of etcd, so that the cluster continues without it.
func TestEvents(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-events", Machines: []lab.Machine{
		{Name: "cp-1", Roles: []string{"control-plane"}, MemoryMiB: 2048}, {Name: "cp-2", Roles: []string{"control-plane", "etcd"}, MemoryMiB: 2048},
	}})
	bare := u.states(t, "cp-1", "cp-2")
	u.edit(t, "\nhosts:\n", "\narguments: {kube-apiserver: {etcd-compaction-interval: 10s}}\nhosts:\n") // which has to cope with each server
	u.muster(t, "init")
	for _, part := range []struct {
		name string
		run  func(t *testing.T)
	}{
		{"switched on", func(t *testing.T) {
			u.event(t, "cp-1", "shared")
			u.edit(t, "\napi:\n", separateEvents)
			t.Log(u.muster(t, "apply"))
			u.event(t, "cp-2", "first")
			u.events(t, "cp-1", "first")
			u.applyNothing(t, "cp-1", "cp-2")
		}},
		{"lost", u.eventsLost},
		{"switched off", func(t *testing.T) {
			u.edit(t, separateEvents, "\napi:\n")
			t.Log(u.muster(t, "apply", "--yes")) // an earlier inventory
			u.events(t, "cp-2", "shared")
			if left := u.on(t, "cp-1", "find /etc/systemd/system /var/lib/muster-events -mindepth 1 -path '*muster-events*'"); left != "" {
				t.Errorf("left on cp-1: %s", left)
			}
		}},
		{"reset leaves nothing", func(t *testing.T) { u.reset(t, bare) }},
	} {
		if !t.Run(part.name, part.run) {
			t.Log(u.on(t, "cp-2", "journalctl -u muster-events -n 40 --no-pager"))
			t.FailNow()
		}
	}
}

// TestEventsWithNewCAs replaces the CAs of a cluster that has an etcd for Events, and restores a backup with the former ones.
func TestEventsWithNewCAs(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-events-cas", Machines: lab.Standard(1, 0, 0, 2048)})
	u.nameDemo(t)
	u.edit(t, "\napi:\n", separateEvents)
	u.muster(t, "init")
	u.event(t, "cp-1", "first")
	u.muster(t, "backup", "create", "--to", u.dir)
	u.follow(t, "certificates.md", "Replacing the CAs", func(r *runbook) {
		r.do("muster certs rotate-ca")
		r.do("muster kubeconfig")
		r.do("muster certs rotate-ca --until drop --yes")
		r.do("muster certs status")
		r.healthy("")
	})
	u.event(t, "cp-1", "rotated")
	u.refused(t, "from before a rotation of the CAs", "restore", u.backupFile(t), "--yes")
	t.Log(u.muster(t, "restore", u.backupFile(t), "--yes", "--context", "restored"))
	u.event(t, "cp-1", "restored")
	u.events(t, "cp-1", "first restored rotated")
}

func (u *user) eventsLost(t *testing.T) {
	u.on(t, "cp-1", "systemctl kill -s STOP muster-events")
	u.event(t, "cp-2", "second")
	u.events(t, "cp-2", "second")

	u.on(t, "cp-2", "systemctl stop muster-events")
	eventually(t, time.Minute, "/readyz fails", func() error {
		if _, err := u.asAdmin(t, "cp-2", "6443", "get --raw /readyz"); err == nil {
			return errors.New("it is ready")
		}
		return nil
	})
	for _, m := range []string{"cp-1", "cp-2"} {
		if out, err := u.asAdmin(t, m, "7443", "create configmap without-events-"+m); err != nil {
			t.Errorf("%s: %v: %s", m, err, out)
		}
		if state := u.on(t, m, "cat /run/muster-balancer/status.json"); strings.Contains(state, "etcd-override") {
			t.Errorf("the balancer of %s avoids an API server: %s", m, state)
		}
	}
	if r := u.run(t, "muster", "", "status"); r.code == 0 || !strings.Contains(r.stdout, "muster-events") {
		t.Errorf("status does not name the service: %s", r)
	}

	u.on(t, "cp-1", "systemctl kill -s KILL muster-events")
	u.on(t, "cp-2", "systemctl start muster-events")
	u.event(t, "cp-1", "third")
	u.events(t, "cp-2", "third")
	for _, m := range []string{"cp-1", "cp-2"} {
		if crashes := u.on(t, m, "journalctl -u kube-apiserver -o cat | grep -A20 '^panic:' || true"); crashes != "" {
			t.Errorf("the API server of %s: %s", m, crashes)
		}
	}
}

// asAdmin runs kubectl on a control plane, with its API server or its balancer.
func (u *user) asAdmin(t *testing.T, machine, port, arguments string) (string, error) {
	return u.lab.Run(t.Context(), machine, "cd /etc/kubernetes/pki; /opt/muster/bin/kubectl --cache-dir=/run/muster/kubectl --request-timeout=20s --certificate-authority=ca.crt "+
		"--client-certificate=super-admin.crt --client-key=super-admin.key --server=https://127.0.0.1:"+port+" "+arguments)
}

// event creates an Event through the API server of a machine.
func (u *user) event(t *testing.T, machine, name string) {
	t.Helper()
	eventually(t, 30*time.Second, "create Event "+name, func() error {
		out, err := u.asAdmin(t, machine, "6443", fmt.Sprintf(`create --raw /api/v1/namespaces/default/events -f - <<E
{"metadata": {"name": %q, "labels": {"test": "yes"}}, "involvedObject": {"namespace": "default"}}
E`, name))
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

// events waits until the API server of a machine has these Events of the test.
func (u *user) events(t *testing.T, machine, want string) {
	t.Helper()
	eventually(t, 15*time.Second, "the Events are "+want, func() error {
		got, err := u.asAdmin(t, machine, "6443", "get events.v1.events.k8s.io -l test -o 'jsonpath={.items[*].metadata.name}'")
		if err != nil || strings.TrimSpace(got) != want {
			return errors.Join(fmt.Errorf("they are %q", got), err)
		}
		return nil
	})
}
