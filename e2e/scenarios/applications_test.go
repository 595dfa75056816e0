// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// TestApplications has plans, gates, drains, waits and status beside the applications of the campaign.
//
//verify:uses internal/bundle/modules/helm internal/bundle/modules/restic
func TestApplications(t *testing.T) {
	c := newCampaign(t, "e2e-applications")
	c.openShop(t)
	t.Run("a larger reservation", c.largerReservation)
	t.Run("a missing kernel parameter", c.missingParameter)
	t.Run("maintenance", c.maintenanceOfDatabase)
	t.Run("a manifest that crashes", c.crashingManifest)
	t.Run("a chart without its image", c.brokenChart)
	t.Run("a failing release during a rollout", c.releaseDuringRollout)
	t.Run("no inodes", c.noInodes)
	t.Run("status with something that hangs", c.hangs)
	t.Run("nodes that are not ready", c.notReadyNodes)
	t.Run("a volume without the add-on local-path", c.staticVolume)
}

func (c *campaign) staticVolume(t *testing.T) {
	c.muster(t, "backup", "create")
	c.on(t, "w-1", "rm -r /srv/db")
	t.Log(c.muster(t, "volumes", "restore", "data-db-0", "--yes"))
	c.shopServes(t)
	t.Log(c.muster(t, "volumes", "move", "data-db-0", "--to", "w-2", "--yes"))
	c.shopServes(t)
	c.says(t, 0, []string{"Backups of 1 volume"}, "status")
}

// says is exits for a text that may be wrapped. It returns the output on one line.
func (u *user) says(t *testing.T, code int, texts []string, args ...string) string {
	t.Helper()
	r := u.exits(t, code, "", args...)
	said := strings.Join(strings.Fields(r.stdout+r.stderr), " ")
	for _, text := range texts {
		contains(t, said, text)
	}
	return said
}

func (c *campaign) largerReservation(t *testing.T) {
	defer c.muster(t, "apply", "--yes")
	defer c.keepInventory(t)()
	c.edit(t, "\nhosts:\n", "\nkubelet: {kubeReserved: {memory: 900Mi}}\nhosts:\n")
	for _, command := range []string{"plan", "apply"} {
		c.says(t, 2, []string{"no room for Deployment default/shop"}, command)
	}
	said := c.says(t, 5, []string{"correct kubelet.kubeReserved.memory in the inventory"}, "apply", "--ignore", "pod-room", "w-1", "w-2")
	first, second := "w-1", "w-2"
	if strings.Contains(said, "w-1: not changed") { // either may get the change first
		first, second = second, first
	}
	contains(t, said, first+": rolled back, and works again")
	contains(t, said, second+": not changed")
	c.shopServes(t)
}

func (c *campaign) missingParameter(t *testing.T) {
	defer c.keepInventory(t)()
	c.edit(t, "\nhosts:\n", "\nsysctl: {vm.no_such_thing: 1}\nhosts:\n")
	c.says(t, 5, []string{"sysctl.vm.no_such_thing"}, "plan")
	c.says(t, 5, []string{"sysctl.vm.no_such_thing", "no host was changed"}, "apply")
}

func (c *campaign) maintenanceOfDatabase(t *testing.T) {
	costs := []string{"StatefulSet default/db (1 of 1 pod): its volume data-db-0 is on this node", "Deployment default/shop (1 of 2 pods): no other node has room"}
	c.says(t, 0, costs, "maintenance", "w-1", "on", "--dry-run")
	c.says(t, 0, costs, "rolling", "--reboot", "--dry-run")
	c.says(t, 0, []string{costs[1], "moved to other nodes: default/data-db-0"}, "remove", "w-1", "--dry-run")
	c.says(t, 0, []string{"Workloads: 2 of 2 are available"}, "status")
	c.says(t, 0, costs, "maintenance", "w-1", "on")
	if left := c.on(t, "w-1", "grep local-volume /proc/mounts; true"); left != "" {
		t.Errorf("the drain has ended before the volume was unmounted: %s", left)
	}
	c.says(t, 1, []string{"2 of 2 are NOT available", "`muster maintenance w-1 off`"}, "status")
	c.muster(t, "maintenance", "w-1", "off")
	c.shopServes(t)
}

