// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/all"
	backups "github.com/muster-project/muster/phases/backup"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/upgrade"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Restore begins the cluster of a backup: it stops the control plane on all hosts, and
// starts one member of etcd and one API server with the content of the backup. The other
// hosts join them by Converge afterwards.
type Restore struct {
	Manifest backup.Manifest
	Network  inventory.Network // of the backup's cluster
	// EncryptionKeys are the names of the backup's keys for Secrets.
	EncryptionKeys []string
	// Recipients are those of the backup. Later backups are encrypted to them too, unless the inventory or the
	// control planes have others.
	Recipients []string
	// Run identifies this restore: letters, digits and points.
	Run    string
	Ignore []string // as of Converge

	hasPools bool // in the inventory of the backup
}

func (Restore) installs() {}

func (g Restore) validate(inv inventory.Inventory) error {
	if g.Manifest.Cluster != inv.Cluster {
		return fmt.Errorf("the backup is of cluster %s, and the inventory of %s", g.Manifest.Cluster, inv.Cluster)
	}
	if err := keepsNetworks(g.Network, inv.Network, "the backup"); err != nil {
		return err
	}
	if !slices.ContainsFunc(g.Manifest.Files, func(f backup.File) bool { return f.Name == backup.Database }) {
		return errors.New("the backup has no database")
	}
	return g.readable(inv)
}

// apiServer returns the version of the API servers of the backup's cluster. It is empty if
// muster has not installed that.
func (g Restore) apiServer() APIVersion {
	return APIVersion{Version: g.Manifest.Kubernetes, Emulated: cmp.Or(g.Manifest.Emulated, query.MinorOf(g.Manifest.Kubernetes))}
}

// readable returns an error if API servers of the inventory's version cannot read the database:
// they can if it is of the same minor version, or the one before.
func (g Restore) readable(inv inventory.Inventory) error {
	has := g.apiServer()
	if has.Emulated == "" {
		return nil
	}
	err := upgrade.Check([]upgrade.Component{{Program: upgrade.APIServer, Version: has.Emulated}}, inv.Kubernetes, releases())
	var step *upgrade.StepError
	if errors.As(err, &step) {
		return fmt.Errorf("the backup has data of Kubernetes %s, which %s cannot read: set `kubernetes: %s` in the inventory", has.Version, inv.Kubernetes, cmp.Or(step.Next, has.Version))
	}
	return err
}

// keepsNetworks returns an error if an inventory has other networks than the cluster has in
// some other place.
func keepsNetworks(has, wants inventory.Network, place string) error {
	pods := wants.Pods
	if wants.Contains(has.Pods) && !wants.PodsBySize { // it may grow
		pods = has.Pods
	}
	cni := wants.CNI
	if inventory.CanChangeCNI(has.CNI, cni) {
		cni = has.CNI
	}
	for _, part := range []struct {
		name       string
		has, wants any
	}{
		{"pods", has.Pods, pods}, {"nodeMask", has.Mask(), wants.Mask()}, {"services", has.Services, wants.Services}, {"domain", has.Domain, wants.Domain}, {"cni", has.CNI, cni},
	} {
		if has, wants := fmt.Sprint(part.has), fmt.Sprint(part.wants); has != wants {
			return fmt.Errorf("network.%s is %s in %s, and %s in the inventory: a cluster keeps its networks", part.name, has, place, wants)
		}
	}
	return nil
}

// Hosts returns where the cluster begins: the first control plane that can be reached, and
// the host of the first member of etcd, which is the same one if it has both.
func (g Restore) Hosts(c *Cluster, s State) (server, member inventory.Host, err error) {
	first := func(role inventory.Role) (inventory.Host, error) {
		with := c.Inventory.WithRole(role)
		for _, h := range with {
			if !s.isLeftOut(h.Name) && (h.Has(inventory.Etcd) || role == inventory.Etcd) {
				return h, nil
			}
		}
		for _, h := range with {
			if !s.isLeftOut(h.Name) {
				return h, nil
			}
		}
		return inventory.Host{}, s.Unreachable(inventory.Names(with)...)
	}
	if server, err = first(inventory.ControlPlane); err != nil || server.Has(inventory.Etcd) {
		return server, server, err
	}
	member, err = first(inventory.Etcd)
	return server, member, err
}

var kindRestore = declareGoal("Restore", ungated,
	"it has replaced the data and the keys of the cluster: `muster restore BACKUP` restores another backup")

func (Restore) kind() goalKind { return kindRestore }

