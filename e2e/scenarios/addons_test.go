// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// TestAddons uses each add-on as people do: it is switched on in a running cluster, and off again.
//
//verify:uses internal/bundle/modules/traefik internal/bundle/modules/local-path-provisioner internal/bundle/modules/victoria-logs internal/bundle/modules/metrics-server
//verify:uses internal/bundle/modules/distribution internal/bundle/modules/prometheus internal/bundle/modules/alertmanager internal/bundle/modules/kube-state-metrics
//verify:uses internal/bundle/modules/node-exporter docs/volumes.md
func TestAddons(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-addons", Machines: lab.Standard(1, 1, 0, 2048)})
	machines := []string{"cp-1", "w-1"}
	bare := u.states(t, machines...)
	u.muster(t, "init")
	u.muster(t, "sample") // which has the image of the test
	u.edit(t, "\nhosts:\n", "\naddons: {monitoring: {webhook: secret, watchdog: secret}}\nhosts:\n")
	u.muster(t, "addons", "enable", "ingress", "local-path", "logs", "metrics-server", "registry")
	t.Log(u.muster(t, "bundle", "build"))
	u.foreignObject(t)
	t.Log(u.muster(t, "apply"))
	u.applyNothing(t, machines...)
	u.kubectl(t, "apply", "-f", "testdata/addons.yaml")
	for _, part := range []struct {
		name string
		run  func(t *testing.T)
	}{
		{"kubectl top", u.top},
		{"a Deployment is scaled by its use of CPU", u.scaled},
		{"a volume survives its pod", u.volumeStays},
		{"a disk of a host is a volume", u.disk},
		{"connections between all nodes are tested", u.connected},
		{"the network is measured", u.benched},
		{"logs are found", u.logged},
		{"an alert arrives without etcd", u.alerted},
		{"an image is pushed and runs", u.images},
		{"what others need is in one file", u.supported},
		{"requests through the ports of a node", u.ingress},
		{"a volume gets larger", u.largerVolume},
		{"data is deleted on request", u.dataDeleted},
		{"switched off", u.addonsOff},
		{"reset leaves nothing", func(t *testing.T) { u.reset(t, bare) }},
	} {
		if !t.Run(part.name, part.run) {
			t.FailNow()
		}
	}
}

func (u *user) top(t *testing.T) {
	for _, what := range []string{"nodes", "pods"} {
		eventually(t, 2*time.Minute, "kubectl top "+what, func() error {
			r := u.run(t, "kubectl", "", "top", what)
			if r.code != 0 || what == "nodes" && (!strings.Contains(r.stdout, "cp-1 ") || !strings.Contains(r.stdout, "w-1 ")) {
				return errors.New(r.String())
			}
			return nil
		})
	}
}

func (u *user) scaled(t *testing.T) {
	eventually(t, 3*time.Minute, "a second pod of busy", func() error {
		if got := u.kubectl(t, "get", "deployment", "busy", "-o", "jsonpath={.status.readyReplicas}"); got != "2" {
			return fmt.Errorf("%s ready: %s", got, u.kubectl(t, "get", "hpa", "busy"))
		}
		return nil
	})
}

func (u *user) volumeStays(t *testing.T) {
	starts := func(want int) {
		eventually(t, 2*time.Minute, "the volume of keeper", func() error {
			r := u.run(t, "kubectl", "", "exec", "deployment/keeper", "--", "cat", "/data/starts")
			if got := len(strings.Fields(r.stdout)); r.code != 0 || got != want {
				return fmt.Errorf("%d starts, want %d: %s", got, want, r)
			}
			return nil
		})
	}
	starts(1)
	u.kubectl(t, "delete", "pod", "-l", "app=keeper")
	starts(2)
	u.refused(t, "the volume default/keeper", "remove", "w-1", "--yes")
	if cordoned := u.kubectl(t, "get", "node", "w-1", "-o", "jsonpath={.spec.unschedulable}"); cordoned != "" {
		t.Fatal("w-1 is cordoned after the refusal")
	}
	volume := u.kubectl(t, "get", "pvc/keeper", "-o", "jsonpath={.spec.volumeName}")
	u.kubectl(t, "delete", "deployment/keeper", "pvc/keeper", "pv/"+volume)
	eventually(t, 2*time.Minute, "the volume is deleted", func() error {
		if left := u.on(t, "w-1", "ls /var/lib/muster-volumes"); strings.Contains(left, "keeper") {
			return errors.New(left)
		}
		return nil
	})
}