func (c *campaign) crashingManifest(t *testing.T) {
	defer c.muster(t, "apply", "--yes")
	defer c.keepInventory(t)()
	set := func(script string) string {
		return fmt.Sprintf(`{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: queue, namespace: default}, spec: {selector: {matchLabels: {app: queue}},
  template: {metadata: {labels: {app: queue}}, spec: {terminationGracePeriodSeconds: 0, containers: [{name: main, image: %q, command: [sh, -c, %q],
  readinessProbe: {periodSeconds: 2, exec: {command: [test, -e, /dev/shm/ready]}}}]}}}}`, c.image, script)
	}
	file := c.fileWith(t, set("echo no such table; exit 2"))
	c.edit(t, "\nhosts:\n", fmt.Sprintf("\nmanifests: [%q]\nhosts:\n", file))
	c.says(t, 5, []string{"installing the manifests of", "exit code 2", "no such table", "--previous"}, "apply")
	c.says(t, 0, []string{"1 of 3 are NOT available: StatefulSet default/queue"}, "status")
	c.says(t, 1, []string{"no such table"}, "diagnose", "stuck")
	must(t, os.WriteFile(file, []byte(set(": >/dev/shm/ready; exec sleep 1000")), 0o600))
	c.says(t, 5, []string{"`kubectl -n default delete pod queue-0`"}, "apply")
	c.kubectl(t, "delete", "pod", "queue-0")
	c.muster(t, "apply")
}

func (c *campaign) brokenChart(t *testing.T) {
	c.muster(t, "bundle", "build", "--only", "helm")
	defer c.muster(t, "apply", "--yes")
	defer c.keepInventory(t)()
	archive := filepath.Join(c.dir, "web.tgz")
	template := func(image string) {
		containers := fmt.Sprintf("containers: [{name: a, image: %q, imagePullPolicy: Never, args: [netexec]}]", image)
		var packed bytes.Buffer
		compressed := gzip.NewWriter(&packed)
		files := tar.NewWriter(compressed)
		must(t, files.AddFS(fstest.MapFS{
			"web/Chart.yaml":         {Data: []byte("{apiVersion: v2, name: web, version: 1.0.0}")},
			"web/templates/web.yaml": {Data: []byte(bystander(1, containers))},
		}))
		must(t, errors.Join(files.Close(), compressed.Close(), os.WriteFile(archive, packed.Bytes(), 0o600)))
	}
	template("missing.invalid/a:1")
	c.edit(t, "\nhosts:\n", fmt.Sprintf("\ncharts: [{name: web, namespace: default, archive: %q}]\nhosts:\n", archive))
	c.says(t, 5, []string{"installing Helm release default/web", "does not become ready", "ErrImageNeverPull"}, "apply")
	template(c.image)
	c.muster(t, "apply")
}

func (c *campaign) releaseDuringRollout(t *testing.T) {
	c.kubectl(t, "create", "deployment", "other", "--image="+c.image)
	defer c.kubectl(t, "delete", "deployment", "other")
	c.kubectl(t, "rollout", "status", "deployment/other")
	var releasing sync.WaitGroup
	r := c.runUntil(t, beforeChange, func(*os.Process) {
		releasing.Go(func() { c.kubectl(t, "set", "image", "deployment/other", "*=missing.invalid/a:1") })
	}, "muster", "rolling", "--no-drain", "w-1", "w-2", "--", "true")
	releasing.Wait()
	if r.code != 0 {
		t.Error(r)
	}
}

func (c *campaign) noInodes(t *testing.T) {
	const dir = "/var/lib/muster-backup"
	c.on(t, "cp-1", "mount -t tmpfs -o nr_inodes=2,size=64M none "+dir+" && touch "+dir+"/last")
	defer c.on(t, "cp-1", "umount "+dir)
	c.says(t, 1, []string{"no inodes left", "df -i"}, "status")
}

