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

// beforeDefaults is the last release that enforced neither NetworkPolicies nor Pod Security, and kept no deleted volumes.
const beforeDefaults = "2e888a9e"

// shop is a database on w-1.
const shop = `{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: db, namespace: shop}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
{apiVersion: v1, kind: Pod, metadata: {name: db, namespace: shop}, spec: {nodeSelector: {kubernetes.io/hostname: w-1}, terminationGracePeriodSeconds: 1,
  containers: [{name: main, image: "muster.local/agnhost:2.66.1", args: [pause], volumeMounts: [{name: data, mountPath: /data}]}],
  volumes: [{name: data, persistentVolumeClaim: {claimName: db}}]}}
`

// TestSafeDefaults gives a cluster of the release before them the safe defaults, and then loses what they protect.
//
//verify:uses internal/bundle/modules/kube-network-policies internal/bundle/modules/local-path-provisioner
func TestSafeDefaults(t *testing.T) {
	all := []string{"control-plane", "etcd", "worker"}
	u := newUser(t, lab.Spec{Name: "e2e-defaults", Machines: []lab.Machine{{Name: "cp-1", Roles: all, MemoryMiB: 1536}, {Name: "w-1", MemoryMiB: 1536}}})
	old := u.earlier(t, beforeDefaults)
	old.muster(t, "addons", "enable", "local-path")
	old.muster(t, "bundle", "build")
	u.muster(t, "bundle", "build")
	old.muster(t, "init")
	old.muster(t, "sample") // which has the image of the test
	u.kubectl(t, "apply", "-f", "testdata/policies.yaml", "-f", "testdata/before-defaults.yaml")
	u.policy(t, "guarded", "friends", friendsPolicy)
	u.openShop(t)
	u.kubectl(t, "exec", "db", "-n", "shop", "--", "sh", "-c", "echo orders >/data/table")
	u.kubectl(t, "wait", "--for=condition=Ready", "pods", "--all", "-n", "guarded", "--timeout=5m")
	for _, part := range []struct {
		name string
		run  func(t *testing.T)
	}{
		{"the plan names what changes, and apply asks", u.asksForDefaults},
		{"apply breaks nothing", u.getsDefaults},
		{"a deleted namespace returns with its data", u.bindsAgain},
		{"a deleted volume goes with its PersistentVolume", u.deletesKeptVolume},
		{"a deleted volume makes room", u.keptVolumeMakesRoom},
		{"a host that the inventory lacks", u.abandonedHost},
		{"a host with a volume leaves only with consent", u.leavesWithVolume},
	} {
		if !t.Run(part.name, part.run) {
			t.FailNow()
		}
	}
}

// openShop starts the database, and returns its volume and the directory of that.
func (u *user) openShop(t *testing.T) (volume, dir string) {
	t.Helper()
	eventually(t, time.Minute, "the database is created", func() error { // after the namespace's ServiceAccount
		if r := u.run(t, "kubectl", "", "apply", "-f", u.fileWith(t, shop)); r.code != 0 {
			return fmt.Errorf("%s", r)
		}
		return nil
	})
	u.kubectl(t, "wait", "--for=condition=Ready", "pod/db", "-n", "shop", "--timeout=5m")
	volume = u.kubectl(t, "get", "pvc", "db", "-n", "shop", "-o", "jsonpath={.spec.volumeName}")
	return volume, u.kubectl(t, "get", "pv", volume, "-o", "jsonpath={.spec.local.path}")
}

// closeShop deletes the database's namespace, and waits until its volume is released.
func (u *user) closeShop(t *testing.T, volume string) {
	t.Helper()
	u.kubectl(t, "delete", "namespace", "shop", "--timeout=5m")
	u.kubectl(t, "wait", "--for=jsonpath={.status.phase}=Released", "pv/"+volume, "--timeout=2m")
}

// endsWith runs muster, which must exit with a code and print some texts, however it folds its lines.
func (u *user) endsWith(t *testing.T, code int, command string, texts ...string) {
	t.Helper()
	r := u.run(t, "muster", "", strings.Fields(command)...)
	t.Logf("muster %s: %s", command, r)
	if r.code != code {
		t.Fatalf("the exit code is not %d", code)
	}
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(r.stdout+" "+r.stderr), " "), text) {
			t.Errorf("the output lacks %q", text)
		}
	}
}

func (u *user) asksForDefaults(t *testing.T) {
	u.endsWith(t, 0, "plan", "guarded/friends", "DaemonSet agent has a privileged container", "CronJob nightly has a hostPath volume")
	u.endsWith(t, 0, "status", "NetworkPolicies have no effect: guarded/friends")
	u.endsWith(t, 1, "apply", "guarded/friends", "not confirmed")
	u.open(t, "near far friend", "")
}

