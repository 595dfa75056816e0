// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan/history"
)

func TestOutdatedRevision(t *testing.T) {
	run := func(inventory, files string, outcome history.Outcome, undoes ...string) history.Run {
		return history.Run{ID: inventory + files, Inventory: inventory, Files: files, Outcome: outcome, Undoes: undoes}
	}
	own, newer := run("a", "1", history.Succeeded), run("b", "1", history.Succeeded)
	for name, c := range map[string]struct {
		runs []history.Run
		want bool
	}{
		"a new edit":                 {[]history.Run{newer}, false},
		"a newer inventory":          {[]history.Run{newer, own}, true},
		"a newer manifest":           {[]history.Run{run("a", "2", history.Succeeded), own}, true},
		"a record without files":     {[]history.Run{newer, run("a", "", history.Succeeded)}, true},
		"the newer one failed":       {[]history.Run{run("b", "1", history.Failed), own}, false},
		"the newer one was stopped":  {[]history.Run{run("b", "1", history.Unfinished), own}, false},
		"the newer one was undone":   {[]history.Run{run("", "", history.Succeeded, newer.ID), newer, own}, false},
		"a run without an inventory": {[]history.Run{run("", "", history.Succeeded), own}, false},
		"a confirmed return failed":  {[]history.Run{run("a", "1", history.Failed), newer, own}, false},
	} {
		if got := (revision{"a", "1"}).outdated(c.runs); got != c.want {
			t.Errorf("%s: outdated is %t", name, got)
		}
	}
}

func TestOlderRuntimeNeedsConsent(t *testing.T) {
	c := &Cluster{Inventory: inventory.Inventory{Hosts: []inventory.Host{{Name: "w-1"}}}, Artifacts: phasestest.Built()} // whose versions are 1.0.0
	for installed, asks := range map[string]bool{"": false, "0.9.9": false, "1.0.0": false, "1.0.10": true} {
		s := State{Facts: map[string]facts.Facts{"w-1": {Arch: "amd64", Runtime: facts.Runtime{Runc: installed}}}}
		if q := c.changeQuestion(Result{Before: s}, change{}); (q != nil && !q.Optional) != asks {
			t.Errorf("with runc %q: %v", installed, q)
		}
	}
}
