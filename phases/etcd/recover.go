// SPDX-License-Identifier: Apache-2.0

package etcd

import (
	"slices"
	"time"

	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Recover makes the member of one host a cluster of its own, and starts it and the
// host's API server. A member that is alone already is only started: the host may have
// been left in the middle.
func Recover(c phases.Cluster, h inventory.Host, alone bool) (plan.Task, error) {
	t := plan.Task{Host: h.Name, Phase: Phase{}.Name(), Part: "recover"}
	if !alone {
		programs, err := c.On(h).Programs("muster-etcd")
		if err != nil {
			return t, err
		}
		t.Steps = append(slices.Concat(programs.Stage, programs.Use),
			etcdstep.MemberAlone{WhatIf: true},
			hoststep.Stopped{Unit: templates.APIServerService},
			hoststep.Stopped{Unit: templates.EtcdService},
			etcdstep.MemberAlone{},
		)
	}
	t.Steps = append(t.Steps, units.Etcd().Step(), Healthy())
	if h.Has(inventory.ControlPlane) {
		t.Steps = append(t.Steps, units.APIServer().Step(), apistep.Ready{As: c.AsAdmin(), Path: "/readyz", Timeout: 6 * time.Minute})
	}
	return t, nil
}
