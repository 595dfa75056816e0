// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/credentials/sops"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube/kustomization/render"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/addons"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/phases/etcd"
	"github.com/muster-project/muster/phases/kubelet"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/sample"
	"github.com/muster-project/muster/phases/upgrade"
	"github.com/muster-project/muster/plan"
)

// Goal is what a plan achieves: Converge, Adopt, Remove, Replace, Maintain, Rolling, Recover, Restore,
// UpgradeEtcd, DowngradeEtcd, RotateCA, RotateKeys, Revoke, Undo, Reset, Sample, PutAside, Standby, EndStandby or StandDown.
type Goal interface {
	// validate returns what is wrong with the goal in any state of the cluster.
	validate(inv inventory.Inventory) error
	// plan is pure.
	plan(c *Cluster, s State) (plan.Plan, error)
	// kind has how a run is gated and undone.
	kind() goalKind
	// losses returns what a plan destroys that cannot be created again. The goal and its fields are the caller's
	// consent: the plan refuses any other loss, or has a step that does before it changes a host.
	losses(s State, p plan.Plan) []plan.Loss
}

// assessor is a goal whose plan needs more than the survey of the hosts.
type assessor interface {
	assess(ctx context.Context, c *Cluster, s State) (State, error)
}

// installer is a goal that needs the add-ons of the inventory in the bundle.
type installer interface{ installs() }

// selfGuarded is a goal that is meant for a state in which State.identified refuses others.
type selfGuarded interface {
	guard(inv inventory.Inventory, s State) error
}

// varying is a goal whose meaning depends on the state: it may install, join, upgrade or repair.
type varying interface {
	kindIn(inv inventory.Inventory, s State, p plan.Plan) goalKind
	announce(c *Cluster, s State) (string, []preflight.Finding)
	announceSize(c *Cluster, s State) string
	unfinished(c *Cluster, s State) error
	whole() bool // whether it changes all of the cluster, also the version of etcd
}

// validate is Validate, and checks that the bundle has what the goal installs.
func (c *Cluster) validate(g Goal) error {
	if err := g.validate(c.Inventory); err != nil || c.Artifacts == nil {
		return err
	}
	if _, is := g.(installer); is {
		return addons.Missing(c.Inventory, c.Artifacts)
	}
	return nil
}

// Plan returns what has to be done to reach a goal. It is a pure function. Hosts that
// the state leaves out are not part of the plan. Beside an error there may be a plan:
// what would be done if the reason for the error were gone. It must not be run.
func (c *Cluster) Plan(s State, g Goal) (plan.Plan, error) {
	if err := cmp.Or(c.validate(g), s.identified(c.Inventory, g)); err != nil {
		return plan.Plan{}, err
	}
	indexed := *c
	indexed.operator = *cmp.Or(s.operator, &c.operator)
	s, inv := s.postponePolicies(s.encapsulated(c.Inventory))
	indexed.Inventory = inv.Indexed()
	p, err := g.plan(&indexed, s)
	if len(p.Tasks) > 0 {
		p.Goal = kindOf(c.Inventory, s, g, p).name
		p.Losses = g.losses(s, p)
		err = cmp.Or(err, s.leavesKeys(c.Inventory, resetHosts(p)), errors.Join(s.keepsVolumes(p), s.keepsPods(p)))
	}
	return p, err
}

// phases is what a phase plans from, if the named hosts join.
func (c *Cluster) phases(s State, joining ...string) phases.Cluster {
	former := s.formerControlPlanes(c.Inventory)
	decrypt := sops.Decrypt
	if c.sealed {
		decrypt = nil
	}
	inv := c.Inventory
	inv.Backup.Volumes = *cmp.Or(s.backsUpVolumes, new(s.managesVolumes()))
	return s.revoked(phases.Cluster{
		Decrypt: decrypt, Kustomize: render.Manifest,
		Inventory: inv, Artifacts: c.Artifacts, Facts: s.Facts, Time: s.Time, Down: s.down(c.Inventory),
		Unlisted: union(query.Unlisted(c.Inventory, s.Nodes, s.Members), former), Former: former,
		BackupRecipients: c.recipients(s), BackupTokens: c.operator.tokens,
		Source: c.source(), Unregistered: s.unregistered(c.Inventory), Emulate: s.emulate(c.Inventory),
		CARotation: s.currentRotation(), AddonVolumes: s.addonVolumes, ImageSteps: s.images, DependentClaims: s.dependentClaims,
		PoliciesPostponed: s.policies.postponed,
	}, joining)
}

