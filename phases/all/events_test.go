// SPDX-License-Identifier: Apache-2.0

package all_test

import (
	"context"
	"slices"
	"testing"

	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// An API server does not start without the etcd for Events that it is configured with.
func TestEventsRunWhileAnAPIServerUsesThem(t *testing.T) {
	for keys, order := range map[string][2]string{
		"api: {events: separate}": {"unit muster-events.service", "file /etc/systemd/system/kube-apiserver.service"},
		"api: {events: shared}":   {"unit kube-apiserver.service", "stop muster-events.service"},
	} {
		for _, shape := range []string{"three-and-one", "etcd-apart"} {
			c, nodes := running(t, append([]string{keys}, clusters()[shape]...))
			f := c.Facts["cp-1"]
			f.Installed = []string{templates.EventsService}
			c.Facts["cp-1"] = f
			for name, p := range map[string]plan.Plan{"apply": whole(t, c), "upgrade": all.Upgrade{Nodes: nodes}.Order(c, whole(t, c))} {
				r := plan.Runner{Agent: func(_ context.Context, host string) (plan.Agent, error) { return diarist{&diary{}, host}, nil }}
				if _, err := r.Run(t.Context(), p); err != nil {
					t.Fatalf("%s, %s, %s: %v", keys, shape, name, err)
				}
				before, after := taskWith(t, p, order[0]), taskWith(t, p, order[1])
				if name == "apply" && !slices.Contains(after.Needs, before.ID()) {
					t.Errorf("%s, %s: %s does not wait for %s", keys, shape, after.ID(), before.ID())
				}
			}
		}
	}
}

// taskWith returns the task of the control plane on cp-1 that has a step.
func taskWith(t *testing.T, p plan.Plan, text string) plan.Task {
	t.Helper()
	for _, task := range p.Tasks {
		for _, s := range task.Steps {
			if task.Host == "cp-1" && task.Phase == "control-plane" && s.String() == text {
				return task
			}
		}
	}
	t.Fatalf("no step %q", text)
	return plan.Task{}
}
