// SPDX-License-Identifier: Apache-2.0

package all

import (
	"time"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/backup"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
)

// FirstBackup returns the tasks that set up backups in a running cluster and create one. They also
// create the CAs and keys that a restore needs, if the cluster lacks any. etcd and the API servers
// are not restarted.
func FirstBackup(c phases.Cluster) ([]plan.Task, error) {
	p, err := Plan(c)
	if err != nil {
		return nil, err
	}
	p = p.Only(func(t plan.Task) bool {
		_, answers := c.Facts[t.Host]
		if h, _ := c.Host(t.Host); !answers || !h.Has(inventory.ControlPlane) {
			return false
		}
		switch t.Phase {
		case preflight.Phase{}.Name(), cert.Phase{}.Name(), backup.Phase{}.Name():
			return true
		}
		return t.Kind == plan.Keys
	})
	for i := range p.Tasks {
		p.Tasks[i].Lane = ""
	}
	create := plan.Task{Host: c.ControlPlane().Name, Phase: backup.Phase{}.Name(), Part: "first", Steps: step.List{etcdstep.Backup{Within: time.Hour}}}
	return plan.Plan{Tasks: []plan.Task{create}}.Following(p.Tasks).Tasks, nil
}