// Converge makes hosts as the inventory describes them. Named hosts that are new join
// the running cluster.
type Converge struct {
	Hosts  []string // empty is all
	Phase  string   // does one phase alone; empty is all
	Ignore []string // preflight's checks whose errors are warnings
	// Drain is how pods leave hosts that lose a role. Without a timeout no host may.
	Drain leave.Drain
	// AcceptUpgrade ends the time in which the cluster can return to the minor version before.
	AcceptUpgrade bool
	// Older allows the return to an older minor version.
	Older bool
	// DeleteData are add-ons that are switched off and whose data is deleted.
	DeleteData []string
	// DeleteBackups allows an outdated inventory to keep fewer backups; see Applied.
	DeleteBackups bool
	// StartStopped allows the start of a cluster that StandDown has stopped.
	StartStopped bool
	// Restored is set after Restore: add-ons get empty volumes on machines that lack theirs.
	Restored bool
	// Adopted is set after Adopt: the run is recorded as a part of it.
	Adopted bool
}

func (Converge) installs() {}

// guard leaves another cluster to preflight, which reports it with all other findings.
func (Converge) guard(inv inventory.Inventory, s State) error {
	return cmp.Or(s.renamed(inv, inv.Names()), s.refuseDuringAdoption(), s.keepsNetwork(inv))
}

func (g Converge) validate(inv inventory.Inventory) error {
	errs := listed(inv, g.Hosts)
	for _, name := range g.DeleteData {
		if name == catalogue.LocalPath {
			errs = append(errs, errors.New("local-path volumes are deleted with their claims: run `kubectl delete pvc` while the add-on is enabled"))
		} else if _, on := inv.Addon(name); on {
			errs = append(errs, fmt.Errorf("the data of add-on %s is not deleted while the add-on is enabled: run `muster addons disable %s` first", name, name))
		} else if _, ok := catalogue.Find(name); !ok {
			errs = append(errs, fmt.Errorf("unknown add-on %q: choose from %s", name, strings.Join(catalogue.Names(), ", ")))
		}
	}
	return errors.Join(errs...)
}

// includes reports whether a task is a part of the goal. A restore, a rollback and a rotation of CAs leave manifests and
// charts alone: the files may be outdated, and a broken one must not stop these.
func (g Converge) includes(s State, t plan.Task) bool {
	if addons.ForManifests(t) && (g.Restored || g.Older || s.rotation != nil) {
		return false
	}
	return g.Phase == "" || t.Phase == g.Phase
}

// guards returns the results of the checks without which no plan can be made, the most basic one first.
func (g Converge) guards(c *Cluster, s State) []error {
	inv := c.Inventory
	return []error{
		s.requireAnyHost(c.orAll(g.Hosts)),
		s.refuseSecondCluster(inv),
		s.refuseEmptyControlPlanes(c),
		s.refuseStandby(inv),
		s.refuseDuringRestore(),
		s.requireKeys(inv),
		g.refuseStoppedSite(c, s),
		s.requireAddonsCanStart(inv),
		s.refuseAbandonedPools(inv),
	}
}

// requireAnyHost returns why the hosts cannot be reached, unless one of them can.
func (s State) requireAnyHost(hosts []string) error {
	if len(s.remaining(hosts)) > 0 {
		return nil
	}
	return s.Unreachable(hosts...)
}

func (g Converge) plan(c *Cluster, s State) (plan.Plan, error) {
	hosts := c.orAll(g.Hosts)
	if err := cmp.Or(g.guards(c, s)...); err != nil {
		return plan.Plan{}, err
	}
	s = s.withoutMovedMembers(c.Inventory)
	before := s
	leaves, s, err := g.loseRoles(c, s, hosts)
	if err != nil {
		return plan.Plan{}, err
	}
	order, impact, err := g.upgrade(c, s)
	if err != nil {
		return plan.Plan{}, err
	}
	whole := c.phases(s, s.remaining(hosts)...)
	whole.DeleteData = g.DeleteData
	if g.AcceptUpgrade {
		whole.Emulate = ""
	}
	p, err := all.Plan(whole)
	if err != nil {
		return plan.Plan{}, err
	}
	if len(g.Hosts) > 0 {
		p = all.Join(whole, p, hosts)
	}
	p = kubelet.AnnounceTogether(whole, p.Only(func(t plan.Task) bool { return g.includes(s, t) }))
	if order != nil {
		p = order.Order(whole, p)
	}
	if p, err = g.quotaFirst(whole, s, p.Following(leaves)); err != nil {
		return plan.Plan{}, err
	}
	if p, err = g.withEtcd(c, s, p.Without(s.isLeftOut)); err != nil {
		return p, err
	}
	if p, err = s.withRevision(whole, p); err != nil {
		return p, err
	}
	if len(g.Hosts) > 0 {
		if err := s.Running(c.Inventory); err != nil {
			return p, err
		}
	}
	if err := c.admitted(s, hosts); err != nil {
		return p, err
	}
	if findings := slices.Concat(before.Findings(c.Inventory, hosts, g.Ignore), impact, upgrade.Accept(s.crowded, g.Ignore...)); preflight.Errors(findings) > 0 {
		return p, &UnfitError{findings}
	}
	return p, g.keepsBackups(s.Applied)
}

