// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/health/wording"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/backup"
	"github.com/muster-project/muster/plan/history"
	"github.com/muster-project/muster/templates"
)

// Applied compares the inventory with another one that was applied last.
type Applied struct {
	When     time.Time `json:"when"`
	Operator string    `json:"operator,omitempty"` // user@computer; empty if the hosts have no record
	// Outdated reports whether the inventory and its files are, byte for byte, ones that were applied earlier, and
	// whether other ones have been applied with success since.
	Outdated bool `json:"outdated"`
	// Removes is what the inventory takes away, and Deletes the backups that it keeps no longer.
	Removes []string `json:"removes,omitempty"`
	Deletes []string `json:"deletes,omitempty"`
	// Problem is why the comparison is incomplete.
	Problem string `json:"problem,omitempty"`

	keys     []string // in which the two differ
	archives []string // of images, that the other one has
}

// TakesAway returns Removes and Deletes. a may be nil.
func (a *Applied) TakesAway() []string {
	if a == nil {
		return nil
	}
	return slices.Concat(a.Removes, a.Deletes)
}

// Origin returns when the other inventory was applied, and by whom.
func (a *Applied) Origin() string {
	return strings.TrimSuffix("on "+wording.UTCMinute(a.When)+" by "+a.Operator, " by ")
}

func (c *Cluster) sourceSum() string { return fmt.Sprintf("%x", sha256.Sum256(c.source())) }

func (c *Cluster) filesSum() string {
	return fmt.Sprintf("%x", sha256.Sum256(backup.EncodeFiles(c.Inventory)))
}

// revision identifies an inventory with its files.
type revision struct{ inventory, files string }

func (v revision) appliedBy(r history.Run) bool {
	return r.Inventory == v.inventory && (r.Files == v.files || r.Files == "")
}

// outdated reports whether a run has applied the revision, and a later one has applied another one and was not undone.
// runs has the newest one first.
func (v revision) outdated(runs []history.Run) bool {
	var undone []string
	superseded := false
	for _, r := range runs {
		switch {
		case v.appliedBy(r):
			return superseded
		case r.Outcome == history.Succeeded && !slices.Contains(undone, r.ID):
			undone = append(undone, r.Undoes...)
			superseded = superseded || r.Inventory != ""
		}
	}
	return false
}

// newestCopy returns the control plane with the inventory that was applied last, or "".
func (c *Cluster) newestCopy(s State) (on string, newest facts.InventoryCopy) {
	for _, name := range c.Inventory.ControlPlanes() {
		if f := s.Facts[name]; f.Cluster == c.Inventory.Cluster && f.Inventory.Written.After(newest.Written) {
			newest, on = f.Inventory, name
		}
	}
	return on, newest
}

// applied returns nil if the newest copy on a control plane is this inventory, or if there is none.
func (c *Cluster) applied(ctx context.Context, s State) *Applied {
	on, newest := c.newestCopy(s)
	own, stored := revision{c.sourceSum(), c.filesSum()}, revision{newest.SHA256, newest.Files}
	if on == "" || stored == own {
		return nil
	}
	a := &Applied{When: newest.Written}
	records, unrecorded := c.Pool.History(ctx, []string{on}, "")
	runs := history.Merge(records)
	if last := slices.IndexFunc(runs, stored.appliedBy); last >= 0 {
		a.When, a.Operator = runs[last].Begun, runs[last].Operator
	}
	var former inventory.Inventory
	text, err := c.Pool.Run(ctx, on, "cat", templates.InventoryPath)
	if err == nil {
		former, err = inventory.ParseStored(text)
	}
	if err == nil {
		a.Removes, a.Deletes = s.removed(former, c.Inventory), fewerBackups(former.Backup, c.Inventory.Backup)
		if present, err := inventory.ParseStored(c.source()); err == nil { // with paths as in former
			a.keys, a.archives = changedKeys(former, present), former.Settings.Images
		}
	}
	a.Outdated = own.outdated(runs) && (err != nil || own.files != stored.files || !c.followsCluster(s, former))
	if err := errors.Join(err, unrecorded); err != nil {
		a.Problem = fmt.Sprintf("read %s on %s: %v", templates.InventoryPath, on, err)
	}
	return a
}

// followsCluster reports whether the inventory differs from a former one only in what the cluster has already: its hosts
// and its version of Kubernetes. The edit after a removal or a rollback often gives an earlier file, and reverts nothing.
func (c *Cluster) followsCluster(s State, former inventory.Inventory) bool {
	present, err := inventory.ParseStored(c.source()) // with paths as in former
	if err != nil || s.Nodes == nil {
		return false
	}
	running := query.Unlisted(inventory.Inventory{}, s.Nodes, s.Members)
	listed := former.Indexed()
	present.Hosts = slices.DeleteFunc(present.Hosts, func(h inventory.Host) bool {
		_, had := listed.Host(h.Name)
		return !had && slices.Contains(running, h.Name)
	})
	kept := present.Indexed()
	former.Hosts = slices.DeleteFunc(slices.Clone(former.Hosts), func(h inventory.Host) bool {
		_, has := kept.Host(h.Name)
		return !has && !slices.Contains(running, h.Name)
	})
	if !s.Upgrades(c.Inventory) {
		former.Kubernetes = present.Kubernetes
	}
	return bytes.Equal(inventory.Marshal(former), inventory.Marshal(present))
}