// refused runs muster, which must fail with a text.
func (u *user) refused(t *testing.T, want string, args ...string) {
	t.Helper()
	r := u.run(t, "muster", "", args...)
	if printed := strings.Join(strings.Fields(r.stdout+r.stderr), " "); r.code == 0 || !strings.Contains(printed, want) {
		t.Fatalf("muster %s, want %q: %s", strings.Join(args, " "), want, r)
	}
}

// foreignObject has apply refuse an object of metrics-server that exists already, and then hands it over.
func (u *user) foreignObject(t *testing.T) {
	const object = "serviceaccounts/metrics-server"
	u.kubectl(t, "create", "serviceaccount", "metrics-server", kubeSystem)
	u.refused(t, "muster did not create: "+object, "apply")
	if made := u.kubectl(t, "get", "deployment/metrics-server", kubeSystem, "--ignore-not-found"); made != "" {
		t.Fatalf("after the refusal there is %s", made)
	}
	u.kubectl(t, "annotate", object, kubeSystem, "muster-project.github.io/handed-over=true")
}

// largerVolume raises the limit of the logs, which stay in their volume.
func (u *user) largerVolume(t *testing.T) {
	volume := func() string { return u.kubectl(t, "get", "pvc/logs", kubeSystem, "-o", "jsonpath={.spec.volumeName}") }
	before := volume()
	u.edit(t, "logs: {}", "logs: {size: 20Gi}")
	t.Log(u.muster(t, "apply"))
	args := u.kubectl(t, "get", "deployment/logs", kubeSystem, "-o", "jsonpath={.spec.template.spec.containers[0].args}")
	if after := volume(); after != before || !strings.Contains(args, "=16384MiB") {
		t.Errorf("volume %s, before %s; arguments %s", after, before, args)
	}
}

// dataDeleted deletes the files of the registry, which are on either node.
func (u *user) dataDeleted(t *testing.T) {
	exists := func() bool {
		const list = "ls /var/lib/muster-volumes"
		return strings.Contains(u.on(t, "cp-1", list)+u.on(t, "w-1", list), "_kube-system_registry")
	}
	if !exists() {
		t.Fatal("the registry has no directory")
	}
	u.muster(t, "addons", "disable", "registry")
	t.Log(u.muster(t, "apply", "--delete-data", "registry"))
	eventually(t, 2*time.Minute, "the files of the registry are deleted", func() error {
		if exists() {
			return errors.New(u.kubectl(t, "get", "pv"))
		}
		return nil
	})
}

// addonsOff also checks that nothing in the API refers to pods that are gone.
func (u *user) addonsOff(t *testing.T) {
	u.muster(t, "addons", "disable", "ingress", "local-path", "logs", "metrics-server", "monitoring", "registry")
	t.Log(u.muster(t, "apply"))
	for _, kind := range []string{"apiservices", "storageclasses", "clusterroles", "clusterrolebindings", "deployments", "configmaps", "secrets"} {
		left := u.kubectl(t, "get", kind, kubeSystem, "-o", "name")
		for _, name := range []string{"traefik", "metrics", "local-path", "logs", "/monitoring", "muster:monitoring", "node-exporter", "/registry"} {
			if strings.Contains(left, name) {
				t.Errorf("left of %s: %s", kind, left)
			}
		}
	}
	if got := u.kubectl(t, "get", "pvc", kubeSystem, "-o", "jsonpath={.items[*].metadata.name}"); got != "logs monitoring" {
		t.Errorf("data is in %q", got)
	}
	u.applyNothing(t, "cp-1", "w-1")
}