// quotaFirst has a plan for the whole cluster begin with a larger quota for a full etcd.
func (g Converge) quotaFirst(c phases.Cluster, s State, p plan.Plan) (plan.Plan, error) {
	if len(g.Hosts) > 0 || g.Phase != "" {
		return p, nil
	}
	tasks, err := etcd.RaiseQuota(c, s.Members)
	return p.Following(tasks), err
}

// Sample runs a Deployment whose Service answers on every node.
type Sample struct{}

func (Sample) validate(inv inventory.Inventory) error {
	if len(inv.WithRole(inventory.Worker)) == 0 {
		return errors.New("no host can run the pods of the sample: give one the role worker, and run `muster apply`")
	}
	return nil
}

var kindSample = declareLoneGoal("Sample", ungated,
	"it has started a Deployment: delete it with kubectl")

func (Sample) kind() goalKind { return kindSample }

func (Sample) losses(State, plan.Plan) []plan.Loss { return nil }

func (Sample) plan(c *Cluster, s State) (plan.Plan, error) {
	if err := s.Running(c.Inventory); err != nil {
		return plan.Plan{}, err
	}
	p, err := sample.Plan(c.phases(s))
	return p.Without(s.isLeftOut), err
}

// PutAside puts aside what other clusters and runtimes left on hosts that belong to
// no cluster; a reset restores it. The error of Plan is an *InUseError, beside the plan
// for the others, if some of that is in use.
type PutAside struct{ Hosts []string }

// guard allows any mark: only machines without one are changed.
func (PutAside) guard(inv inventory.Inventory, s State) error {
	return cmp.Or(s.refuseDuringAdoption(), s.keepsNetwork(inv))
}

func (g PutAside) validate(inv inventory.Inventory) error {
	return errors.Join(listed(inv, g.Hosts)...)
}

var kindPutAside = declareLoneGoal("PutAside", ungated,
	"it has moved another cluster's data aside: `muster reset` moves it back")

func (PutAside) kind() goalKind { return kindPutAside }

func (PutAside) losses(State, plan.Plan) []plan.Loss { return nil }

func (g PutAside) plan(c *Cluster, s State) (plan.Plan, error) {
	p := plan.Plan{Cluster: c.Inventory.Cluster}
	fixes, busy := preflight.Fixes(c.Inventory, s.Facts)
	for _, name := range g.Hosts {
		if steps := fixes[name]; len(steps) > 0 {
			p.Tasks = append(p.Tasks, plan.Task{Host: name, Phase: "check", Part: "fix", Steps: steps})
		}
	}
	maps.DeleteFunc(busy, func(name, _ string) bool { return !slices.Contains(g.Hosts, name) })
	if len(busy) > 0 {
		return p, &InUseError{busy}
	}
	return p, nil
}

// Reset ends the cluster and returns all its hosts to what they were before the
// install. That deletes their backups, which Run saves on this computer before; see Cluster.ManualBackups.
type Reset struct{}

// guard allows any network.
func (Reset) guard(inv inventory.Inventory, s State) error {
	return cmp.Or(s.own(inv, inv.Names()), s.refuseDuringAdoption())
}

func (Reset) validate(inventory.Inventory) error { return nil }

var kindReset = declareGoal("Reset", ungated,
	"it has deleted data of the cluster: `muster reset` completes it, and `muster restore BACKUP` creates the cluster again")

func (Reset) kind() goalKind { return kindReset }

func (Reset) plan(c *Cluster, s State) (plan.Plan, error) {
	p := plan.Plan{Cluster: c.Inventory.Cluster}
	for _, name := range c.Inventory.Names() {
		if !s.isLeftOut(name) {
			p.Tasks = append(p.Tasks, leave.Reset(name))
		}
	}
	return p, nil
}

// listed returns an error for each name that the inventory does not have.
func listed(inv inventory.Inventory, hosts []string) []error {
	var errs []error
	for _, name := range hosts {
		if _, ok := inv.Host(name); !ok {
			errs = append(errs, &NoHostError{name, inv.Names()})
		}
	}
	return errs
}

// Running returns an error unless the inventory's cluster runs on a control plane.
// That keeps the credentials of one cluster from the hosts of another: a control
// plane signs for whichever cluster it has.
func (s State) Running(inv inventory.Inventory) error {
	control := inv.ControlPlanes()
	if err := s.own(inv, control); err != nil {
		return err
	}
	err := s.Unreachable(control...)
	for _, name := range control {
		if f, ok := s.Facts[name]; ok && f.Cluster != "" {
			return nil
		} else if ok {
			err = &NoClusterError{name}
		}
	}
	return err
}

// Validate returns what is wrong with a goal in any state of the inventory's cluster, so that a caller can report
// it before it connects to hosts.
func Validate(inv inventory.Inventory, g Goal) error { return g.validate(inv) }
