// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// TestStandby has a drill, loses a site, continues the cluster at another one, and returns it without
// loss. Each site is one machine.
//
//verify:uses internal/bundle/modules/local-path-provisioner internal/bundle/modules/restic
func TestStandby(t *testing.T) {
	roles := []string{"control-plane", "etcd", "worker"}
	u := newUser(t, lab.Spec{Name: "e2e-standby", Machines: []lab.Machine{
		{Name: "cp-1", Roles: roles, MemoryMiB: 1536}, {Name: "cp-2", Roles: roles, MemoryMiB: 1536, Spare: true},
	}})
	u.nameDemo(t)
	bare := u.states(t, "cp-2")
	u.muster(t, "bundle", "build", "--addons", "local-path")
	u.edit(t, "\nhosts:", "\naddons: {local-path: {}}\nhosts:")
	second := u.secondSite(t)
	t.Log(u.muster(t, "init"))
	u.muster(t, "sample")
	u.kubectl(t, "create", "-f", u.fileWith(t, fmt.Sprintf(notes, u.kubectl(t, "get", "deployment", "hello", "-o", "jsonpath={.spec.template.spec.containers[0].image}"))))
	u.note(t, "before")
	u.kubectl(t, "create", "configmap", "before", "--from-literal=text=1")
	u.muster(t, "backup", "create")
	u.follow(t, "disaster-recovery.md", "Set it up", func(r *runbook) {
		r.do("muster check -f standby.yaml")
		r.do("muster standby setup -f standby.yaml")
		r.do("muster standby status -f standby.yaml")
	})
	stage(t, "the standby site waits", func(t *testing.T) { u.waits(t, second) })
	u.follow(t, "disaster-recovery.md", "A drill", drill)
	u.follow(t, "disaster-recovery.md", "The primary site is lost", func(r *runbook) { failOver(r, second) })
	u.follow(t, "disaster-recovery.md", "Fail back to the primary site", func(r *runbook) { switchBack(r, second, bare["cp-2"]) })
}

// notes is a pod with a local volume.
const notes = `{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: notes}, spec: {selector: {matchLabels: {app: notes}},
  template: {metadata: {labels: {app: notes}}, spec: {terminationGracePeriodSeconds: 1,
    containers: [{name: notes, image: %q, command: [sleep, 1d], securityContext: {runAsUser: 0}, volumeMounts: [{name: data, mountPath: /data}]}]}},
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}`

// note adds a word to the volume of notes, and returns all that it has.
func (u *user) note(t *testing.T, word string) (all string) {
	t.Helper()
	eventually(t, 4*time.Minute, "the pod with the volume runs", func() error {
		r := u.run(t, "kubectl", "", "exec", "notes-0", "--", "sh", "-c", "echo "+word+" >> /data/notes && cat /data/notes")
		if all = strings.Join(strings.Fields(r.stdout), " "); r.code != 0 {
			return errors.New(r.String())
		}
		return nil
	})
	return all
}

func drill(r *runbook) {
	const node = "jsonpath={.items[*].metadata.name}"
	r.do("muster standby failover -f standby.yaml --force --yes")
	r.do("muster kubeconfig -f standby.yaml --context drill")
	copied := r.on(r.t, "cp-2", kubectlOnHost("get nodes -o '"+node+"'")+" && rm -r /run/kubectl") // both sites have the lab's api.endpoint
	if live := r.kubectl(r.t, "get", "nodes", "-o", node); live != "cp-1" || copied != "cp-2" {
		r.t.Errorf("the live cluster has the nodes %q, and the drill's has %q", live, copied)
	}
	r.verdict("muster status -f standby.yaml", "is healthy")
	r.do("muster reset -f standby.yaml --yes")
	r.allReady(r.t, "cp-1")
	r.do("muster standby setup -f standby.yaml")
	r.do("muster standby status -f standby.yaml")
}

func failOver(r *runbook, second string) {
	r.kubectl(r.t, "create", "configmap", "lost", "--from-literal=text=1")
	r.note(r.t, "lost")
	must(r.t, r.lab.Kill(r.t.Context(), "cp-1"))
	r.do("muster standby failover -f standby.yaml --yes")
	r.continued(r.t, "cp-2", second, "configmap/before")
	if got := r.note(r.t, "after"); got != "before after" {
		r.t.Errorf("after the failover the volume has %q", got)
	}
	if found := r.kubectl(r.t, "get", "configmap", "lost", "--ignore-not-found"); found != "" {
		r.t.Errorf("an object from after the backup exists: %s", found)
	}
	r.verdict("muster status -f standby.yaml", "is healthy")
}

