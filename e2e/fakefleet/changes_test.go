// SPDX-License-Identifier: Apache-2.0

package fakefleet_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/plan/saved"
	"github.com/muster-project/muster/templates"
)

// changing is a fleet whose cluster is changed by one command after the other.
type changing struct {
	*fakefleet.Fleet
	t *testing.T
}

func (f changing) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// open calls use with connections of their own.
func (f changing) open(use func(*cluster.Cluster)) {
	c, err := f.Cluster(false)
	f.must(err)
	defer c.Pool.Close()
	use(c)
}

// applySaved saves a plan for a shape, verifies it as a later command would, and applies it.
func (f changing) applySaved(s fakefleet.Shape) {
	f.t.Helper()
	f.must(f.Describe(s))
	var then saved.Plan
	f.open(func(c *cluster.Cluster) {
		forecast, err := c.PreviewApply(f.t.Context(), cluster.Converge{}, true)
		f.must(err)
		then, err = forecast.Saved()
		f.must(err)
	})
	f.open(func(c *cluster.Cluster) {
		c.Options.DryRun = true
		_, err := c.Apply(f.t.Context(), cluster.ApplyOptions{Saved: &then})
		f.must(err)
	})
	_, err := f.Reach(f.t.Context(), cluster.Converge{})
	f.must(err)
}

func (f changing) refusesUndo(want string) {
	f.t.Helper()
	_, err := f.Reach(f.t.Context(), cluster.Undo{})
	if refused := new(cluster.UndoError); !errors.As(err, &refused) || !strings.Contains(err.Error(), want) {
		f.t.Errorf("want %q, got %v", want, err)
	}
}

func (f changing) drifts(want string) {
	f.t.Helper()
	f.open(func(c *cluster.Cluster) {
		d, err := c.Drift(f.t.Context(), cluster.Converge{})
		got := "none"
		if err := errors.Join(err, d.Err()); err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			f.t.Errorf("want %q, got %s: %v, %v", want, got, d.Drifted, d.Unknown)
		}
	})
}

// installedPair returns a cluster of a control plane and a worker.
func installedPair(t *testing.T) changing {
	fleet, err := fakefleet.Start(fakefleet.Options{Dir: fakefleet.TempDir(t), ControlPlanes: 1, Workers: 1})
	f := changing{fleet, t}
	f.must(err)
	t.Cleanup(func() { f.Close() })
	f.applySaved(fakefleet.Shape{ControlPlanes: 1, Workers: 1})
	return f
}

// Hosts renew a certificate some hours after it is due. That wait is not drift, but an overdue certificate is.
func TestDueCertificatesAreNoDrift(t *testing.T) {
	f := installedPair(t)
	age := func(days time.Duration) {
		f.must(errors.Join(f.Machine("cp-1").SetClock(days*24*time.Hour), f.Machine("w-1").SetClock(days*24*time.Hour)))
	}
	age(244)
	f.drifts("none")
	age(275)
	f.drifts("drift on cp-1, w-1:")
}

func TestDriftOfAFileIsOnTheHostThatHasIt(t *testing.T) {
	f := installedPair(t)
	f.must(os.Remove(f.Machine("cp-1").Root + templates.SignerHostPath("w-1")))
	f.drifts("drift on cp-1:")
}

func TestSavedPlansDriftHistoryAndUndo(t *testing.T) {
	fleet, err := fakefleet.Start(fakefleet.Options{Dir: fakefleet.TempDir(t), ControlPlanes: 1, Workers: 2})
	f := changing{fleet, t}
	f.must(err)
	defer f.Close()
	shape := fakefleet.Shape{ControlPlanes: 1, Workers: 1}
	f.open(func(c *cluster.Cluster) {
		_, err := c.Observe(t.Context()) // as `muster check` does
		f.must(err)
		if d, err := c.Drift(t.Context(), cluster.Converge{}); err != nil || fmt.Sprint(d.Drifted["w-1"]) != "[it is not installed]" {
			t.Errorf("drift before the install: %q, %v", d.Drifted["w-1"], err)
		}
	})
	f.applySaved(shape)
	f.refusesUndo("`muster reset`")

	shape.Workers = 2
	f.must(f.Describe(shape))
	f.drifts("drift on cp-1, w-2:")
	f.applySaved(shape)
	f.refusesUndo("`muster remove HOST`")

	tuned := shape
	tuned.More = "kubelet: {maxPods: 99}\narguments: {kube-apiserver: {event-ttl: 2h}}"
	f.applySaved(tuned)
	_, err = f.Reach(t.Context(), cluster.Undo{})
	f.must(err)
	f.drifts("drift on cp-1, w-1, w-2:")
	f.must(f.Describe(shape))
	f.drifts("none")

	shape.Build = 1
	f.must(f.Describe(shape))
	f.drifts("drift on cp-1, w-1, w-2:")
	f.applySaved(shape)
	f.refusesUndo("`muster apply --bundle BUNDLE`")

	f.Machine("w-2").PowerOff()
	f.drifts("w-2 could not be checked")
	f.open(func(c *cluster.Cluster) {
		runs, err := (&inspect.Cluster{Inventory: c.Inventory, Pool: c.Pool}).History(t.Context())
		var got []string
		for _, r := range runs {
			got = append(got, r.Goal+" "+string(r.Outcome))
		}
		const want = "Apply succeeded, Undo succeeded, Apply succeeded, Join succeeded, Install succeeded"
		if strings.Join(got, ", ") != want || err == nil || !strings.HasPrefix(err.Error(), "w-2: ") {
			t.Errorf("%q, %v", got, err)
		}
	})
	for _, line := range f.Violations() {
		t.Error(line)
	}
}

// Each file that only its owner may use is made writable for all.
func TestApplyRestoresPrivateModes(t *testing.T) {
	fleet, err := fakefleet.Start(fakefleet.Options{Dir: fakefleet.TempDir(t), ControlPlanes: 3, Workers: 1})
	f := changing{fleet, t}
	f.must(err)
	defer f.Close()
	_, err = f.Reach(t.Context(), cluster.Converge{})
	f.must(err)
	var private []string
	for _, m := range f.Machines {
		for _, dir := range []string{"/etc", "/var/lib/kubelet"} {
			f.must(filepath.WalkDir(m.Root+dir, func(path string, d fs.DirEntry, err error) error {
				if info, _ := os.Lstat(path); err != nil || info.Mode() != 0o600 {
					return err
				}
				private = append(private, path)
				return os.Chmod(path, 0o666)
			}))
		}
	}
	f.drifts("drift on cp-1, cp-2, cp-3, w-1:")
	_, err = f.Reach(t.Context(), cluster.Converge{})
	f.must(err)
	for _, path := range private {
		if info, err := os.Lstat(path); err == nil && info.Mode() != 0o600 { // a key that was replaced is gone
			t.Errorf("%s has the mode %s", path, info.Mode())
		}
	}
}
