// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/secrets"
	"github.com/muster-project/muster/plan"
)

// RotateKeys changes the key with which Secrets are encrypted in etcd, and writes all
// Secrets again. If an earlier change was interrupted, it completes that one.
type RotateKeys struct{}

func (RotateKeys) validate(inventory.Inventory) error { return nil }

var kindRotateKeys = declareGoal("RotateKeys", gatedAndKept,
	"it has replaced the key for Secrets, and previous keys are not kept: `muster secrets rotate` replaces it again")

func (RotateKeys) kind() goalKind { return kindRotateKeys }

func (RotateKeys) plan(c *Cluster, s State) (plan.Plan, error) {
	p := plan.Plan{Cluster: c.Inventory.Cluster}
	if err := s.Running(c.Inventory); err != nil {
		return p, err
	}
	var err error
	p.Tasks, err = secrets.Rotate(c.phases(s))
	return p, err
}
