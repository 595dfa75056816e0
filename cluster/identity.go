// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// identified refuses a goal if a machine is not the host that the inventory claims, or has the state of a newer muster.
func (s State) identified(inv inventory.Inventory, g Goal) error {
	for _, h := range inv.Hosts {
		if err := facts.CheckFormat(s.Facts[h.Name].Mark); err != nil {
			return fmt.Errorf("%s: %w", h.Name, err)
		}
	}
	if g, is := g.(selfGuarded); is {
		return g.guard(inv, s)
	}
	return cmp.Or(s.own(inv, inv.Names()), s.refuseDuringAdoption(), s.keepsNetwork(inv))
}

// own refuses hosts whose marks have another cluster or name than the inventory.
func (s State) own(inv inventory.Inventory, hosts []string) error {
	var errs []error
	for _, name := range hosts {
		errs = append(errs, query.Foreign(inv, name, s.Facts[name].Cluster))
	}
	return errors.Join(append(errs, s.renamed(inv, hosts))...)
}

// renamed refuses hosts of the cluster whose marks have another name. Unlike a finding, it cannot be ignored.
func (s State) renamed(inv inventory.Inventory, hosts []string) error {
	var errs []error
	for _, name := range hosts {
		errs = append(errs, query.Renamed(inv, name, s.Facts[name].Cluster, s.Facts[name].Mark))
	}
	return errors.Join(errs...)
}

// requireKeys returns an error if the cluster has run, and no control plane has all of its CAs and the key
// of service accounts. A plan would create new ones, which no client, token or backup matches.
func (s State) requireKeys(inv inventory.Inventory) error {
	ran := false
	for _, f := range s.Facts {
		if f.Signs {
			return nil
		}
		ran = ran || f.Database || f.Served
	}
	control := inv.ControlPlanes()
	for _, name := range control {
		if lost := s.Facts[name].LostKeys; ran && len(lost) > 0 {
			return errors.Join(&RefusedError{name, fmt.Sprintf("has lost keys of the cluster (%s in %s), and no control plane that answers has all of them. "+
				"New ones would lock out every client: put the files back as `muster help backup-and-restore lost-keys` shows",
				strings.Join(lost, ", "), templates.PKIDir)}, s.Unreachable(control...))
		}
	}
	return nil
}

// leavesKeys refuses the reset of hosts that have a key which all other control planes have lost.
func (s State) leavesKeys(inv inventory.Inventory, hosts []string) error {
	var staying []facts.Facts
	for _, h := range inv.WithRole(inventory.ControlPlane) {
		if f := s.Facts[h.Name]; f.Cluster != "" && !slices.Contains(hosts, h.Name) {
			staying = append(staying, f)
		}
	}
	if len(staying) == 0 {
		return nil // the cluster ends
	}
	for _, key := range lostKeys(staying[0]) {
		has := func(f facts.Facts) bool { return f.Served && !slices.Contains(lostKeys(f), key) }
		last := slices.IndexFunc(hosts, func(name string) bool { return has(s.Facts[name]) })
		if last >= 0 && !slices.ContainsFunc(staying, has) {
			return &RefusedError{hosts[last], fmt.Sprintf("has the last copy of %s: run `muster apply` while it is a control plane, which copies the key to the others", key)}
		}
	}
	return nil
}

// lostKeys returns the names of the files with shared keys that a control plane lacks.
func lostKeys(f facts.Facts) []string {
	if f.Encrypts && len(f.EncryptionKeys) == 0 {
		return append(slices.Clip(f.LostKeys), path.Base(encryption.Path))
	}
	return f.LostKeys
}
