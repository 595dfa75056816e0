// SPDX-License-Identifier: Apache-2.0

package fakefleet_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

func TestAHarmfulChangeIsTakenBack(t *testing.T) {
	fleet, err := fakefleet.Start(fakefleet.Options{Dir: fakefleet.TempDir(t), ControlPlanes: 1, Workers: 3})
	f := changing{fleet, t}
	f.must(err)
	defer f.Close()
	apply := func(more string, keep bool) error {
		f.must(f.Describe(fakefleet.Shape{ControlPlanes: 1, Workers: 3, More: more}))
		c, err := f.Cluster(true)
		f.must(err)
		defer c.Close()
		c.Options = cluster.Options{HealthTimeout: time.Millisecond, KeepFailed: keep, Events: func(cluster.Event) {}}
		_, err = c.Apply(t.Context(), cluster.ApplyOptions{})
		return err
	}
	with := func(word string) (hosts []string) {
		for _, m := range f.Machines {
			config, err := os.ReadFile(m.Root + templates.KubeletConfigPath)
			f.must(err)
			if strings.Contains(string(config), word) {
				hosts = append(hosts, m.Name)
			}
		}
		return hosts
	}
	const harmful = "kubelet: {volumePluginDir: /" + fakefleet.Poison + "}"
	f.must(apply("", false))

	failed, _ := errors.AsType[*plan.Error](apply(harmful, false))
	if failed == nil || !strings.Contains(fmt.Sprint(failed.Evidence), "rolled back, and works again") || len(with(fakefleet.Poison)) > 0 {
		t.Fatalf("%q have the change: %#v", with(fakefleet.Poison), failed)
	}

	// The automatic undo does not hide the next change from `muster undo`.
	f.must(apply("kubelet: {volumePluginDir: /harmless}", false))
	_, err = f.Reach(t.Context(), cluster.Undo{})
	if hosts := with("harmless"); err != nil || len(hosts) > 0 {
		t.Fatalf("the undo has left %q: %v", hosts, err)
	}

	if err := apply(harmful, true); err == nil || len(with(fakefleet.Poison)) == 0 || len(with(fakefleet.Poison)) > 2 {
		t.Fatalf("%q have kept the change: %v", with(fakefleet.Poison), err)
	}
	c, err := f.Cluster(false)
	f.must(err)
	defer c.Close()
	st, err := c.Status(t.Context())
	if issues := st.Issues(); err != nil || st.Healthy || !strings.HasPrefix(issues[0].Remedy, "`muster undo`") {
		t.Errorf("status: %+v, %v", issues, err)
	}
	// The other views have the same first cause, although they start no pod.
	checked, _, err := c.Check(t.Context(), nil)
	f.must(err)
	drift, err := c.Drift(t.Context(), cluster.Converge{})
	f.must(err)
	for view, issues := range map[string][]cluster.Issue{"check": checked.Issues, "drift": drift.Issues} {
		if want := st.Issues()[0]; len(issues) == 0 || issues[0].Says != want.Says || issues[0].Remedy != want.Remedy || len(issues[0].Symptoms) == 0 {
			t.Errorf("%s: got %+v, want %+v", view, issues, want)
		}
	}

	f.must(apply("", false)) // which repairs the hosts that are ill
	for _, line := range slices.Concat(with(fakefleet.Poison), f.Violations(), f.Problems()) {
		t.Error(line)
	}
}
