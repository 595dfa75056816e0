// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/backupcopy/standby"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/phases/preflight"
	sites "github.com/muster-project/muster/phases/standby"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Standby prepares the hosts of a second site: they get the cluster's programs and images,
// and the control planes fetch its backups from the sources. Nothing of the cluster runs
// there until Restore.
type Standby struct {
	Sources []standby.Source // the control planes of the first site; see BackupSources
	Ignore  []string         // as of Converge
}

func (Standby) installs() {}

func (Standby) validate(inv inventory.Inventory) error { return secondSite(inv) }

// secondSite returns an error unless the inventory is that of a second site.
func secondSite(inv inventory.Inventory) error {
	if inv.Standby.Primary != "" {
		return nil
	}
	return errors.New("the inventory does not describe a standby site: pass the standby site's file with -f, and write `standby: {primary: muster.yaml}` in it")
}

var kindStandby = declareGoal("Standby", ungated, changesSite)

func (Standby) kind() goalKind { return kindStandby }

func (Standby) losses(State, plan.Plan) []plan.Loss { return nil }

func (g Standby) plan(c *Cluster, s State) (plan.Plan, error) {
	p := plan.Plan{Cluster: c.Inventory.Cluster}
	for _, name := range c.Inventory.Names() {
		if s.Facts[name].Cluster != "" {
			return p, &RefusedError{name, fmt.Sprintf("is part of cluster %s, which runs at this site: `muster reset` deletes it here", c.Inventory.Cluster)}
		}
	}
	tasks, err := c.stage(s)
	if err != nil {
		return p, err
	}
	fetch, err := sites.Fetch(c.phases(s), g.Sources)
	if err != nil {
		return p, err
	}
	p.Tasks = append(tasks, fetch...)
	if findings := s.Findings(c.Inventory, c.Inventory.Names(), g.Ignore); preflight.Errors(findings) > 0 {
		return p, &UnfitError{findings}
	}
	return p, p.Check()
}

// stage returns the tasks that upload the content of the bundle.
func (c *Cluster) stage(s State) ([]plan.Task, error) {
	later := c.phases(s)
	later.Certificates.CA = nil // backups have it
	whole, err := all.Plan(later)
	if err != nil {
		return nil, err
	}
	return sites.Stage(c.phases(s), whole)
}

// refuseStandby returns an error if no cluster runs at a second site: a new one would begin there,
// with other keys and without the data of the first site.
func (s State) refuseStandby(inv inventory.Inventory) error {
	if inv.Standby.Primary == "" {
		return nil
	}
	for _, f := range s.Facts {
		if f.Cluster == inv.Cluster {
			return nil
		}
	}
	return fmt.Errorf("cluster %s runs at its primary site (%s): `muster standby setup` prepares this one, and `muster standby failover` continues the cluster here",
		inv.Cluster, inv.Standby.Primary)
}

// continues reports whether a restored cluster runs on the hosts already, or has run. It returns
// an error if StandDown has stopped the cluster there, so that another site has its newer data.
func (c *Cluster) continues(s State) (bool, error) {
	var stopped error
	for _, name := range c.Inventory.ControlPlanes() {
		f := s.Facts[name]
		switch {
		case f.Cluster != c.Inventory.Cluster:
		case f.Served && f.Disabled:
			stopped = &RefusedError{name, fmt.Sprintf("was stopped when cluster %s moved to another site, so its data is outdated: to make this site the standby, run `muster reset` and then "+
				"`muster standby setup` with this site's file; if the other site is lost, `muster apply --start-stopped` starts the cluster with the outdated data", c.Inventory.Cluster)}
		case f.Served || f.Serves && s.Nodes != nil:
			return true, nil
		}
	}
	return false, stopped
}

// FormerNodes returns the nodes of the first site that a failover has yet to remove. They leave before any
// host of this site gets a kubelet: afterwards, a node that the inventory lacks is one of this site.
func (s State) FormerNodes(inv inventory.Inventory) []string {
	for _, f := range s.Facts {
		if slices.Contains(f.Installed, templates.KubeletService) {
			return nil
		}
	}
	return query.Unlisted(inv, s.Nodes, s.Members)
}

// refuseStoppedSite returns an error if StandDown has stopped all control planes that answer: another site
// may continue the cluster. A restore stops them, too, but not their kubelets.
func (g Converge) refuseStoppedSite(c *Cluster, s State) error {
	stopped := false
	for _, name := range c.Inventory.ControlPlanes() {
		f := s.Facts[name]
		if f.Cluster == c.Inventory.Cluster && (!f.Disabled || f.KubeletRuns) {
			return nil
		}
		stopped = stopped || f.Cluster == c.Inventory.Cluster && f.Served
	}
	if !stopped || g.StartStopped {
		return nil
	}
	return &RefusedError{"cluster " + c.Inventory.Cluster, "was stopped at this site by `muster standby switchover`, and would start with outdated data: " +
		"if it runs at another site, use that site's inventory, and delete this copy with `muster reset`; if it runs nowhere, `muster apply --start-stopped` starts it here"}
}