// switchBack returns the cluster to the first site. bare is the state of the second site's machine before the setup.
func switchBack(r *runbook, second, bare string) {
	const running = "systemctl is-active etcd kubelet kube-apiserver containerd | sort -u; ls /sys/fs/cgroup/kubepods.slice 2>/dev/null | grep -c '^kubepods' || true"
	must(r.t, r.lab.Start(r.t.Context(), "cp-1"))
	eventually(r.t, 2*time.Minute, "etcd runs, for the last backup", func() error {
		if members := r.run(r.t, "muster", "", "etcd", "members"); !strings.Contains(members.stdout, "healthy") {
			return errors.New(members.String())
		}
		return nil
	})
	r.do("muster reset -f muster.yaml --yes")
	r.do("muster kubeconfig -f standby.yaml")
	r.kubectl(r.t, "create", "configmap", "after", "--from-literal=text=1")
	r.edit(r.t, "hosts:", "standby: {primary: standby.yaml}\nhosts:")
	r.do("muster apply -f standby.yaml")
	r.do("muster standby setup -f muster.yaml")
	r.kubectl(r.t, "create", "configmap", "last", "--from-literal=text=1") // after the newest backup that the first site has
	r.note(r.t, "last")
	r.do("muster standby switchover -f muster.yaml --yes")
	r.continued(r.t, "cp-1", r.inventory, "configmap/before", "configmap/after", "configmap/last")
	if got := r.note(r.t, "back"); got != "before after last back" {
		r.t.Errorf("after the switchover the volume has %q", got)
	}
	if left := r.on(r.t, "cp-2", running); left != "inactive\n0" {
		r.t.Errorf("at the other site there is %q", left)
	}
	r.refused(r.t, "--start-stopped", "apply", "-f", second)
	r.do("muster reset -f standby.yaml --yes")
	if diff := difference(bare, r.on(r.t, "cp-2", state)); diff != "" {
		r.t.Errorf("cp-2 is not as it was:\n%s", diff)
	}
	r.do("muster kubeconfig -f muster.yaml")
	r.do("muster standby setup -f standby.yaml")
	r.edit(r.t, "standby: {primary: standby.yaml}\n", "")
	r.healthy("")
	r.do("muster standby status -f standby.yaml")
}

// secondSite writes an inventory with the lab's spare machine, and returns its path.
func (u *user) secondSite(t *testing.T) string {
	t.Helper()
	head, hosts, _ := strings.Cut(u.file(t), "hosts:\n")
	_, spare, found := strings.Cut(hosts, "#  - {name: cp-2")
	if !found {
		t.Fatalf("no spare machine in\n%s", hosts)
	}
	path := filepath.Join(u.dir, "standby.yaml")
	text := head + "standby: {primary: muster.yaml}\nhosts:\n  - {name: cp-2" + spare
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// waits sets the second site up again, and restores the backup there for a test. While the
// first site serves, it does not take over.
func (u *user) waits(t *testing.T, second string) {
	t.Helper()
	if again := u.muster(t, "standby", "setup", "-f", second); !strings.Contains(again.stdout, "nothing written") {
		t.Errorf("the second setup changed something: %s", again)
	}
	t.Log(u.muster(t, "standby", "test", "-f", second))
	t.Log(u.muster(t, "standby", "status", "-f", second))
	if keys := u.on(t, "cp-1", "grep -c 'restrict,command=.*muster-etcd share' /root/.ssh/authorized_keys"); keys != "1" {
		t.Errorf("%s keys can read backups", keys)
	}
	if r := u.run(t, "muster", "", "standby", "failover", "-f", second, "--yes"); r.code == 0 || !strings.Contains(r.stderr, "the primary site answers: the API server of cp-1") {
		t.Errorf("two clusters: %s", r)
	}
	if r := u.run(t, "muster", "", "init", "-f", second); r.code == 0 || !strings.Contains(r.stderr, "runs at its primary site") {
		t.Errorf("a new cluster: %s", r)
	}
}

// continued checks that one node is left, that it has the objects, and that the sample runs.
func (u *user) continued(t *testing.T, node, inventory string, objects ...string) {
	t.Helper()
	u.allReady(t, node)
	for _, object := range objects {
		u.kubectl(t, "get", object)
	}
	u.muster(t, "sample", "-f", inventory) // its image is in no registry
	u.sampleAnswers(t, node, "10.77.0.1"+strings.TrimPrefix(node, "cp-"))
}
