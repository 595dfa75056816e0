// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/cmdline"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
)

// VersionOptions are the options of Upgrade and Rollback.
type VersionOptions struct {
	// To is the version of Kubernetes. A minor version, such as 1.37, stands for the patch release that muster builds.
	To     string
	Ignore []string // checks whose errors are warnings
	// Drain is how pods leave nodes; nil means DefaultDrainTimeout, and no loss of data.
	Drain *leave.Drain
}

func (o VersionOptions) goal() Converge {
	return Converge{Ignore: o.Ignore, Drain: *cmp.Or(o.Drain, &leave.Drain{Timeout: DefaultDrainTimeout})}
}

func (o VersionOptions) version() string {
	to := strings.TrimPrefix(o.To, "v")
	if near := kubernetes.Nearest(to); near.Minor() == to {
		return near.Version
	}
	return to
}

// Upgrade is Apply for a running cluster from Open with another version of Kubernetes, by default that of the inventory.
// Any other one is written into the inventory file, after all checks and a question.
func (c *Cluster) Upgrade(ctx context.Context, o VersionOptions) (Result, error) {
	from, to := c.Inventory.Kubernetes, cmp.Or(o.version(), c.Inventory.Kubernetes)
	if to != from && !kubernetes.Supported(to) {
		return Result{}, fmt.Errorf("unsupported version %q: this muster installs Kubernetes %s; `muster bundle versions` lists the patch releases", o.To, kubernetes.Minors())
	}
	g := change{Converge: o.goal(), running: true}
	if to != from {
		undo := c.keepInventory()
		defer func() { undo() }()
		write, err := c.setVersion(to)
		if err != nil {
			return Result{}, unchanged(fmt.Errorf("%s: %w", c.File, err))
		}
		g.begin = func(p plan.Plan) error {
			if err := c.ask(ctx, Question{Text: fmt.Sprintf("This changes cluster %s and %s to Kubernetes %s.", c.Inventory.Cluster, c.File, to), Losses: p.Losses}); err != nil {
				return err
			}
			if err := write(); err != nil {
				return unchanged(fmt.Errorf("write the version into %s: %w", c.File, err))
			}
			undo = func() {}
			c.note(fmt.Sprintf("%s now has `kubernetes: %s`.", c.File, to))
			return nil
		}
	}
	if err := c.openBundle(NeedAll); err != nil {
		return Result{}, unchanged(err)
	}
	c = c.start(ctx, Absent)
	return c.apply(ctx, g)
}

// keepInventory returns a function that restores the present inventory and bundle.
func (c *Cluster) keepInventory() (restore func()) {
	inv, source, retired, b := c.Inventory, c.Source, c.retired, c.Pool.Bundle
	return func() {
		c.Inventory, c.Source, c.retired = inv, source, retired
		c.use(b, "")
	}
}

// setVersion changes the version in memory, and returns a function that changes the file.
func (c *Cluster) setVersion(version string) (write func() error, _ error) {
	if info, err := os.Stat(c.File); err != nil || !info.Mode().IsRegular() {
		return nil, fmt.Errorf("not a regular file: set `kubernetes: %s` in its source, and run `muster upgrade`", version)
	}
	var text []byte
	old, err := os.ReadFile(c.File)
	if err == nil {
		text, err = inventory.SetKubernetes(old, inventoryfile.Dir(c.File), version)
	}
	if err == nil {
		c.Inventory, c.Source, err = inventory.ParseInstalled(bytes.NewReader(text), inventoryfile.Dir(c.File))
	}
	return func() error {
		if now, err := os.ReadFile(c.File); err != nil || !bytes.Equal(now, old) {
			return cmp.Or(err, errors.New("it was edited meanwhile: run the same command again"))
		}
		return inventoryfile.Replace(c.File, text)
	}, err
}