// hangs logs how long each verdict takes.
func (c *campaign) hangs(t *testing.T) {
	const drop = "nft 'table inet hang { chain in { type filter hook input priority -300; tcp dport 6443 drop; }; }'"
	for _, hang := range []struct{ host, begin, end, want string }{
		{"w-2", "fsfreeze -f /", "fsfreeze -u /", "w-2"},
		{"cp-1", "fsfreeze -f /", "fsfreeze -u /", "cp-1"},
		{"cp-1", drop, "nft delete table inet hang", "drops connections to TCP port 6443"},
	} {
		over := time.After(37 * time.Second)
		c.on(t, hang.host, fmt.Sprintf(`systemd-run --collect sh -c "sleep 1; %s; sleep 35; %s"`, hang.begin, hang.end))
		time.Sleep(2 * time.Second)
		begun := time.Now()
		c.says(t, 1, []string{"NOT healthy", hang.want}, "status")
		t.Logf("%s on %s: the verdict has taken %s", hang.begin, hang.host, time.Since(begun).Round(time.Second))
		<-over
		if found := c.becomesGreen(t, 3*time.Minute); !found.green {
			t.Fatal(found.text)
		}
	}
}

// notReadyNodes applies a harmful change to workers whose pods still serve.
func (c *campaign) notReadyNodes(t *testing.T) {
	workers := []string{"w-1", "w-2"}
	for _, w := range workers {
		c.on(t, w, "systemctl stop kubelet; touch /run/before-change")
	}
	c.kubectl(t, "wait", "--for=condition=Ready=Unknown", "--timeout=5m", "node/w-1", "node/w-2")
	restore := c.keepInventory(t)
	dropIn := c.fileWith(t, "version = 3\n[plugins.\"io.containerd.cri.v1.runtime\"]\ndrain_exec_sync_io_timeout = \"never\"\n")
	for _, w := range workers {
		c.edit(t, "- name: "+w+"\n", fmt.Sprintf("- name: %s\n    containerd: {dropIns: [%q]}\n", w, dropIn))
	}
	c.says(t, 5, []string{"rolled back, and works again"}, "apply")
	restore()
	reached := slices.DeleteFunc(workers, func(w string) bool { return c.on(t, w, "find /etc/containerd -newer /run/before-change") == "" })
	if len(reached) != 1 {
		t.Errorf("the change has reached %q", reached)
	}
	c.muster(t, "apply", "--yes")
	c.shopServes(t)
}

// TestPowerCutWithWebhook starts a site whose controllers need a webhook in the cluster for their Leases.
func TestPowerCutWithWebhook(t *testing.T) {
	machines := lab.Standard(3, 0, 0, 1536)
	machines[0].Roles = []string{"control-plane", "etcd", "worker"}
	u := newUser(t, lab.Spec{Name: "e2e-leases", Machines: machines})
	u.muster(t, "init")
	u.muster(t, "sample")
	u.kubectl(t, "delete", "deployment", "hello")
	u.workingWebhook(t)
	webhook := u.kubectl(t, "get", "validatingwebhookconfiguration", "policy", "-o", "jsonpath={.webhooks[0].clientConfig.caBundle}")
	u.kubectl(t, "create", "-f", u.fileWith(t, fmt.Sprintf(`{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, metadata: {name: leases},
  webhooks: [{name: leases.example.org, admissionReviewVersions: [v1], sideEffects: None, clientConfig: {service: {namespace: default, name: policy, path: /add-label}, caBundle: %s},
  rules: [{apiGroups: [coordination.k8s.io], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [leases]}]}]}`, webhook)))
	u.kubectl(t, "delete", "validatingwebhookconfiguration", "policy")
	u.kubectl(t, "-n", "kube-system", "wait", "--for=jsonpath={.metadata.labels.added-label}=yes", "lease/kube-controller-manager")
	names := []string{"cp-1", "cp-2", "cp-3"}
	onEach(t, names, u.lab.Kill)
	onEach(t, names, u.lab.Start)
	eventually(t, 4*time.Minute, "status names the webhook", func() error {
		if r := u.run(t, "muster", "", "status"); !strings.Contains(r.stdout, "no Lease can be renewed") || !strings.Contains(r.stdout, "leases.example.org") {
			return errors.New(r.String())
		}
		return nil
	})
	u.kubectl(t, "delete", "mutatingwebhookconfiguration", "leases")
	eventually(t, 4*time.Minute, "the remedy heals the site", func() error {
		if r := u.run(t, "muster", "", "status"); r.code != 0 {
			return errors.New(r.String())
		}
		return nil
	})
}
