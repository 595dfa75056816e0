// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/internal/workerpool/poolplan"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/adopt"
	"github.com/muster-project/muster/phases/preflight"
)

// State is what the hosts and the API server of a cluster returned to Observe.
type State struct {
	Facts map[string]facts.Facts // by host
	// LeftOut are hosts without facts, with the reason; see Cluster.LeaveOut.
	LeftOut map[string]error
	// Nodes are the cluster's nodes by name; nil if no API server listed them, and NoNodes is why.
	Nodes   map[string]diagnose.Node
	NoNodes error
	// saved are the volumes that outlive the hosts that leave, by name, and keepers the nodes with backups of volumes.
	saved   map[string]savedVolume
	keepers []string
	// backsUpVolumes is nil unless Assess has found out whether a cluster without the add-on local-path needs that.
	backsUpVolumes *bool
	// APIServers are the versions of those that answer, by host.
	APIServers map[string]APIVersion
	Impact     Impact    // of an upgrade
	Undo       UndoState // see Assess
	// Members are those of etcd; nil if none listed them.
	Members []etcd.Member
	Etcd    EtcdVersions
	// Revocations are the machines that have left and whose certificates are refused.
	// NoRevocations is why they are not known, or nil.
	Revocations   []pki.Revocation
	NoRevocations error
	Time          time.Time // when the hosts were asked
	// Tried are the connections that TryPorts tried, and Blocked those of them that
	// nothing gets through.
	Tried, Blocked []facts.Way
	// DropsPods are the ways on which the network drops packets with the addresses of pods; see TryPodAddresses.
	DropsPods []facts.Way

	// Kubeadm is what the API server of a cluster has until its adoption reaches the servers; see Assess.
	Kubeadm *adopt.Objects

	// Issues are set by Check. They are the causes that `muster status` would report without its test pods.
	Issues []Issue

	// Applied is nil unless another inventory was applied last.
	Applied *Applied
	// operator has the keys that Observe has chosen for Plan; nil within a workflow.
	operator *operatorKeys
	// unassessed is why Observe has not read the Impact of an upgrade, or nil.
	unassessed error
	// rotation is what a plan makes of CAs; nil keeps the state that they are in.
	rotation *phases.Rotation
	// addonVolumes are those of phases.Cluster; see Assess.
	addonVolumes map[string][]string
	// volumes is nil if they are not known; see Assess.
	volumes []kube.PinnedVolume
	// evicted are the pods that a drain takes from hosts that leave, by host.
	evicted map[string][]workload.Pod
	// crowded are the nodes whose pods do not fit the inventory; see Assess.
	crowded []preflight.Finding
	// dependentClaims are those of phases.Cluster; see Assess.
	dependentClaims []manifeststep.DependentClaim
	// policies is what Assess has found out about a cluster that does not enforce NetworkPolicies yet.
	policies policyStart
	// images are phases.Cluster.ImageSteps; see Assess.
	images map[string]step.List
	// poolInputs is nil unless the plan stores a revision for the pools; see Assess.
	poolInputs *poolplan.Inputs
}

// hostPool is the part of hostconn.Pool that Observe needs.
type hostPool interface {
	Runner
	Reach(ctx context.Context, names []string) error
	Connect(ctx context.Context, names []string) error
	Facts(ctx context.Context, names []string) (map[string]facts.Facts, error)
}

// Observe asks the named hosts, or all, for their facts, and an API server for the
// nodes. It also asks the control planes, and with one member of etcd the others. It
// logs in to all of them before it uploads muster-node to the first one. From then on
// a control plane that runs signs certificates.
func (c *Cluster) Observe(ctx context.Context, hosts ...string) (State, error) {
	c.refresh()
	c = c.leavingOut(c.LeaveOut)
	s, err := c.observe(ctx, hosts...)
	if err != nil {
		return s, err
	}
	if err := c.chooseBackupKey(s, !c.Options.DryRun); err != nil {
		c.warn(fmt.Sprintf("the cluster gets no backups: %v: set backup.recipients in the inventory", err))
	}
	s.operator = &c.operator
	return s, nil
}