// TestAddonLosesItsVolume replaces the machine with the volume of an add-on. That is restored, or starts empty if it has no backups.
//
//verify:uses internal/bundle/modules/local-path-provisioner internal/bundle/modules/distribution
func TestAddonLosesItsVolume(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-volume", Machines: lab.Standard(1, 1, 0, 1536)})
	u.muster(t, "init")
	u.muster(t, "addons", "enable", "local-path", "registry")
	u.muster(t, "bundle", "build")
	u.muster(t, "apply")
	u.on(t, "w-1", "touch $(echo /var/lib/muster-volumes/*registry)/mark")
	u.muster(t, "backup", "create")
	must(t, errors.Join(u.lab.Erase(t.Context(), "w-1"), u.lab.Start(t.Context(), "w-1")))
	t.Log(u.muster(t, "replace", "w-1", "--yes"))
	u.on(t, "w-1", "test -e /var/lib/muster-volumes/*registry*/mark")
	u.kubectl(t, "annotate", "-n", "kube-system", "pvc/registry", "muster/backup-every=never")
	must(t, errors.Join(u.lab.Erase(t.Context(), "w-1"), u.lab.Start(t.Context(), "w-1")))
	u.refused(t, "the volume kube-system/registry (20Gi) on w-1", "replace", "w-1")
	t.Log(u.muster(t, "replace", "w-1", "--delete-local-data"))
	t.Log(u.muster(t, "apply"))
	u.muster(t, "images", "list")
}

// TestAddonsInOperation takes a cluster with add-ons through what happens after its first day.
//
//verify:uses internal/bundle/modules/local-path-provisioner internal/bundle/modules/kube-network-policies internal/bundle/modules/distribution
func TestAddonsInOperation(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-operation", Machines: lab.Standard(1, 1, 0, 1536)})
	u.muster(t, "addons", "enable", "local-path", "network-policies", "registry")
	u.muster(t, "bundle", "build")
	u.muster(t, "init")
	for _, part := range []struct {
		name string
		run  func(t *testing.T)
	}{
		{"apply while the node with a volume is in maintenance", u.volumeInMaintenance},
		{"restore on new machines", u.volumesRestored},
		{"a bundle with other programs of the same versions", u.programsReplaced},
	} {
		if !t.Run(part.name, part.run) {
			t.FailNow()
		}
	}
}

func (u *user) volumeInMaintenance(t *testing.T) {
	t.Log(u.muster(t, "maintenance", "w-1", "on"))
	t.Log(u.muster(t, "apply"))
	u.muster(t, "maintenance", "w-1", "off")
	u.kubectl(t, "-n", "kube-system", "rollout", "status", "deployment/registry", "--timeout=5m")
}

func (u *user) volumesRestored(t *testing.T) {
	u.muster(t, "backup", "create", "--to", u.dir)
	for _, change := range []func(context.Context, string) error{u.lab.Erase, u.lab.Start} {
		if err := errors.Join(change(t.Context(), "cp-1"), change(t.Context(), "w-1")); err != nil {
			t.Fatal(err)
		}
	}
	t.Log(u.muster(t, "restore", u.backupFile(t), "--yes"))
	eventually(t, time.Minute, "the registry answers", func() error {
		if r := u.run(t, "muster", "", "images", "list"); r.code != 0 {
			return errors.New(r.stderr)
		}
		return nil
	})
}

// programsReplaced applies a bundle of the last commit in which some programs print one more line.
func (u *user) programsReplaced(t *testing.T) {
	const line = "a later build"
	workloads := map[string]string{"coredns": "deployment/coredns", "kube-network-policies": "daemonset/kube-network-policies"}
	source := sourceOf(t, "HEAD")
	for module := range workloads {
		program := fmt.Appendf(nil, "package main\n\nfunc init() { println(%q) }\n", line)
		if err := os.WriteFile(filepath.Join(source, "internal", "bundle", "modules", module, "later.go"), program, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	env := []string{"MUSTER_BUNDLE=" + t.TempDir(), "MUSTER_INVENTORY=" + u.inventory}
	later := *u
	later.dir, later.env = programs(t, source, env...), append(u.env, env...)
	t.Log(later.muster(t, "apply"))
	for _, workload := range workloads {
		if log := u.kubectl(t, "-n", "kube-system", "logs", workload); !strings.Contains(log, line) {
			t.Errorf("%s runs the previous program:\n%s", workload, log)
		}
	}
	later.applyNothing(t, "cp-1", "w-1")
}
