// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/all"
	phase "github.com/muster-project/muster/phases/etcd"
	"github.com/muster-project/muster/phases/upgrade"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// EtcdVersions are the versions of etcd in the programs muster-etcd, such as 3.7.5.
type EtcdVersions struct {
	// Bundle is that of the bundle, or "" if it has none. NoBundle is why it could not be read, or nil.
	Bundle   string
	NoBundle error
	// Installed are those of the hosts of members, whether these run or not.
	Installed map[string]string
}

// memberPrograms returns the installed versions of the hosts that have data of a member. A host
// that was removed has data too, which it does not use again.
func (s State) memberPrograms() map[string]string {
	programs := maps.Clone(s.Etcd.Installed)
	maps.DeleteFunc(programs, func(host, _ string) bool {
		listed := slices.ContainsFunc(s.Members, func(m etcd.Member) bool { return m.Name == host })
		return !s.Facts[host].Database || s.Members != nil && !listed
	})
	return programs
}

// etcdVersions returns the versions that members run or would start with: those of an older
// minor version than the bundle's, of the same, and of a newer one.
func (s State) etcdVersions() (older, same, newer []string) {
	all := slices.Collect(maps.Values(s.memberPrograms()))
	for _, m := range s.Members {
		all = append(all, m.Version)
	}
	for _, v := range union(all, nil) {
		switch {
		case v == "" || s.Etcd.Bundle == "":
		case LaterMinor(s.Etcd.Bundle, v):
			older = append(older, v)
		case LaterMinor(v, s.Etcd.Bundle):
			newer = append(newer, v)
		default:
			same = append(same, v)
		}
	}
	return older, same, newer
}

// etcdChange returns the members for a change of their version. The error names one that muster
// could not restart.
func (s State) etcdChange(inv inventory.Inventory) (phase.Change, error) {
	programs := s.memberPrograms()
	change := phase.Change{Members: slices.Sorted(maps.Keys(programs))}
	for _, m := range s.Members {
		if programs[m.Name] == "" {
			return change, fmt.Errorf("member %s cannot be reached, has lost its data or its program, or is not in the inventory", m.Label())
		}
	}
	if s.Members == nil {
		if err := s.Unreachable(inventory.Names(inv.WithRole(inventory.Etcd))...); err != nil {
			return change, err
		}
	}
	for _, host := range change.Members {
		if !slices.ContainsFunc(s.Members, func(m etcd.Member) bool { return m.Name == host && m.Healthy }) {
			change.Down = append(change.Down, host)
		}
	}
	return change, nil
}

// UpgradeEtcd gives all members the later minor version of etcd that the bundle has, after it has
// set up backups if there are none. Converge and Recover leave members with data their minor version.
type UpgradeEtcd struct{}

func (UpgradeEtcd) validate(inventory.Inventory) error { return nil }

var kindUpgradeEtcd = declareGoal("UpgradeEtcd", gatedAndKept,
	"it has upgraded etcd and its data: `muster rollback --etcd BUNDLE` returns to the previous version")

func (UpgradeEtcd) kind() goalKind { return kindUpgradeEtcd }

func (UpgradeEtcd) losses(State, plan.Plan) []plan.Loss { return nil }

func (UpgradeEtcd) plan(c *Cluster, s State) (plan.Plan, error) {
	if err := s.etcdFits(); err != nil {
		return plan.Plan{}, err
	}
	change, err := c.etcdUpgrade(s)
	if err != nil || len(change.Members) == 0 {
		return plan.Plan{Cluster: c.Inventory.Cluster}, err
	}
	whole := c.phases(s)
	p, err := change.Plan(whole)
	if err != nil || !change.Backup || s.backsUp() {
		return p, err
	}
	// Backups cannot be set up in an earlier run: the former program may be unable to create them.
	whole.Kubernetes = cmp.Or(s.servers(c.Inventory)[whole.ControlPlane().Name].Version, whole.Kubernetes)
	first, err := all.FirstBackup(whole)
	return p.Following(first), err
}