// observe is Observe, and writes nothing on this computer.
func (c *Cluster) observe(ctx context.Context, hosts ...string) (State, error) {
	if c.Pool.Bundle == nil && c.Options.Need == NeedNothing {
		return State{}, errors.New("the cluster was opened without a bundle: use another Options.Need")
	}
	var bundled EtcdVersions
	var read sync.WaitGroup
	if b := c.Pool.Bundle; b != nil {
		read.Go(func() { bundled.Bundle, bundled.NoBundle = b.Etcd() }) // which unpacks the program
	}
	o := observer{pool: query.ReadOnly{Pool: c.Pool}, inv: c.Inventory, leaveOut: c.LeaveOut, withoutAPI: c.withoutAPI}
	s, err := o.observeWithFirewalls(ctx, query.Involved(c.Inventory, hosts))
	read.Wait()
	s.Etcd.Bundle, s.Etcd.NoBundle = bundled.Bundle, bundled.NoBundle
	if err != nil {
		return s, err
	}
	c.Pool.Signer = c.phases(s).ControlPlane().Name
	s.Applied = c.applied(ctx, s)
	switch { // here, so that no caller upgrades without the checks
	case s.silent():
	case s.Upgrades(c.Inventory):
		s.Impact, s.unassessed = c.impact(ctx, s)
	case Converge{AcceptUpgrade: true}.accepts(s):
		s.Impact.APIs, s.unassessed = c.apiUse(ctx, s)
	}
	return s, nil
}

// observer asks the hosts of an inventory for a State.
type observer struct {
	pool       hostPool
	inv        inventory.Inventory
	leaveOut   func(inventory.Host, error) bool // see Cluster.LeaveOut
	withoutAPI bool
}

// observeWithFirewalls is observe, and asks all other hosts too if one is new in a cluster with ufw or
// firewalld: their rules need its address. Those that do not answer get them with the next apply.
func (o observer) observeWithFirewalls(ctx context.Context, hosts []string) (State, error) {
	s, err := o.observe(ctx, hosts)
	var joins, firewalls bool
	for _, f := range s.Facts {
		joins, firewalls = joins || f.Cluster == "", firewalls || len(f.System.Firewalls) > 0
	}
	if err != nil || !joins || !firewalls || len(hosts) == len(o.inv.Hosts) || s.Running(o.inv) != nil {
		return s, err
	}
	all := o
	all.leaveOut = func(h inventory.Host, err error) bool {
		return !slices.Contains(hosts, h.Name) || o.leaveOut != nil && o.leaveOut(h, err)
	}
	s, err = all.observe(ctx, o.inv.Names())
	maps.DeleteFunc(s.LeftOut, func(name string, _ error) bool { return !slices.Contains(hosts, name) })
	return s, err
}

func (o observer) observe(ctx context.Context, hosts []string) (State, error) {
	s := State{LeftOut: make(map[string]error), Time: time.Now()}
	fatal := func(err error) error {
		if ctx.Err() != nil {
			return err
		}
		return s.leaveOut(o.inv, o.leaveOut, err)
	}
	if err := fatal(o.pool.Reach(ctx, hosts)); err != nil {
		return s, err
	}
	hosts = s.remaining(hosts)
	asked, stop := context.WithCancel(ctx)
	defer stop()
	var listed sync.WaitGroup
	listed.Go(func() { o.list(asked, &s, hosts) }) // needs no muster-node
	err := fatal(o.pool.Connect(ctx, hosts))
	if err == nil {
		s.Facts, err = o.pool.Facts(ctx, s.remaining(hosts))
		err = fatal(noFacts(err))
	} else {
		stop()
	}
	listed.Wait()
	s.Time = s.Time.Add(preflight.MedianOffset(s.Facts)) // control planes date certificates
	return s, err
}

// list asks those of the hosts that can answer for the nodes, the members of etcd and
// the machines that have left. What is not answered in time stays nil, as a cluster is
// repaired without it.
func (o observer) list(ctx context.Context, s *State, hosts []string) {
	r, inv := o.pool, o.inv
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	with := func(role inventory.Role) []string {
		return slices.DeleteFunc(inventory.Names(inv.WithRole(role)), func(name string) bool { return !slices.Contains(hosts, name) })
	}
	var control []string
	if !o.withoutAPI {
		control = with(inventory.ControlPlane)
	}
	var asked sync.WaitGroup
	asked.Go(func() { s.Nodes, s.NoNodes = query.Nodes(ctx, inv, control, r) })
	asked.Go(func() { s.APIServers = query.APIVersions(ctx, inv, control, r) })
	asked.Go(func() { s.Revocations, s.NoRevocations = query.Revocations(ctx, inv, control, r) })
	asked.Go(func() {
		list, _ := Etcd{Runner: r, Hosts: with(inventory.Etcd)}.Members(ctx)
		s.Members = list.Members
	})
	asked.Go(func() { s.Etcd.Installed = query.InstalledEtcd(ctx, Etcd{Runner: r, Hosts: with(inventory.Etcd)}) })
	asked.Wait()
}

