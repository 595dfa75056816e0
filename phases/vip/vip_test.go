// SPDX-License-Identifier: Apache-2.0

package vip_test

import (
	"testing"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases/vip"
	"github.com/muster-project/muster/templates"
)

// steps are those of a control plane whose inventory has these lines besides.
func steps(t *testing.T, lines ...string) step.List {
	t.Helper()
	tasks, err := vip.Phase{}.Plan(phasestest.Cluster(t, append(lines, "hosts:", "- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}")...))
	if err != nil || len(tasks) != 1 {
		t.Fatalf("%d tasks, %v", len(tasks), err)
	}
	return tasks[0].Steps
}

// apply does what is not done yet, and returns that.
func apply(t *testing.T, w *steptest.World, all step.List) (changed []string) {
	t.Helper()
	for _, s := range all {
		done, err := s.Done(t.Context(), w.Host)
		if err == nil && !done {
			changed = append(changed, s.String())
			err = s.Do(t.Context(), w.Host)
		}
		if err != nil {
			t.Fatalf("%s: %v", s, err)
		}
	}
	return changed
}

func TestAClusterWithoutVIPKeepsNothingOfTheService(t *testing.T) {
	w := steptest.New(t)
	if changed := apply(t, w, steps(t)); len(changed) > 0 {
		t.Errorf("changed on a new host: %q", changed)
	}
	var files []string
	for _, s := range steps(t, "api: {vip: 192.0.2.10}") {
		for _, touch := range s.Touches() {
			if touch.Kind == step.TouchPath && touch.Name != templates.UnitDir+"/multi-user.target.wants/"+templates.VIPService {
				files = append(files, touch.Name)
				w.Write(touch.Name, 0o600, "text")
			}
		}
	}
	if err := w.Host.Units.Restart(t.Context(), templates.VIPService); err != nil {
		t.Fatal(err)
	}
	removal := steps(t)
	if _, first := removal[0].(hoststep.Stopped); !first {
		t.Errorf("%s comes before the service is stopped, which needs its configuration to remove the address", removal[0])
	}
	apply(t, w, removal)
	if active := w.Units.Active(); len(active) > 0 {
		t.Errorf("still running: %q", active)
	}
	for _, path := range files {
		if w.Exists(path) {
			t.Errorf("%s is still there", path)
		}
	}
	if changed := apply(t, w, removal); len(changed) > 0 {
		t.Errorf("changed again: %q", changed)
	}
}
