// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/backupcopy/replica"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/balancer"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// replicaList returns the file by which a control plane knows who may fetch its backups.
func replicaList(hosts []inventory.Host) step.File {
	var names strings.Builder
	for _, h := range hosts {
		names.WriteString(h.Name + "\n")
	}
	return step.File{Path: templates.ReplicaHostsPath, Mode: 0o644, Data: names.String()}
}

// replicas returns the tasks of the hosts that keep replicas, and of those that did. The latter keep their files,
// which may be the last ones of a lost control plane.
func (p Phase) replicas(c phases.Cluster, hosts []inventory.Host) ([]plan.Task, error) {
	var tasks []plan.Task
	for _, h := range c.Hosts {
		t := plan.Task{Host: h.Name, Phase: p.Name(), Part: "replicas", Kind: plan.Replicas}
		switch {
		case slices.ContainsFunc(hosts, func(other inventory.Host) bool { return other.Name == h.Name }):
			steps, err := replicate(c, h)
			if err != nil {
				return nil, err
			}
			t.Steps = steps
			t.Needs = []plan.ID{balancer.Task(h.Name)}
		case c.Facts[h.Name].Replicates:
			t.Steps = step.List{hoststep.Stopped{Unit: templates.ReplicaTimer}, step.Absent{Path: templates.ReplicaConfigPath}}
		default:
			continue
		}
		tasks = append(tasks, t)
	}
	return tasks, nil
}

func replicate(c phases.Cluster, h inventory.Host) (step.List, error) {
	config := replica.Config{Cluster: c.Cluster(), Host: h.Name, Keep: c.Backup.Keep}
	for _, server := range c.ControlPlanes() {
		if server.Name != h.Name {
			config.Sources = append(config.Sources, netip.AddrPortFrom(server.Address, templates.SignerPort))
		}
	}
	text, err := json.MarshalIndent(config, "", "  ")
	if err != nil {
		return nil, err
	}
	units, err := phases.Files(
		phases.PathAndTemplate{Path: phases.Unit(templates.ReplicaService), Template: templates.ReplicaUnit{}},
		phases.PathAndTemplate{Path: phases.Unit(templates.ReplicaTimer), Template: templates.ReplicaTimerUnit{}},
	)
	return slices.Concat(step.List{
		step.Directory{Path: templates.ReplicaDir, Mode: 0o700, Owner: templates.BalancerUser, Whole: true},
		step.File{Path: templates.ReplicaConfigPath, Mode: 0o644, Data: string(text) + "\n"},
	}, units, step.List{
		step.Unit{Name: templates.ReplicaTimer, Inputs: []string{phases.Unit(templates.ReplicaService)}},
	}), err
}