// etcdUpgrade returns a change without members if there is nothing to upgrade. The error is
// why an upgrade has to wait. One that has begun continues with members that are down.
func (c *Cluster) etcdUpgrade(s State) (phase.Change, error) {
	older, same, newer := s.etcdVersions()
	change, err := s.etcdChange(c.Inventory)
	whole := err == nil && len(change.Down) == 0
	unconverted := slices.ContainsFunc(s.Members, func(m etcd.Member) bool {
		return m.Downgrading || m.StorageVersion != "" && LaterMinor(s.Etcd.Bundle, m.StorageVersion)
	})
	if len(newer) > 0 || len(older) == 0 && (len(same) == 0 || !unconverted || !whole) {
		return phase.Change{}, nil
	}
	if err == nil && !whole && len(same) == 0 {
		err = fmt.Errorf("member %s does not serve", change.Down[0])
	}
	hasKey := len(c.recipients(s)) > 0
	if err == nil && len(same) == 0 && !hasKey {
		err = errors.New(noBackups)
	}
	change.Backup = whole && len(older) > 0 && hasKey
	return change, err
}

// upgradesEtcd reports whether UpgradeEtcd comes before a goal, as a run of its own.
func (c *Cluster) upgradesEtcd(s State, g Goal) bool {
	change, err := c.etcdUpgrade(s)
	return isWholeApply(g) && err == nil && len(change.Members) > 0
}

func isWholeApply(g Goal) bool {
	v, is := g.(varying)
	return is && v.whole()
}

func (g Converge) whole() bool { return len(g.Hosts) == 0 && g.Phase == "" && !g.Older }

// announceEtcd returns what happens to the minor version of etcd before a goal, or why it is not
// that of the bundle afterwards; "" if there is nothing to report.
func (c *Cluster) announceEtcd(s State, g Goal) string {
	if !isWholeApply(g) || s.etcdFits() != nil {
		return ""
	}
	older, _, _ := s.etcdVersions()
	from := strings.Join(older, " and ")
	change, err := c.etcdUpgrade(s)
	switch {
	case err != nil:
		return fmt.Sprintf("etcd is not upgraded from %s to %s yet, because %v. Run `muster apply` again when all members are healthy and backups are set up.", from, s.Etcd.Bundle, err)
	case len(change.Members) == 0:
		return ""
	case len(older) == 0:
		return fmt.Sprintf("The etcd members first convert their data to version %s. All other changes follow in a second run.", query.MinorOf(s.Etcd.Bundle))
	}
	text := fmt.Sprintf("etcd is upgraded from %s to %s on %s", from, s.Etcd.Bundle, prose.ShortList(change.Members))
	if len(change.Members) > 1 {
		text += ", one member at a time"
	}
	if change.Backup {
		text += ". muster first creates a backup, unless there is one from the last hour"
	}
	return text + ". All other changes follow in a second run."
}

// etcdFits returns an error unless the members have the bundle's minor version, or can be upgraded to it.
func (s State) etcdFits() error {
	if s.Etcd.NoBundle != nil {
		return s.Etcd.NoBundle
	}
	older, _, newer := s.etcdVersions()
	if len(newer) > 0 {
		return &RefusedError{"the cluster", fmt.Sprintf("has etcd %s, whose data the bundle's etcd %s cannot read: use a bundle with etcd %s, "+
			"or return to the older version first with `muster rollback --etcd BUNDLE`", query.Latest(newer), s.Etcd.Bundle, query.MinorOf(query.Latest(newer)))}
	}
	oldest := etcd.OldestUpgradable(query.MinorOf(s.Etcd.Bundle))
	for _, v := range older {
		if query.Later(oldest, v) {
			return &RefusedError{"etcd " + v, fmt.Sprintf("cannot be upgraded to %s directly, which requires %s or a later patch release: "+
				"first run `muster apply` with the intermediate releases of muster, one for each minor version of etcd", s.Etcd.Bundle, oldest)}
		}
	}
	return nil
}

// keepEtcd returns a plan that leaves the members their programs if the bundle has another minor
// version. With a newer one in the cluster, control planes keep theirs too, for the backups.
func (s State) keepEtcd(p plan.Plan) plan.Plan {
	older, _, newer := s.etcdVersions()
	programs := s.memberPrograms()
	p.Tasks = slices.Clone(p.Tasks)
	for i, t := range p.Tasks {
		if len(older) > 0 && programs[t.Host] != "" || len(newer) > 0 && s.Facts[t.Host].Cluster != "" {
			p.Tasks[i].Steps = slices.DeleteFunc(slices.Clone(t.Steps), linksEtcd)
		}
	}
	return p
}

func linksEtcd(s step.Step) bool {
	program, is := s.(step.Program)
	return is && program.Path == templates.BinDir+"/muster-etcd"
}

