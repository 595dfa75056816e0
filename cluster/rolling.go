// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/upgrade"
	"github.com/muster-project/muster/plan"
)

// Reboot is whether Rolling reboots hosts.
type Reboot string

// Values of Reboot.
const (
	RebootNever  Reboot = ""
	RebootAlways Reboot = "always"
	// RebootIfRequired reboots hosts whose updates require it, or of which that is not known.
	RebootIfRequired Reboot = "if-required"
)

// Rolling runs a command on hosts in turn, reboots them, or both. Its plan is made from a state of
// AssessDrains.
type Rolling struct {
	Hosts   []string // empty is all of the cluster
	Command []string // empty only reboots
	Reboot  Reboot
	// Run identifies the rollout. With another one, the command runs again.
	Run string
	// NoDrain leaves the pods on their nodes.
	NoDrain bool
	Drain   leave.Drain
	Ignore  []string // checks of package upgrade whose errors are warnings
}

func (g Rolling) validate(inv inventory.Inventory) error {
	errs := listed(inv, g.Hosts)
	switch {
	case len(errs) == 0:
	case slices.Contains(g.Hosts, string(RebootIfRequired)):
		errs = append(errs, fmt.Errorf("write the value of --reboot after an equals sign: --reboot=%s", RebootIfRequired))
	case len(g.Command) == 0 && g.Reboot != RebootNever:
		errs = append(errs, errors.New("words before -- are hosts: write a command after it, as in `muster rolling --reboot -- apt-get -y upgrade`"))
	}
	if !slices.Contains([]Reboot{RebootNever, RebootAlways, RebootIfRequired}, g.Reboot) {
		errs = append(errs, fmt.Errorf("invalid value in --reboot=%s: want --reboot or --reboot=%s", g.Reboot, RebootIfRequired))
	}
	if len(g.Command) == 0 && g.Reboot == RebootNever {
		errs = append(errs, errors.New("there is no command: write it after --, as in `muster rolling -- apt-get -y upgrade`, or reboot the hosts with --reboot"))
	}
	return errors.Join(errs...)
}

// assessDrains returns the state with the workloads that a drain interrupts.
func (c *Cluster) assessDrains(ctx context.Context, s State) (State, error) {
	var err error
	s.Impact.Workloads, err = workload.Read(c.reader(ctx, s))
	return s, err
}

var kindRolling = declareLoneGoal("Rolling",
	gatedAndKeptFor("muster cannot undo a command or a reboot: `muster status` shows what to repair on that host"),
	"muster does not know what a command or a reboot has changed: run the opposite command with `muster rolling`")

func (Rolling) kind() goalKind { return kindRolling }

func (Rolling) losses(State, plan.Plan) []plan.Loss { return nil }

func (g Rolling) plan(c *Cluster, s State) (plan.Plan, error) {
	joined := c.without(s.outside(c.Inventory))
	if err := cmp.Or(s.Running(joined.Inventory), c.admitted(s, nil)); err != nil {
		return plan.Plan{}, err
	}
	hosts, err := g.hosts(c, s)
	if err != nil {
		return plan.Plan{}, err
	}
	r := all.Rolling{
		Run: g.Run, Command: g.Command, Reboot: g.Reboot != RebootNever, IfRequired: g.Reboot == RebootIfRequired,
		Harmless: g.NoDrain, Drain: g.Drain, Levels: s.Impact.Workloads.Levels(),
	}
	returned := s.returned(inventory.Names(hosts))
	for _, h := range hosts {
		if _, err := returned.WhileOff(c.Inventory, h.Name); err != nil && (r.Reboot || !r.Harmless) {
			return plan.Plan{}, err
		}
		if !g.NoDrain && h.IsNode() && returned.replaceable(c.Inventory, h.Name) {
			r.Drained = append(r.Drained, h.Name)
		}
	}
	p := r.Plan(joined.phases(s), hosts)
	if len(g.Hosts) == 0 {
		p.LeftOut = slices.Sorted(maps.Keys(s.LeftOut))
	}
	if findings := upgrade.Accept(s.interrupted(r.Drained, g.Drain), g.Ignore...); preflight.Errors(findings) > 0 {
		return p, &UnfitError{findings}
	}
	return p, nil
}