func (u *user) getsDefaults(t *testing.T) {
	const containers = `jsonpath={range .items[*]}{.metadata.name} {.status.containerStatuses[*].containerID}{"\n"}{end}`
	running := func() string {
		return u.kubectl(t, "get", "pods", "-A", "--field-selector=metadata.namespace!=kube-system", "-o", containers)
	}
	before := running()
	t.Log(u.muster(t, "apply", "--yes"))
	if diff := difference(before, running()); diff != "" {
		t.Errorf("containers were restarted:\n%s", diff)
	}
	u.open(t, "friend", "near far")
	u.kubectl(t, "rollout", "restart", "daemonset/agent", "-n", "agents")
	u.kubectl(t, "rollout", "status", "daemonset/agent", "-n", "agents", "--timeout=3m")
	u.kubectl(t, "create", "job", "now", "--from=cronjob/nightly", "-n", "jobs")
	u.kubectl(t, "wait", "--for=condition=Complete", "job/now", "-n", "jobs", "--timeout=3m")
	if r := u.run(t, "kubectl", "", "run", "privileged", "--image=none", "--privileged", "-n", "team"); r.code == 0 || !strings.Contains(r.stderr, "violates PodSecurity") {
		t.Errorf("a privileged pod in another namespace: %s", r)
	}
	u.applyNothing(t, "cp-1", "w-1")
}

func (u *user) bindsAgain(t *testing.T) {
	volume, dir := u.openShop(t)
	u.closeShop(t, volume)
	u.endsWith(t, 0, "status", "1 deleted or replaced volume: shop/db on w-1")
	u.on(t, "w-1", "test -f "+dir+"/table")
	u.kubectl(t, "patch", "pv", volume, "-p", `{"spec": {"claimRef": {"uid": null}}}`)
	if again, _ := u.openShop(t); again != volume {
		t.Errorf("the claim has the volume %s instead of %s", again, volume)
	}
	if got := u.kubectl(t, "exec", "db", "-n", "shop", "--", "cat", "/data/table"); got != "orders" {
		t.Errorf("the volume has %q", got)
	}
}

func (u *user) deletesKeptVolume(t *testing.T) {
	volume, dir := u.openShop(t)
	u.closeShop(t, volume)
	u.kubectl(t, "delete", "pv", volume, "--timeout=3m")
	u.on(t, "w-1", "test ! -e "+dir)
}

func (u *user) keptVolumeMakesRoom(t *testing.T) {
	volume, dir := u.openShop(t)
	u.closeShop(t, volume)
	u.on(t, "w-1", "fallocate -l 1G "+dir+"/large")
	// The kubelet evicts pods below 15%.
	u.on(t, "w-1", `set -- $(stat -f -c '%a %b %S' /var/lib); fallocate -l $((($1 - $2 * 16 / 100) * $3)) /var/filler`)
	defer u.on(t, "w-1", "rm /var/filler")
	u.kubectl(t, "wait", "--for=delete", "pv/"+volume, "--timeout=3m")
	u.on(t, "w-1", "test ! -e "+dir)
	events := u.kubectl(t, "get", "events", "-A", "-o", "jsonpath={.items[*].reason}")
	if !strings.Contains(events, "VolumeDeletedEarly") || strings.Contains(events, "NodeHasDiskPressure") {
		t.Errorf("the Events are %s", events)
	}
}

func (u *user) abandonedHost(t *testing.T) {
	without, _, _ := strings.Cut(u.file(t), "  - name: w-1")
	file := u.fileWith(t, without)
	u.endsWith(t, 1, "status -f "+file, "the inventory does not have w-1")
	u.endsWith(t, 1, "apply -f "+file, "the cluster also has w-1")
	u.muster(t, "apply")
}

func (u *user) leavesWithVolume(t *testing.T) {
	const lost = "the volume shop/db (1Gi) on w-1"
	u.openShop(t)
	for _, command := range []string{"remove w-1 --dry-run", "remove w-1 --yes", "reset w-1 --yes"} {
		u.endsWith(t, 1, command, "the cluster would lose "+lost, "--delete-local-data")
	}
	u.endsWith(t, 0, "reset w-1 --delete-local-data --dry-run", lost)
	u.muster(t, "reset", "w-1", "--delete-local-data", "--yes")
	t.Log(u.muster(t, "join", "w-1"))
	if tables := u.on(t, "w-1", "nft list tables"); strings.Contains(tables, "muster-hold") || !strings.Contains(tables, "kube-network-policies") {
		t.Errorf("after the join, w-1 has the tables %s", tables)
	}
}
