// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"github.com/muster-project/muster/internal/health/wording"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
)

// goalKind is what a goal declares about its runs.
type goalKind struct {
	// name is plan.Plan.Goal. Hosts store it in the records of runs, so it never changes.
	name string
	gate gating
	undo undoRefusal
	// standsAlone is set if no later run continues a failed one, so that an undo of the later run leaves it out.
	standsAlone bool
}

// gating is whether hosts have to pass the health gate, and what becomes of a change that fails it.
type gating struct {
	enabled bool
	keep    string // is gate.Config.Keep
}

var (
	ungated           = gating{}
	gatedAndTakenBack = gating{enabled: true}
	gatedAndKept      = gatedAndKeptFor("this kind of run is not rolled back automatically: repair what `muster status` reports, and run the same command again")
)

// gatedAndKeptFor takes the reason for which a failed change stays, and what to do instead.
func gatedAndKeptFor(reason string) gating { return gating{enabled: true, keep: reason} }

// undoRefusal is why `muster undo` cannot undo a run, and what to do instead.
type undoRefusal string

const (
	undoneBySteps undoRefusal = "" // each step declares whether it can be undone
	onlyApply     undoRefusal = "only runs of `muster apply` can be"
	changesSite   undoRefusal = "it has changed which site runs the cluster or is ready to: see `muster help standby-site`"
)

// goalKinds has all kinds by name, once the package is initialized.
var goalKinds = map[string]goalKind{}

// declareGoal adds a kind. The call stands beside its goal.
func declareGoal(name string, gate gating, undo undoRefusal) goalKind {
	goalKinds[name] = goalKind{name: name, gate: gate, undo: undo}
	return goalKinds[name]
}

// declareLoneGoal is declareGoal for a kind with standsAlone.
func declareLoneGoal(name string, gate gating, undo undoRefusal) goalKind {
	goalKinds[name] = goalKind{name: name, gate: gate, undo: undo, standsAlone: true}
	return goalKinds[name]
}

// kindOf returns the kind of a plan for a goal.
func kindOf(inv inventory.Inventory, s State, g Goal, p plan.Plan) goalKind {
	if g, is := g.(varying); is {
		return g.kindIn(inv, s, p)
	}
	return g.kind()
}

// The kinds of Converge.
var (
	kindApply   = declareGoal("Apply", gatedAndTakenBack, undoneBySteps)
	kindInstall = declareGoal("Install", ungated,
		"it has installed the cluster: `muster reset` removes it")
	kindJoin = declareGoal("Join", gatedAndTakenBack,
		"hosts have joined the cluster, and may have pods or a member of etcd: `muster remove HOST` takes one out")
	kindUpgrade = declareGoal("Upgrade",
		gatedAndKeptFor("a new version is not rolled back automatically: repair the host and run the same command again, or return with `muster rollback`"),
		"it has changed the version of Kubernetes, which must be changed back in a fixed order: `muster rollback` undoes an upgrade, and `muster apply` undoes a rollback")
	kindAcceptUpgrade = declareGoal("AcceptUpgrade", gatedAndKept,
		"the cluster may now have objects that the previous version cannot read: the only rollback is `muster restore` with an older backup")
	kindReaddress = declareGoal("Readdress", ungated,
		"the members of etcd have moved to new addresses: "+wording.ApplyAgain)
	kindRoles = declareGoal("Roles", gatedAndKept,
		"hosts have left the cluster and joined with other roles: "+wording.ApplyAgain)
)

func (Converge) kind() goalKind { return kindApply }

func (g Converge) kindIn(inv inventory.Inventory, s State, p plan.Plan) goalKind {
	switch {
	case g.Restored:
		return kindRestore
	case g.Adopted:
		return kindAdopt
	case g.StartStopped:
		return kindEndStandby
	case preflight.MovedMembers(inv, s.Facts) != nil:
		return kindReaddress
	case g.accepts(s):
		return kindAcceptUpgrade
	case s.Upgrades(inv):
		return kindUpgrade
	case Reinstalls(p) != "":
		return kindRoles
	case !s.hasNew(p.Hosts()):
		return g.kind()
	}
	for _, f := range s.Facts {
		if f.Served {
			return kindJoin
		}
	}
	return kindInstall
}
