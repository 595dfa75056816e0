// SPDX-License-Identifier: Apache-2.0

package etcd

import (
	"slices"
	"time"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
)

// ChangePhase is the name of the phase of the tasks of a Change.
const ChangePhase = "etcd-version"

// Change gives running members the bundle's program, which has another minor version of etcd.
// Its steps are of kinds that the muster-node of a former bundle has too.
type Change struct {
	// Members are the hosts of all members, and Down those of them whose members do not serve.
	Members, Down []string
	// Backup is set if one has to be created before.
	Backup bool
	// Downgrade is the bundle's minor version, such as 3.6, on the way back. Newer are the
	// members that do not have its program yet.
	Downgrade string
	Newer     []string
}

// Plan uploads the program, creates a backup, and restarts the members: those that are down
// together, as each may need the others for a quorum, and then one after the other.
func (g Change) Plan(c phases.Cluster) (plan.Plan, error) {
	p := plan.Plan{Cluster: c.Cluster()}
	var down, serving, others []plan.Task
	for _, h := range c.Hosts {
		isMember := slices.Contains(g.Members, h.Name)
		// Control planes test backups with the same program, and cannot read those of a later version.
		if !isMember && (!h.Has(inventory.ControlPlane) || len(c.Facts[h.Name].BackupRecipients) == 0) {
			continue
		}
		programs, err := c.On(h).Programs("muster-etcd")
		if err != nil {
			return p, err
		}
		p.Tasks = append(p.Tasks, plan.Task{Host: h.Name, Phase: ChangePhase, Part: "install", Kind: plan.Upload, Steps: programs.Stage})
		switch {
		case !isMember:
			others = append(others, plan.Task{Host: h.Name, Phase: ChangePhase, Steps: programs.Use})
		case slices.Contains(g.Down, h.Name):
			down = append(down, g.restart(c, h, programs))
		default:
			serving = append(serving, g.restart(c, h, programs))
		}
	}
	p = then(then(p, g.backup(c)...), down...)
	for _, t := range serving {
		p = then(p, t)
	}
	p = then(p, others...)
	if g.Downgrade == "" {
		p = then(p, plan.Task{Host: g.Members[0], Phase: ChangePhase, Part: "complete", Steps: step.List{command("complete-upgrade")}})
	}
	return p, p.Check()
}

// then adds tasks that begin when all of a plan are done.
func then(p plan.Plan, tasks ...plan.Task) plan.Plan {
	return plan.Plan{Cluster: p.Cluster, Tasks: tasks}.Following(p.Tasks)
}

// backup returns no task in a cluster without backups.
func (g Change) backup(c phases.Cluster) []plan.Task {
	if on, create, ok := c.UpgradeBackup(); ok && g.Backup {
		return []plan.Task{{Host: on, Phase: ChangePhase, Part: "backup", Steps: step.List{create}}}
	}
	return nil
}

// restart replaces the program of a member. On the way back, the newer program first has etcd
// convert the data.
func (g Change) restart(c phases.Cluster, h inventory.Host, programs phases.Programs) plan.Task {
	t := plan.Task{Host: h.Name, Phase: ChangePhase}
	if slices.Contains(g.Newer, h.Name) {
		prepare := command("prepare-downgrade")
		prepare.Argv = append(prepare.Argv, g.Downgrade)
		t.Steps = step.List{prepare}
	}
	t.Steps = append(t.Steps, programs.Use...)
	if !slices.Contains(g.Down, h.Name) {
		t.Steps = append(t.Steps, Spared(c, h)...)
	}
	t.Steps = append(t.Steps, run(c, h), Healthy())
	if c.Facts[h.Name].Serves && !slices.Contains(g.Down, h.Name) {
		t.Steps = append(t.Steps, apistep.Ready{As: c.AsAdmin(), Path: "/readyz", Timeout: 6 * time.Minute})
	}
	return t
}