// withEtcd returns the plan without a change of etcd's minor version. A rollback of Kubernetes is
// possible with any etcd in the bundle, and so is what concerns no host with etcd's program.
func (g Converge) withEtcd(c *Cluster, s State, p plan.Plan) (plan.Plan, error) {
	concerned := slices.ContainsFunc(p.Tasks, func(t plan.Task) bool { return slices.ContainsFunc(t.Steps, linksEtcd) })
	if !concerned || g.Older && s.Etcd.NoBundle == nil {
		return s.keepEtcd(p), nil
	}
	if err := s.etcdFits(); err != nil {
		return plan.Plan{}, err
	}
	// A former muster may have installed its program over newer data. No member shows that, if none starts.
	if g.Phase == (phase.Phase{}).Name() && s.Members == nil {
		return p, nil
	}
	older, same, _ := s.etcdVersions()
	if len(older) > 0 && len(same) > 0 && len(s.changing(c.Inventory, upgrade.APIServer)) > 0 && !c.upgradesEtcd(s, g) {
		return plan.Plan{}, &RefusedError{changeTo(c.Inventory), "has to wait for the upgrade of etcd, which has begun and needs all members: " +
			"set `kubernetes:` to the version that the cluster has, repair or replace them, and run `muster apply`"}
	}
	return s.keepEtcd(p), nil
}

// DowngradeEtcd returns all members to the minor version before, which the bundle has, by etcd's
// own downgrade. It changes nothing else.
type DowngradeEtcd struct{}

func (DowngradeEtcd) validate(inventory.Inventory) error { return nil }

var kindDowngradeEtcd = declareGoal("DowngradeEtcd", ungated,
	"it has downgraded etcd and its data: `muster apply` upgrades it again")

func (DowngradeEtcd) kind() goalKind { return kindDowngradeEtcd }

func (DowngradeEtcd) losses(State, plan.Plan) []plan.Loss { return nil }

func (DowngradeEtcd) plan(c *Cluster, s State) (plan.Plan, error) {
	if err := errors.Join(s.Running(c.Inventory), s.refuseDuringRestore(), s.Etcd.NoBundle); err != nil {
		return plan.Plan{}, err
	}
	to, what := query.MinorOf(s.Etcd.Bundle), "the return to etcd "+s.Etcd.Bundle
	older, same, newer := s.etcdVersions()
	if has := query.Latest(slices.Concat(older, same, newer)); len(older) > 0 {
		return plan.Plan{}, &RefusedError{"the cluster", fmt.Sprintf("has etcd %s, and %s is not an earlier version: `muster apply` upgrades it", older[0], s.Etcd.Bundle)}
	} else if has == "" {
		return plan.Plan{}, &RefusedError{"the version of etcd", "is not known, in the bundle or on the hosts: check them with `muster bundle verify` and `muster status`"}
	} else if len(newer) > 0 && etcd.MinorBefore(has) != to {
		return plan.Plan{}, &RefusedError{"etcd " + has, fmt.Sprintf("cannot return to %s directly: name a bundle with etcd %s first", s.Etcd.Bundle, etcd.MinorBefore(has))}
	}
	change, err := s.etcdChange(c.Inventory)
	if err != nil {
		return plan.Plan{}, errors.Join(&RefusedError{what, "needs all members: repair or remove the others first"}, err)
	}
	if len(change.Down) > 0 && slices.ContainsFunc(s.Members, func(m etcd.Member) bool { return LaterMinor(m.StorageVersion, to) }) {
		return plan.Plan{}, &RefusedError{what, fmt.Sprintf("needs all members to convert their data, and %s does not serve: run `muster apply` first", change.Down[0])}
	}
	change.Downgrade, change.Backup = to, len(newer) > 0 && len(same) == 0 && len(change.Down) == 0
	if change.Backup && !s.backsUp() {
		return plan.Plan{}, &RefusedError{what, "begins with a backup, and " + noBackups + ": run `muster apply` first, which sets them up"}
	}
	for _, host := range change.Members {
		if LaterMinor(s.Etcd.Installed[host], to) {
			change.Newer = append(change.Newer, host)
		}
	}
	return change.Plan(c.phases(s))
}

// etcdReads returns an error if the bundle's etcd is older than the data of a backup.
func (g Restore) etcdReads(s State) error {
	if has := g.Manifest.EtcdVersion; s.Etcd.Bundle != "" && LaterMinor(has, s.Etcd.Bundle) {
		return &RefusedError{"the backup", fmt.Sprintf("has data of etcd %s, which the bundle's etcd %s cannot read: "+
			"use a bundle with etcd %[1]s, or a backup from before the upgrade of etcd", query.MinorOf(has), s.Etcd.Bundle)}
	}
	return s.Etcd.NoBundle
}