// Rollback returns a cluster from Open to an earlier version of Kubernetes, by default the one before the last upgrade.
// Once the run has begun, Inventory has that version. The file is not changed.
func (c *Cluster) Rollback(ctx context.Context, o VersionOptions) (r Result, err error) {
	undo := c.keepInventory()
	defer func() { undo() }()
	c.reconnect()
	original, to := c.Inventory.Kubernetes, o.version()
	if to == "" {
		if to, err = c.previousVersion(ctx); err != nil {
			return r, err
		}
	}
	c.Inventory.Kubernetes, c.retired = to, nil
	b, err := c.finder().Exact(original)
	if err != nil {
		return r, err
	}
	c.use(c.finder().OfThisRelease(b))
	c = c.start(ctx, Absent)
	if err := c.canReturn(ctx); err != nil {
		return r, unchanged(err)
	}
	if ok, err := c.consent(ctx, &r, fmt.Sprintf("Cluster %s returns to Kubernetes %s.", c.Inventory.Cluster, to)); !ok {
		return r, err
	}
	g := change{Converge: o.goal(), begin: func(plan.Plan) error { undo = func() {}; return nil }}
	g.Older = true
	return c.apply(ctx, g)
}

// previousVersion asks the control planes which version they had before.
func (c *Cluster) previousVersion(ctx context.Context) (string, error) {
	if err := c.openBundle(NeedAgent); err != nil {
		return "", fmt.Errorf("find the previous version of Kubernetes (or name it with --to): %w", err)
	}
	c.Pool.Locked = false
	s, err := c.leavingOut(Absent).observe(ctx, c.Inventory.ControlPlanes()...)
	if err != nil {
		return "", err
	}
	previous := c.versionBefore(s)
	if previous == "" {
		return "", errors.Join(s.Unreachable(c.Inventory.ControlPlanes()...), errors.New("no control plane has the binaries of an earlier version of Kubernetes: name the version with --to"))
	}
	return previous, nil
}

// canReturn returns an error with the way by a restore if the cluster has accepted a later version than the inventory's.
func (c *Cluster) canReturn(ctx context.Context) error {
	s, err := c.observe(ctx, c.Inventory.ControlPlanes()...)
	if err != nil {
		return err
	}
	refused := s.accepted(c.Inventory)
	if refused == nil {
		return nil
	}
	all, _, unlisted := c.backups().List(ctx)
	return errors.Join(fmt.Errorf("%w.\n%s", refused, wayBack(c.Inventory, c.File, all, time.Now())), unlisted)
}

// wayBack returns the commands that restore the newest of some backups that the inventory's version can read.
func wayBack(inv inventory.Inventory, file string, all []Backup, now time.Time) string {
	flag := ""
	if file != inventoryfile.Default() {
		flag = " -f " + cmdline.Quote(file)
	}
	set := fmt.Sprintf("  set `kubernetes: %s` in %s\n", inv.Kubernetes, file)
	b, found := newestFor(inv, all)
	if !found {
		return prose.Paragraph(fmt.Sprintf("No control plane has listed a backup that %s can read. If you downloaded one before the upgrade was accepted, or a destination in `backup.copies` has one:", inv.Kubernetes)) +
			"\n" + set + "  muster restore" + flag + " FILE"
	}
	return prose.Paragraph(fmt.Sprintf("The last backup that %s can read is on %s, from %s, %s ago. A restore loses everything written since then, and asks you to confirm:",
		inv.Kubernetes, b.On, b.Created.Local().Format("2006-01-02 15:04"), prose.Ago(now.Sub(b.Created)))) +
		"\n  muster backup download" + flag + " " + b.Backup.Name + "\n" + set + "  muster restore" + flag + " " + b.Backup.Name
}

// RollbackEtcd returns the members of etcd, with their data, to the version in a former bundle. The cluster is one from Open.
func (c *Cluster) RollbackEtcd(ctx context.Context, bundle string) (r Result, err error) {
	b, note, err := c.finder().WithEtcd(bundle)
	if err != nil {
		return r, err
	}
	version, err := b.Etcd()
	if err != nil {
		return r, err
	} else if version == "" {
		return r, fmt.Errorf("bundle %s has no muster-etcd with a version of etcd: name the bundle with which the cluster was installed before the upgrade", bundle)
	}
	if ok, err := c.consent(ctx, &r, fmt.Sprintf("Cluster %s returns to etcd %s.", c.Inventory.Cluster, version)); !ok {
		return r, err
	}
	undo := c.keepInventory()
	c.use(b, note)
	c = c.start(ctx, Absent)
	if r, err = c.applyGoal(ctx, DowngradeEtcd{}); !r.Done {
		undo()
	} else if err == nil {
		c.note(fmt.Sprintf("All members have etcd %s. From now on, use the muster release that belongs to the bundle %s. `muster apply` with a newer bundle would upgrade etcd again.", version, bundle))
	}
	return r, err
}
