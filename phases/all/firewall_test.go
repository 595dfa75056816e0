// SPDX-License-Identifier: Apache-2.0

package all_test

import (
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/phases/preflight"
)

// The firewall of a worker gets rules for one that joins. Nothing else changes there.
func TestJoinOpensTheFirewallsOfOthers(t *testing.T) {
	c := phasestest.Cluster(t, phasestest.OneAndTwo()...)
	managed := facts.Facts{Cluster: "demo", System: facts.System{Firewalls: []string{step.UFW}, Managed: true}}
	c.Facts = map[string]facts.Facts{"cp-1": managed, "w-1": managed, "w-2": {}}
	join := all.Join(c, whole(t, c), []string{"w-2"})
	if err := join.Check(); err != nil {
		t.Fatal(err)
	}
	var rules strings.Builder
	for _, task := range join.Tasks {
		if task.Host == "w-1" && (task.ID() != preflight.Task("w-1") || len(task.Steps) != 1) {
			t.Errorf("%s: %v", task.ID(), task.Steps)
		}
		for _, s := range task.Steps {
			if f, is := s.(step.Firewall); is {
				rules.WriteString("# " + task.Host + "\n" + f.Rules.String())
			}
		}
	}
	golden.Equal(t, "join-firewalls.golden", []byte(rules.String()))
}
