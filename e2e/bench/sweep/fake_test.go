// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/image/imagearchive/archivetest"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/kube/kubetest"
)

// fake is the operator of fake hosts, of which three are control planes.
type fake struct {
	operator
	fleet *fakefleet.Fleet
}

func BenchmarkFake(b *testing.B) {
	muster := filepath.Join(b.TempDir(), "muster")
	_, err := program.Output(exec.CommandContext(b.Context(), "go", "build", "-o", muster, "../../../cmd/muster"))
	must(b, err)
	for _, input := range []struct {
		name     string
		smallest int
		hosts    int // 0 if they are the input
		calls    func(f fake, size int)
	}{
		{"hosts", 5, 0, lifeOfHosts},
		{"library", 5, 0, library},
		{"hanging", 5, 0, oneHostHangs},
		{"pods", 1500, 5, manyPods},
		{"images", 10, 5, manyImages},
		{"runs", 1, 5, manyRuns},
	} {
		b.Run(input.name, func(b *testing.B) {
			sweep(b, input.smallest, func(t *table, size int) {
				hosts := input.hosts
				if hosts == 0 {
					hosts = size
				}
				dir := fakefleet.TempDir(b)
				fleet, err := fakefleet.Start(fakefleet.Options{Dir: dir, ControlPlanes: 3, Workers: hosts - 3})
				must(b, err)
				f := fake{operator{B: b, table: t, muster: muster, dir: dir, cluster: "fake", env: fleet.Env()}, fleet}
				f.writes = f.countWrites
				f.describe(fakefleet.Shape{})
				input.calls(f, size)
				must(b, fleet.Close())
				must(b, os.RemoveAll(dir))
			})
		})
	}
}

// countWrites counts the files that have changed, with their sizes, and the bodies of writes to the API.
func (f fake) countWrites() func() int64 {
	begun, before := time.Now(), f.fleet.Counts()
	return func() int64 {
		files, err := f.fleet.Written(begun)
		must(f.B, err)
		bytes := f.fleet.Counts().APIBytes - before.APIBytes
		for _, file := range files {
			host, path, _ := strings.Cut(file, " ")
			if info, err := os.Lstat(filepath.Join(f.fleet.Machine(host).Root, path)); err == nil && !info.IsDir() {
				bytes += info.Size()
			}
		}
		return bytes
	}
}

// describe writes an inventory with all hosts.
func (f fake) describe(s fakefleet.Shape) {
	s.ControlPlanes, s.Workers = 3, len(f.fleet.Machines)-3
	s.More += "\nshareBundle: never" // a host that serves the bundle keeps 16 files open, and all hosts are in one process
	must(f.B, f.fleet.Describe(s))
}

// upgraded gives the inventory and the bundle the next minor version of Kubernetes.
func (f fake) upgraded() fake {
	f.describe(fakefleet.Shape{Kubernetes: kubernetes.Newest().Version})
	f.env = f.fleet.Env()
	return f
}

func lifeOfHosts(f fake, _ int) {
	f.run("inventory check", "inventory show", "ports", "addons list", "check # of new hosts", "plan # of new hosts", "init")
	f.run("check", "plan", "apply # with nothing to do", "status", "drift", "history", "history last", "certs logins", "secrets status")
	f.run("etcd members", "etcd snapshots", "etcd what-if remove cp-1", "backup create", "backup list", "volumes list")
	f.run("fleet status muster.yaml", "fleet check muster.yaml", "fleet plan muster.yaml", "fleet drift muster.yaml")
	f.pages("", "overview", "hosts", "host?host=w-1", "etcd", "backups", "certificates", "releases", "runs")
	f.run("maintenance w-1 on --yes", "maintenance w-1 off", "rolling w-1 --reboot --yes", "remove w-1 --yes")
	f.describe(fakefleet.Shape{})
	f.run("join w-1")
	f.describe(fakefleet.Shape{More: "sysctl: {vm.swappiness: 1}"})
	f.run("apply # of a kernel parameter", "undo --yes")
	f.describe(fakefleet.Shape{})
	f.run("secrets rotate")
	f.upgraded().run("apply --yes # of a minor version", "reset --yes --delete-backups")
}

func library(f fake, _ int) {
	f.methods("Cluster.Init", "Cluster.Apply", "Fleet.Apply")
	f.upgraded().methods("Cluster.Upgrade", "Cluster.Remove")
}

func oneHostHangs(f fake, _ int) {
	f.prepare("init")
	f.fleet.Machine("w-2").Hang()
	f.exit([]int{0, 1, 4, 6}, "check", "plan", "apply", "status", "drift", "history", "fleet status muster.yaml")
	f.run("etcd members", "backup list", "backup create", "volumes list", "status w-1")
	f.pages("", "overview", "hosts", "certificates", "runs", "pods")
	f.run("maintenance w-1 on --yes")
}

func manyPods(f fake, pods int) {
	f.prepare("init")
	f.fleet.More = map[string]kube.Get{
		kube.Pods: kubetest.Pods(pods, 4000), kube.Nodes: kubetest.Nodes(pods / 30), kube.Deployments: kubetest.Deployments(pods / 5), kube.Budgets: kubetest.Budgets(pods / 5),
	}
	f.run("status", "apply", "diagnose stuck", "volumes list", "rolling w-1 --reboot --yes")
	f.pages("overview", "workloads", "pods", "services", "events")
	f.upgraded().run("plan # of a minor version")
}

func manyImages(f fake, images int) {
	f.prepare("init")
	var archives []string
	for i := range images {
		archives = append(archives, fmt.Sprintf("images/%d.tar", i))
		f.write(archives[i], archivetest.Layout(f, runtime.GOARCH, fmt.Sprint(i), fmt.Sprintf("shop/part-%d:1", i)))
	}
	f.describe(fakefleet.Shape{More: "images: [" + strings.Join(archives, ", ") + "]"})
	f.run("plan", "apply # that imports them", "apply # with nothing to do", "status", "drift")
}

func manyRuns(f fake, runs int) {
	f.prepare("init")
	for i := range runs {
		f.prepare("maintenance w-1 " + []string{"on --yes", "off"}[(runs-i)%2])
	}
	f.run("history", "history last", "apply", "status", "drift")
	f.pages("overview", "runs")
}