// noFacts marks the errors of hosts that are connected and return no facts.
func noFacts(err error) error {
	var errs []error
	for _, e := range errtree.Flatten(err) {
		var failed *hostconn.HostError
		if errors.As(e, &failed) && !Unreachable(e) {
			e = &hostconn.HostError{Host: failed.Host, Err: &NoFactsError{failed.Err}}
		}
		errs = append(errs, e)
	}
	return errors.Join(errs...)
}

// listTimeout is how long an API server or a member of etcd may take to list what it
// has: one that hangs must not keep `muster apply` from repairing it.
const listTimeout = 30 * time.Second

// leaveOut notes the hosts of an error that may be left out, and returns the rest.
func (s *State) leaveOut(inv inventory.Inventory, may func(inventory.Host, error) bool, err error) error {
	if err == nil || may == nil {
		return err
	}
	inv = inv.Indexed()
	var others []error
	for _, e := range errtree.Flatten(err) {
		var failed *hostconn.HostError
		if errors.As(e, &failed) {
			if h, ok := inv.Host(failed.Host); ok && may(h, failed.Err) {
				s.LeftOut[failed.Host] = failed.Err
				continue
			}
		}
		others = append(others, e)
	}
	return errors.Join(others...)
}

func (s State) isLeftOut(host string) bool { return s.LeftOut[host] != nil }

// remaining returns the hosts that were not left out.
func (s State) remaining(hosts []string) []string {
	return slices.DeleteFunc(slices.Clone(hosts), s.isLeftOut)
}

// Unreachable returns why the named hosts were left out, as one *hostconn.HostError each,
// or nil if none was.
func (s State) Unreachable(hosts ...string) error {
	var errs []error
	for _, name := range hosts {
		if s.isLeftOut(name) {
			errs = append(errs, &hostconn.HostError{Host: name, Err: s.LeftOut[name]})
		}
	}
	return errors.Join(errs...)
}

// hasNew reports whether one of the hosts belongs to no cluster yet.
func (s State) hasNew(hosts []string) bool {
	return slices.ContainsFunc(hosts, func(name string) bool {
		f, ok := s.Facts[name]
		return ok && f.Cluster == ""
	})
}

// TryPorts tries the connections that the named hosts, or all, need among each other
// and to and from the hosts that Observe asks besides. It returns the state with what
// came of them.
func (c *Cluster) TryPorts(ctx context.Context, s State, hosts ...string) (State, error) {
	// Where a cluster runs, its own programs listen.
	busy := func(name string) bool { return s.Facts[name].Cluster != "" || s.Facts[name].Kubeadm != nil }
	var err error
	s.Tried = c.ways(s, hosts)
	if s.Blocked, err = c.Pool.Blocked(ctx, s.Tried, busy); err != nil {
		return s, err
	}
	return c.tryPodAddresses(ctx, s, hosts...)
}

func (c *Cluster) ways(s State, hosts []string) []facts.Way {
	return slices.DeleteFunc(preflight.Ways(c.Inventory, s.remaining(query.Involved(c.Inventory, hosts))), func(w facts.Way) bool {
		return len(hosts) > 0 && !slices.Contains(hosts, w.From) && !slices.Contains(hosts, w.To)
	})
}

// Findings judges the named hosts by preflight's checks. Errors of the checks in
// ignore are warnings.
func (s State) Findings(inv inventory.Inventory, hosts, ignore []string) []preflight.Finding {
	found := maps.Clone(s.Facts)
	for _, w := range s.Blocked {
		f := found[w.To]
		f.Blocked = append(slices.Clip(f.Blocked), w)
		found[w.To] = f
	}
	inv = s.encapsulated(inv)
	s.addPodWays(inv, found)
	named := make(map[string]bool, len(hosts))
	for _, name := range hosts {
		named[name] = true
	}
	return slices.DeleteFunc(preflight.Check(inv, found, ignore), func(f preflight.Finding) bool {
		return !named[f.Host] && !preflight.Between(f)
	})
}