func (g Restore) plan(c *Cluster, s State) (plan.Plan, error) {
	server, member, err := g.Hosts(c, s)
	if err != nil {
		return plan.Plan{}, err
	}
	if err := errors.Join(g.unstopped(c, s), g.etcdReads(s)); err != nil {
		return plan.Plan{}, err
	}
	restored := c.phases(g.restored(s, server.Name, member.Name))
	restored.Certificates.CA = nil // the backup has it
	inherits := len(g.Recipients) > 0 && len(c.Inventory.Backup.Recipients) == 0 && !s.backsUp()
	if inherits {
		restored.BackupRecipients = g.Recipients
	}
	whole, err := all.Plan(restored)
	if err != nil {
		return plan.Plan{}, err
	}
	begins := []plan.ID{
		id(server, "cert", "authorities"), id(server, "cert", ""), id(member, "cert", ""),
		id(member, "etcd", "install"), id(member, "etcd", ""),
		id(server, "control-plane", "install"), id(server, "control-plane", "keys"), id(server, "control-plane", "events"), id(server, "control-plane", ""),
	}
	if inherits { // the next run reads them there
		begins = append(begins, id(server, "backup", "inventory"), id(server, "backup", ""))
	}
	p := whole.Only(func(t plan.Task) bool {
		h, _ := c.Inventory.Host(t.Host)
		return slices.Contains(begins, t.ID()) || t.ID() == preflight.Task(t.Host) && serves(h) && !s.isLeftOut(t.Host)
	})
	begin := plan.Task{
		Host: server.Name, Phase: "restore", Part: "begin", Needs: []plan.ID{preflight.Task(server.Name)},
		Steps: step.List{step.File{Path: templates.RestoringPath, Mode: 0o600, Data: g.Run + "\n"}},
	}
	keys := g.keys(c.Inventory, p, begin.ID())
	p.Slots = nil // nothing serves that could be interrupted
	for i, t := range p.Tasks {
		p.Tasks[i].Lane = ""
		switch t.ID() {
		case id(server, "cert", "authorities"):
			for _, k := range keys {
				p.Tasks[i].Needs = append(p.Tasks[i].Needs, k.ID())
			}
		case id(member, "etcd", ""):
			p.Tasks[i].Steps = g.beforeUnit(t.Steps)
		case id(server, "control-plane", ""):
			last, err := g.lastSteps(c, s)
			if err != nil {
				return p, err
			}
			p.Tasks[i].Steps = append(t.Steps, last...)
		}
	}
	p.Tasks = append(append(p.Tasks, begin), keys...)
	p = p.Following(g.stop(c.Inventory, s, member.Name))
	if findings := s.moved(c.Inventory).Findings(c.Inventory, c.Inventory.Names(), g.Ignore); preflight.Errors(findings) > 0 {
		return p, &UnfitError{findings}
	}
	return p, cmp.Or(Converge{}.keepsBackups(s.Applied), p.Check()) // or the other hosts could not join
}

// lastSteps end the restore once its API server answers.
func (g Restore) lastSteps(c *Cluster, s State) (step.List, error) {
	steps, err := controlplane.Revocations(c.phases(s), s.Revocations...) // the backup lacks later ones
	if g.hasPools || len(c.Inventory.Pools) > 0 {
		steps = append(steps, pausePools())
	}
	return append(steps, step.Absent{Path: templates.RestoringPath}), err
}

// moved returns the state in which the marks have the inventory's addresses. A restore begins a new etcd, so that
// all hosts may have other ones.
func (s State) moved(inv inventory.Inventory) State {
	s.Facts = maps.Clone(s.Facts)
	for _, h := range inv.Hosts {
		if f, asked := s.Facts[h.Name]; asked {
			f.Mark = preflight.Moved(f.Mark, h)
			s.Facts[h.Name] = f
		}
	}
	return s
}

// refuseDuringRestore returns an error if a restore has changed keys and was interrupted: with them, the former
// data would be started, or a cluster without any.
func (s State) refuseDuringRestore() error {
	for _, name := range slices.Sorted(maps.Keys(s.Facts)) {
		if s.Facts[name].Restoring {
			return &RefusedError{name, "has the keys of a backup but not its data, because a restore was interrupted: run the same `muster restore` again"}
		}
	}
	return nil
}

// unstopped returns an error if control planes or members of etcd run that the inventory
// does not have, such as hosts that joined after the backup: they would go on as the former
// cluster.
func (g Restore) unstopped(c *Cluster, s State) error {
	others := s.formerControlPlanes(c.Inventory)
	for _, m := range s.Members {
		others = union(others, []string{m.Name})
	}
	for _, f := range s.Facts {
		others = union(others, preflight.ControlPlanes(f.Mark))
	}
	others = slices.DeleteFunc(others, func(name string) bool {
		h, _ := c.Inventory.Host(name)
		return name == "" || serves(h)
	})
	if len(others) == 0 {
		return nil
	}
	return &RefusedError{strings.Join(others, ", "), "is part of the running control plane, but the inventory does not list it in that role: " +
		"add it, so that muster can stop it; an unreachable machine is left out"}
}

// withoutAbsent returns the cluster without the control planes and members of etcd that
// could not be reached. They have the state from before a restore, and are no part of the
// restored cluster.
func (c *Cluster) withoutAbsent(s State) (*Cluster, []string) {
	var absent []string
	for _, h := range c.Inventory.Hosts {
		if serves(h) && s.isLeftOut(h.Name) {
			absent = append(absent, h.Name)
		}
	}
	return c.without(absent), absent
}

