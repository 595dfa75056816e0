// SPDX-License-Identifier: Apache-2.0

package main

import (
	"io"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/kubetest"
	"github.com/muster-project/muster/internal/poll"
)

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// installed returns a fleet that has a cluster.
func installed(b *testing.B, hosts int) (options, *fakefleet.Fleet) {
	o := options{dir: fakefleet.TempDir(b), muster: filepath.Join(b.TempDir(), "muster"), log: io.Discard}
	_, err := program.Output(exec.Command("go", "build", "-trimpath", "-o", o.muster, "../../../cmd/muster"))
	must(b, err)
	f, stop, err := o.start(hosts)
	must(b, err)
	b.Cleanup(stop)
	// A host that serves the bundle keeps 16 files open, and all hosts are in one process.
	must(b, f.Describe(fakefleet.Shape{ControlPlanes: 3, Workers: hosts - 3, More: "shareBundle: never"}))
	_, _, err = o.run(f, o.command(b.Context(), f, "init"))
	must(b, err)
	return o, f
}

func BenchmarkStatusOfAThousand(b *testing.B) {
	o, f := installed(b, 1000)
	const pods = 30_000
	f.More = map[string]kube.Get{kube.Pods: kubetest.Pods(pods, 4000), kube.Deployments: kubetest.Deployments(pods / 5)}
	for b.Loop() {
		created, since, most := f.Counts().TestPods, time.Now(), 0.0
		stop := poll.Every(time.Second, func() {
			now := f.Counts().TestPods
			if passed := time.Since(since); passed >= time.Second/2 { // ticks bunch up after a stall
				most = max(most, float64(now-created)/passed.Seconds())
				created, since = now, time.Now()
			}
		})
		c, _, err := o.run(f, o.command(b.Context(), f, "status"))
		stop()
		must(b, err)
		b.ReportMetric(most, "peak-pods/s")
		b.ReportMetric(float64(c.memory)/1e6, "peak-MB")
	}
}
