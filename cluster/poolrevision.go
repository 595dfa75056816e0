// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/poolplan"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
)

// storesRevision reports whether new members follow the goal. They do not follow a change that is tried on single hosts.
func (g Converge) storesRevision(c *Cluster, s State) bool {
	if len(c.Inventory.Pools) == 0 || c.sealed || g.Phase != "" && g.Phase != poolplan.Phase {
		return false
	}
	return len(g.Hosts) == 0 || slices.ContainsFunc(g.Hosts, func(name string) bool {
		h, _ := c.Inventory.Host(name)
		return h.Pool == "" && s.hasNew([]string{name})
	})
}

// assessPools adds the inputs of the revision to a state. A file that is missing stops neither a preview, a restore nor a rollback.
func (g Converge) assessPools(c *Cluster, s State) (State, error) {
	if !g.storesRevision(c, s) {
		return s, nil
	}
	secrets, err := poolplan.ReadSecrets(c.Inventory, c.Pool.SSH.Home)
	if err != nil && !g.Restored && !g.Older && !c.Options.DryRun {
		return s, err
	} else if err != nil {
		c.warn(err.Error())
	}
	in := &poolplan.Inputs{Secrets: secrets}
	for _, path := range c.Inventory.Settings.Images {
		a, err := poolplan.ReadArchive(path)
		if err != nil && g.needsArchives() {
			return s, err
		} else if err != nil {
			c.warn(fmt.Sprintf("the pools get this inventory only with the next `muster apply`: %v", err))
			return s, nil
		}
		in.Archives = append(in.Archives, a)
		c.serveFile(a.Blob.Compressed, func() (io.Reader, bool) {
			file, err := os.Open(path)
			return file, err == nil
		})
	}
	s.poolInputs = in
	return s, nil
}

// withRevision adds the revision to a plan, for each control plane that has or gets muster-pools.
func (s State) withRevision(c phases.Cluster, p plan.Plan) (plan.Plan, error) {
	if s.poolInputs == nil {
		return p, nil
	}
	var hosts []string
	for _, h := range c.ControlPlanes() {
		installs := slices.ContainsFunc(p.Tasks, func(t plan.Task) bool { return t.ID() == id(h, poolplan.Phase, "") })
		if installs || c.Installed(h, workerpool.Unit) {
			hosts = append(hosts, h.Name)
		}
	}
	return poolplan.Append(p, c, *s.poolInputs, hosts)
}