func id(h inventory.Host, phase, part string) plan.ID {
	return plan.Task{Host: h.Name, Phase: phase, Part: part}.ID()
}

// restored returns the state in which the cluster begins: no member and no API server
// runs, the named hosts have the data and the keys, and the version of the backup has written
// the data.
func (g Restore) restored(s State, server, member string) State {
	s = s.reset(nil)
	for name, f := range s.Facts {
		f.Member, f.Serves, f.Alone, f.Encrypts = false, false, false, false
		f.EncryptionKeys = g.EncryptionKeys
		f.Database, f.Signs, f.Served, f.Rotation = name == member, name == server, true, nil
		s.Facts[name] = f
	}
	s.Nodes, s.Members = nil, nil
	s.APIServers = map[string]APIVersion{server: g.apiServer()}
	return s
}

// beforeUnit restores the data once the member is configured, before it starts.
func (g Restore) beforeUnit(steps step.List) step.List {
	at := slices.IndexFunc(steps, func(s step.Step) bool { _, is := s.(step.Unit); return is })
	return slices.Insert(slices.Clone(steps), at, step.Step(etcdstep.RestoredMember{Snapshot: g.blob(backup.Database), Run: g.Run}))
}

// stop ends the control plane on all hosts: the API server first, so that no client writes
// what would be lost, and etcd last.
func (g Restore) stop(inv inventory.Inventory, s State, member string) []plan.Task {
	var tasks []plan.Task
	for _, h := range inv.Hosts {
		if s.isLeftOut(h.Name) || s.Facts[h.Name].Cluster == "" || !serves(h) {
			continue
		}
		t := plan.Task{Host: h.Name, Phase: "restore", Part: "stop"}
		if slices.Contains(s.Facts[h.Name].Installed, workerpool.Unit) {
			t.Steps = step.List{hoststep.Stopped{Unit: workerpool.Unit}, step.Absent{Path: workerpool.CopyPath}}
		}
		for _, service := range []units.Service{units.VIP(), units.APIServer(), units.Scheduler(), units.ControllerManager(), units.Events(), units.Etcd()} {
			if slices.ContainsFunc(service.Roles, h.Has) && (service.Wanted == nil || service.Wanted(inv)) {
				t.Steps = append(t.Steps, hoststep.Stopped{Unit: service.Unit})
			}
		}
		if h.Has(inventory.Etcd) && h.Name != member {
			t.Steps = append(t.Steps, etcdstep.NoMember{Run: g.Run})
		}
		tasks = append(tasks, t)
	}
	return tasks
}

// keys returns the tasks that write the files of the backup that control planes share, on
// each one that p marks: one that kept others could not join. No other file is taken from
// the backup, as whoever knows the public key can write one. They begin after the task begun.
func (g Restore) keys(inv inventory.Inventory, p plan.Plan, begun plan.ID) []plan.Task {
	steps := step.List{
		step.Directory{Path: templates.KubernetesDir, Mode: 0o755, Whole: true},
		step.Directory{Path: templates.PKIDir, Mode: 0o755},
		step.Directory{Path: templates.PKIDir + "/etcd", Mode: 0o755},
		step.Absent{Path: phases.PKI(pki.RotationDir), Whole: true}, // of CAs that the backup may not have
	}
	for _, f := range g.Manifest.Files {
		if backups.Includes(f.Name) && !strings.HasPrefix(f.Name, templates.ConfigDir) {
			if f.Name == encryption.Path { // the former data of etcd need the present keys
				steps = append(steps, etcdstep.Copied{From: f.Name, To: f.Name + ".before-restore-" + g.Run})
			}
			steps = append(steps, step.Install{Path: f.Name, Mode: f.Mode.Perm(), Blob: g.blob(f.Name)})
		}
	}
	var tasks []plan.Task
	for _, t := range p.Tasks {
		if h, _ := inv.Host(t.Host); h.Has(inventory.ControlPlane) && t.ID() == preflight.Task(t.Host) {
			tasks = append(tasks, plan.Task{Host: t.Host, Phase: "restore", Part: "keys", Steps: steps, Needs: []plan.ID{t.ID(), begun}})
		}
	}
	return tasks
}

// blob describes a file of the backup. Its blob has the name of its content, as
// RestoredFiles expects.
func (g Restore) blob(name string) step.Blob {
	for _, f := range g.Manifest.Files {
		if f.Name == name {
			return step.Blob{SHA256: f.SHA256, Size: f.Size, Compressed: f.SHA256, Transfer: f.Size}
		}
	}
	return step.Blob{}
}

// restoredFiles returns a hostconn.Pool.Files that opens the files of a backup.
func restoredFiles(a *backup.Archive) func(sum string) (io.Reader, bool) {
	return func(sum string) (io.Reader, bool) {
		for _, f := range a.Manifest.Files {
			if f.SHA256 == sum {
				content, err := a.Open(f.Name)
				return content, err == nil
			}
		}
		return nil, false
	}
}