// canContinue returns an error unless the hosts of the inventory can continue the cluster
// of the first site's inventory.
func (c *Cluster) canContinue(first inventory.Inventory) error {
	if c.Inventory.Cluster != first.Cluster || c.Inventory.Kubernetes != first.Kubernetes {
		return fmt.Errorf("the primary site has cluster %s with Kubernetes %s, and the inventory of the second one has %s with %s: write the same ones",
			first.Cluster, first.Kubernetes, c.Inventory.Cluster, c.Inventory.Kubernetes)
	}
	if err := keepsNetworks(first.Network, c.Inventory.Network, "the inventory of the primary site"); err != nil {
		return err
	}
	// A load balancer has addresses of its site, and the second one may do without.
	lost := slices.DeleteFunc(lostAddons(first, c.Inventory), func(name string) bool {
		known, _ := catalogue.Find(name)
		return known.Entry != ""
	})
	if len(lost) > 0 {
		return fmt.Errorf("the primary site has add-ons that the inventory of the second one lacks, and would disable: %s: copy the entry `addons`", strings.Join(lost, ", "))
	}
	if lost := lostWorkloads(first, c.Inventory); lost != "" {
		return fmt.Errorf("after a failover, `muster apply` would remove what only the inventory of the primary site has: %s: copy the entries `manifests` and `charts`", lost)
	}
	if !slices.Equal(first.API.ServiceAccountIssuers, c.Inventory.API.ServiceAccountIssuers) {
		return errors.New("the sites have different issuers of tokens: copy the entry `api.serviceAccountIssuers`")
	}
	for _, h := range c.Inventory.Hosts {
		for _, other := range first.Hosts {
			if h.Address == other.Address {
				return fmt.Errorf("%s (%s) is a host of the primary site, too: a standby site needs hosts of its own", h.Name, h.Address)
			}
		}
	}
	return nil
}

// EndStandby has the hosts of a second site fetch no more backups, once the cluster runs
// there.
type EndStandby struct{}

func (EndStandby) validate(inventory.Inventory) error { return nil }

var kindEndStandby = declareGoal("EndStandby", ungated, changesSite)

func (EndStandby) kind() goalKind { return kindEndStandby }

func (EndStandby) losses(State, plan.Plan) []plan.Loss { return nil }

func (EndStandby) plan(c *Cluster, s State) (plan.Plan, error) {
	p := plan.Plan{Cluster: c.Inventory.Cluster, Tasks: sites.End(c.phases(s))}
	return p.Without(s.isLeftOut), nil
}

// StandDown stops a cluster that another site is about to continue. Its data stay, and
// Converge starts it again with StartStopped.
type StandDown struct {
	// Servers only ends what writes to etcd, so that the next backup has the last write. It is
	// refused if etcd could not create that backup.
	Servers bool

	// pods only ends the kubelets and all pods, so that the next backups of the volumes have the last write.
	pods bool
}

func (StandDown) validate(inventory.Inventory) error { return nil }

var kindStandDown = declareGoal("StandDown", ungated, changesSite)

func (StandDown) kind() goalKind { return kindStandDown }

func (StandDown) losses(State, plan.Plan) []plan.Loss { return nil }

func (g StandDown) plan(c *Cluster, s State) (plan.Plan, error) {
	p := plan.Plan{Cluster: c.Inventory.Cluster}
	if g.Servers {
		if err := c.backsUp(s); err != nil {
			return p, err
		}
	}
	for _, h := range c.Inventory.Hosts {
		switch {
		case s.isLeftOut(h.Name) || s.Facts[h.Name].Cluster == "":
		case g.pods && h.IsNode():
			p.Tasks = append(p.Tasks, leave.StopPods(h.Name))
		case g.pods:
		case !g.Servers:
			p.Tasks = append(p.Tasks, leave.Stop(h.Name))
		case h.Has(inventory.ControlPlane):
			p.Tasks = append(p.Tasks, leave.StopServers(h.Name))
		}
	}
	return p, nil
}

// CheckStandby returns which hosts of a second site lack programs or images of the bundle, one
// sentence each. It changes nothing on them.
func (c *Cluster) CheckStandby(ctx context.Context) []string {
	c, done := c.asGuest()
	defer done()
	tasks, err := c.stage(State{Time: time.Now()})
	if err != nil {
		return []string{err.Error()}
	}
	found := make([]string, len(tasks))
	var asked sync.WaitGroup
	for i, t := range tasks {
		asked.Go(func() {
			if problem := c.missing(ctx, t); problem != "" {
				found[i] = t.Host + ": " + problem
			}
		})
	}
	asked.Wait()
	return slices.DeleteFunc(found, func(s string) bool { return s == "" })
}

func (c *Cluster) missing(ctx context.Context, t plan.Task) string {
	missing := 0
	agent, err := c.Pool.Host(ctx, t.Host)
	if err == nil {
		err = agent.Apply(ctx, t.Steps, true, func(e step.Event) {
			if e.State != step.Unchanged {
				missing++
			}
		})
	}
	switch {
	case errors.Is(err, hostconn.ErrOtherRelease), errors.Is(err, hostconn.ErrNotInstalled):
		return "its binaries are those of another version, or were never uploaded: run `muster standby setup`"
	case err != nil:
		return err.Error()
	case missing > 0:
		return fmt.Sprintf("%d binaries and images of the bundle are not there: run `muster standby setup`", missing)
	}
	return ""
}