// removed returns what a former inventory provides and the present one does not.
func (s State) removed(former, present inventory.Inventory) []string {
	if len(present.Backup.Recipients) == 0 { // the control planes keep theirs
		former.Backup.Recipients = nil
	} else {
		former.Backup.Recipients = s.BackupRecipients()
	}
	kept := provided(present)
	all := slices.DeleteFunc(provided(former), func(one string) bool { return slices.Contains(kept, one) })
	for _, had := range former.Pools {
		if has, _ := present.Pool(had.Name); has.Max < had.Max {
			all = append(all, fmt.Sprintf("room in pool %s, whose max falls from %d to %d", had.Name, had.Max, has.Max))
		}
	}
	former = former.Indexed()
	for _, name := range query.Unlisted(present.Indexed(), s.Nodes, s.Members) {
		if _, listed := former.Host(name); listed {
			all = append(all, "host "+name+", which is still in the cluster")
		}
	}
	return all
}

// provided names the parts of an inventory on which users and their pods depend.
func provided(inv inventory.Inventory) []string {
	var all []string
	add := func(kind string, names ...string) {
		for _, name := range names {
			if name != "" {
				all = append(all, kind+" "+name)
			}
		}
	}
	for _, a := range inv.Addons {
		add("add-on", a.Name)
	}
	for _, c := range inv.Backup.Copies {
		add("copies of backups in", place(c))
	}
	add("access to new backups for", inv.Backup.Recipients...)
	for _, address := range inv.API.VIP {
		add("the API's address", address.String())
	}
	add("the API's name", inv.API.Names...)
	add("tokens of", inv.API.ServiceAccountIssuers...)
	add("the DNS zone", slices.Sorted(maps.Keys(inv.Settings.DNS.Zones))...)
	add("the runtime", inv.Runtimes()...)
	add("the", workloads(inv)...)
	add("the", protections(inv)...)
	add("logins by", inv.API.OIDC.Issuer)
	add("mirrors of", slices.Sorted(maps.Keys(inv.Registries.Mirrors))...)
	for _, server := range inv.Registries.Servers {
		add("the settings for registry", server.Name)
	}
	return all
}

// protections names the settings that keep others out, or record what they do.
func protections(inv inventory.Inventory) []string {
	var all []string
	registry, _ := inv.Addon(catalogue.Registry)
	for _, p := range []struct {
		on   bool
		name string
	}{
		{inv.PodSecurity.Standard() != inventory.Privileged, "Pod Security Standard baseline"},
		{inv.PodSecurity.Standard() == inventory.Restricted, "Pod Security Standard restricted"},
		{inv.Registries.Only != nil, "limit of `registries.only`"},
		{inv.API.Audit.Path != inventory.AuditNone, "audit log"},
		{inv.API.Audit.Path != inventory.AuditNone && inv.API.Audit.Path != inventory.AuditMetadata, "own audit policy"},
		{inv.Network.Backend == inventory.WireGuard, "encryption of the pod network"},
		{slices.Contains(registry.Options["mirror"], "true"), "use of pushed images under their own names"},
		{len(inv.BundleKeys) > 0, "check of the bundle's signature"},
	} {
		if p.on {
			all = append(all, p.name)
		}
	}
	return all
}

func place(c inventory.BackupCopy) string { return c.Directory + c.SFTP + c.S3 }

// fewerBackups returns where the present settings keep fewer backups than the former ones.
func fewerBackups(former, present inventory.Backup) []string {
	var all []string
	compare := func(where string, had, has int) {
		if has < had {
			all = append(all, fmt.Sprintf("up to %d backups %s, as %d are kept instead of %d", had-has, where, has, had))
		}
	}
	compare("on each control plane", former.Keep, present.Keep)
	for _, had := range former.Copies {
		for _, has := range present.Copies {
			if place(had) == place(has) {
				compare("of each control plane in "+place(has), cmp.Or(had.Keep, former.Keep), cmp.Or(has.Keep, present.Keep))
			}
		}
	}
	return all
}

// keepsBackups refuses an outdated inventory that would delete backups.
func (g Converge) keepsBackups(a *Applied) error {
	if a == nil || !a.Outdated || len(a.Deletes) == 0 || g.DeleteBackups {
		return nil
	}
	return &RefusedError{"the inventory", fmt.Sprintf("is older than the one that was applied %s, and would delete %s: "+
		"use the newer one, which is %s on the control planes, raise `backup.keep`, or run `muster apply --delete-backups`", a.Origin(), strings.Join(a.Deletes, "; "), templates.InventoryPath)}
}
