// SPDX-License-Identifier: Apache-2.0

// Package preflight checks hosts before an install changes them, and marks them as the
// cluster's.
//
// On hosts it owns /opt/muster and /etc/muster, its rules in ufw and firewalld, and its
// module of the SELinux policy. It also writes the inventory's files, loads its modules and mounts its dataDirs.
package preflight

import (
	"slices"
	"sync"

	"github.com/muster-project/muster/internal/network/ports"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the preflight phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "preflight" }

// Kind implements phases.Kinded.
func (Phase) Kind() plan.TaskKind { return plan.Prepare }

// About is the help text.
func (Phase) About() string {
	return "check that the hosts meet the requirements, and claim them"
}

// ForJoin has the firewalls of the other hosts accept the new addresses.
func (Phase) ForJoin(j phases.Join, t plan.Task) (plan.Task, bool) {
	t.Steps = slices.DeleteFunc(slices.Clone(t.Steps), func(s step.Step) bool { _, is := s.(step.Firewall); return !is })
	return t, t.ID() == Task(t.Host) && len(t.Steps) > 0
}

// Plan writes the cluster's mark on each host. Check refuses hosts with the mark of
// another cluster. What is decided by whether a host is new comes before the mark, so that the
// run after an interrupted one decides the same.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) {
	var tasks []plan.Task
	rules := sync.OnceValue(func() ports.Hosts { return ports.OfHosts(c.Inventory) })
	moved := MovedMembers(c.Inventory, c.Facts)
	for _, h := range c.Hosts {
		f := c.Facts[h.Name]
		prepare, err := preparation(c, h)
		if err != nil {
			return nil, err
		}
		steps := append(step.List{step.Directory{Path: templates.ConfigDir, Mode: 0o755, Whole: true}}, prepare...)
		if managesFirewall(c.Inventory, f) {
			steps = append(steps, step.Firewall{Rules: rules().Added(h), Own: h.Addresses(), Keep: len(c.Unlisted) > 0})
		}
		if Confines(c.Inventory, h, f) {
			steps = append(steps, step.PolicyModule{})
		}
		if !slices.Contains(moved, h.Name) {
			steps = append(steps, withEncapsulation(c.Network, WriteMark(c.Inventory, h))...)
		}
		steps = append(steps, step.Directory{Path: templates.BinDir, Mode: 0o755}, hoststep.Searchable{Dir: programsDir})
		if f.System.SELinux { // not ConfigDir: the policy has another type for what services write there
			steps = append(steps, step.Labels{Dirs: []string{programsDir, templates.CNIBinDir, templates.KubernetesDir}})
		}
		own, err := setup(c, h)
		if err != nil {
			return nil, err
		}
		tasks = append(tasks, plan.Task{Host: h.Name, Phase: p.Name(), Steps: append(steps, own...)})
	}
	return tasks, nil
}

// programsDir has templates.BinDir and templates.ReleasesDir.
const programsDir = "/opt/muster"

// Task returns the ID of the task that marks a host.
func Task(host string) plan.ID { return plan.Task{Host: host, Phase: "preflight"}.ID() }
