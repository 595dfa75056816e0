// SPDX-License-Identifier: Apache-2.0

package fakefleet_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/templates"
)

// Ten hosts serve each other the bundle, and are announced together.
func TestInstallRepeatReset(t *testing.T) {
	f, err := fakefleet.Start(fakefleet.Options{Dir: fakefleet.TempDir(t), ControlPlanes: 3, Workers: 7})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	state := func() fakefleet.State {
		s, err := f.State()
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	bare := state()
	if _, err := f.Reach(t.Context(), cluster.Converge{}); err != nil {
		t.Fatal(err)
	}
	if got := state()["w-2 unit kubelet.service"]; got == "" || len(f.Problems()) > 0 {
		t.Errorf("kubelet of w-2: %q; problems: %q", got, f.Problems())
	}

	before, since := f.Counts(), time.Now()
	report, err := f.Reach(t.Context(), cluster.Converge{})
	if err != nil {
		t.Fatal(err)
	}
	testPods(t, f)
	written, err := f.Written(since)
	if now := f.Counts(); err != nil || report.Changed > 0 || len(written) > 0 || now.Starts != before.Starts || now.APIWrites != before.APIWrites {
		t.Errorf("the second run has changed %d steps and %q; counts %+v, before %+v: %v", report.Changed, written, now, before, err)
	}

	// Programs are restored by other tasks than those of their services.
	for host, path := range map[string]string{"w-2": templates.BinDir + "/kubelet", "cp-2": templates.BinDir + "/containerd"} {
		root := f.Machine(host).Root
		if target, err := os.Readlink(root + path); err == nil {
			path = target
		}
		if err := os.WriteFile(root+path, []byte("replaced by hand"), 0o600); err != nil {
			t.Fatal(err)
		}
		before := f.Counts().Starts
		if _, err := f.Reach(t.Context(), cluster.Converge{}); err != nil || f.Counts().Starts == before {
			t.Errorf("%s of %s is restored, and no service was restarted: %v", path, host, err)
		}
	}

	if _, err := f.Reach(t.Context(), cluster.Reset{}); err != nil {
		t.Fatal(err)
	}
	for _, line := range append(state().Difference(bare), f.Violations()...) {
		t.Error(line)
	}
}

// The fleets of package faults have two workers, of which a fifth would be one, too.
func TestTenthOfWorkersRestarts(t *testing.T) {
	slow := func(_, unit string) time.Duration {
		if unit == templates.KubeletService {
			return 200 * time.Millisecond
		}
		return 0
	}
	fleet, err := fakefleet.Start(fakefleet.Options{Dir: fakefleet.TempDir(t), ControlPlanes: 1, Workers: 20, StartTime: slow})
	f := changing{fleet, t}
	f.must(err)
	defer f.Close()
	for _, more := range []string{"", "kubelet: {maxPods: 99}"} {
		f.must(f.Describe(fakefleet.Shape{ControlPlanes: 1, Workers: 20, More: more}))
		_, err := f.Reach(t.Context(), cluster.Converge{})
		f.must(err)
	}
	for _, line := range append(f.Violations(), f.Problems()...) {
		t.Error(line)
	}
}

// testPods is the end of `muster init`.
func testPods(t *testing.T, f *fakefleet.Fleet) {
	t.Helper()
	c, err := f.Cluster(true)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Pool.Close()
	if result, failed, err := health.TestPods(t.Context(), c.Inventory, c.Pool, health.Before{}, health.PodTest{}); err != nil || failed != nil || len(result.Passed) != len(f.Machines) {
		t.Errorf("pods: %+v, %v, %v", result, failed, err)
	}
}

func TestNothingToDoSendsNoTask(t *testing.T) {
	f := installed(t, fakefleet.Shape{ControlPlanes: 3, Workers: 2})
	f.At = func(_ context.Context, p fakefleet.Point) { t.Errorf("executed %+v", p) }
	before := f.Counts()
	report, err := f.Reach(t.Context(), cluster.Converge{})
	if commands := f.Counts().Commands - before.Commands; err != nil || report.Unchanged == 0 || commands != len(f.Machines) {
		t.Errorf("%d steps, %d SSH commands: %v", report.Unchanged, commands, err)
	}
}