// hosts returns the hosts of the rollout, in the order of the inventory. Those in maintenance come
// first: once they have returned to service, they can take the pods of the others.
func (g Rolling) hosts(c *Cluster, s State) ([]inventory.Host, error) {
	outside := s.outside(c.Inventory)
	var returning, hosts []inventory.Host
	for _, h := range c.Inventory.Hosts {
		named, joined := slices.Contains(g.Hosts, h.Name), !slices.Contains(outside, h.Name)
		switch {
		case named && !joined:
			return nil, &RefusedError{h.Name, fmt.Sprintf("is not part of cluster %s: `muster join %s` adds it", c.Inventory.Cluster, h.Name)}
		case named && s.isLeftOut(h.Name):
			return nil, s.Unreachable(h.Name)
		case named && s.maintained(h.Name):
			returning = append(returning, h)
		case named:
			hosts = append(hosts, h)
		case len(g.Hosts) > 0 || !joined || s.isLeftOut(h.Name):
		case s.maintained(h.Name):
			return nil, &RefusedError{h.Name, fmt.Sprintf("is in maintenance: `muster maintenance %s off` ends that; or name the hosts in the command, and muster uncordons each of them afterwards", h.Name)}
		default:
			hosts = append(hosts, h)
		}
	}
	return append(returning, hosts...), nil
}

// returned returns the state as it is when hosts have returned from maintenance.
func (s State) returned(hosts []string) State {
	s.Nodes = maps.Clone(s.Nodes)
	for name, n := range s.Nodes {
		if _, ours := n.Metadata.Annotations[apistep.CordonNote]; ours && slices.Contains(hosts, name) {
			n.Metadata.Annotations, n.Spec.Unschedulable = nil, false
			s.Nodes[name] = n
		}
	}
	return s
}

// KeptPods returns the nodes that a rollout reboots with their pods, as no other node can take them.
func (g Rolling) KeptPods(c *Cluster, p plan.Plan) []string {
	return g.undrained(c, p, plan.Reboot)
}

// undrained returns the nodes that have their pods during a part of their turn.
func (g Rolling) undrained(c *Cluster, p plan.Plan, kind plan.TaskKind) []string {
	var kept []string
	for _, t := range p.Tasks {
		h, _ := c.Inventory.Host(t.Host)
		drained := slices.ContainsFunc(p.Tasks, func(other plan.Task) bool { return other.Kind == plan.Drain && other.For == h.Name })
		if t.Kind == kind && h.IsNode() && !g.NoDrain && !drained {
			kept = append(kept, h.Name)
		}
	}
	return kept
}

// Rollout is how far a run of Rolling got.
type Rollout struct {
	Done, Rebooted []string
	Left           []string  // all others, in their order
	Stopped        []Stopped // those of Left whose turn has begun
}

// Stopped is a host whose turn has begun and not ended.
type Stopped struct {
	Host, Reason string
	Cordoned     bool // its node may take no new pods
}

// RolloutOf returns how far a run of Rolling got.
func RolloutOf(r plan.Report) Rollout {
	var out Rollout
	var order []string
	turns := make(map[string][]plan.TaskReport)
	for _, t := range r.Tasks {
		if t.Task.Kind == plan.Settle {
			continue
		}
		name := t.Task.About()
		if turns[name] == nil {
			order = append(order, name)
		}
		turns[name] = append(turns[name], t)
		if t.Task.Kind == plan.Reboot && t.Changed > 0 && t.Err == nil {
			out.Rebooted = append(out.Rebooted, name)
		}
	}
	for _, name := range order {
		at := slices.IndexFunc(turns[name], func(t plan.TaskReport) bool { return t.Err != nil })
		if at < 0 {
			out.Done = append(out.Done, name)
			continue
		}
		out.Left = append(out.Left, name)
		if at == 0 && errors.Is(turns[name][0].Err, plan.ErrNotRun) {
			continue
		}
		cordoned := turns[name][0].Task.Kind == plan.Drain
		out.Stopped = append(out.Stopped, Stopped{name, reason(turns[name][at]), cordoned})
	}
	return out
}

// reason returns what was not reached in the turn of a host.
func reason(t plan.TaskReport) string {
	var failed *plan.Error
	if t.Task.Kind == plan.Command && errors.As(t.Err, &failed) && failed.Step == "" { // the connection was lost, or muster interrupted
		return "the command may still run there, as muster-rolling.service"
	}
	switch t.Task.Kind {
	case plan.Drain:
		return "it still has pods, and the command has not started"
	case plan.Quorum:
		return "etcd needs it for the quorum, and the command has not started"
	case plan.Command:
		return "the command has not succeeded"
	case plan.Reboot:
		return "it has not returned from its reboot"
	case plan.Serves:
		return "its services do not work"
	case plan.Return:
		return "its node has not returned to service"
	}
	return "it is not known how far it got"
}
