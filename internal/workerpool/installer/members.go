// SPDX-License-Identifier: Apache-2.0

package installer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/kubelet"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Join installs members, and runs the probes of health.
func (in *Installer) Join(ctx context.Context, records workerpool.Records, batch []workerpool.Member) Failures {
	return in.work(ctx, records, names(batch), (*session).observe, (*session).check, (*session).install, (*session).probe)
}

// Drain evicts the pods of members, resets their machines, deletes their nodes, and refuses their certificates.
func (in *Installer) Drain(ctx context.Context, records workerpool.Records, batch []workerpool.Member) Failures {
	return in.work(ctx, records, names(batch), (*session).observe, removal(cluster.Remove{Drain: leave.Drain{Timeout: in.DrainTimeout}}))
}

// MovesVolumes reports whether Drain moves local volumes. The inventory does not tell: a cluster without
// the add-on local-path gets the controller for that with its first local volume.
func (in *Installer) MovesVolumes() bool {
	_, err := os.Stat(in.path(templates.UnitDir + "/" + templates.VolumeControllerService))
	return err == nil
}

// Reset is Drain without the evictions.
func (in *Installer) Reset(ctx context.Context, records workerpool.Records, batch []workerpool.Member) Failures {
	return in.work(ctx, records, names(batch), (*session).observe, removal(cluster.Remove{}))
}

// Revoke deletes the nodes of members and refuses their certificates. It does not contact their addresses, which other machines may have by now.
func (in *Installer) Revoke(ctx context.Context, records workerpool.Records, batch []workerpool.Member) Failures {
	// A member with a local volume comes here only after an operator has removed it.
	return in.work(ctx, records, names(batch), (*session).observeSelf, (*session).addByName, removal(cluster.Remove{Dead: true, Drain: leave.Drain{DeleteLocalData: true}}))
}

func (s *session) observeSelf(ctx context.Context) (err error) {
	s.state, err = s.Observe(ctx, s.in.Self)
	return cmp.Or(err, s.state.NoNodes, s.state.NoRevocations)
}

// addByName adds the members whose addresses the inventory does not accept, such as those of another site.
func (s *session) addByName(context.Context) error {
	for _, name := range s.hosts {
		if _, ok := s.Inventory.Host(name); !ok {
			s.Inventory.Hosts = append(slices.Clip(s.Inventory.Hosts), inventory.Host{Name: name, Roles: []inventory.Role{inventory.Worker}})
		}
	}
	return nil
}

// observe fails the members that do not answer, or whose machines belong to something else.
func (s *session) observe(ctx context.Context) (err error) {
	for _, name := range s.hosts {
		if _, ok := s.Inventory.Host(name); !ok {
			s.fail(name, s.invalid)
		}
	}
	if s.state, err = s.Observe(ctx, append([]string{s.in.Self}, s.hosts...)...); err != nil {
		return err
	}
	for _, name := range s.hosts {
		f := s.state.Facts[name]
		switch marked := preflight.HostName(f.Mark); {
		case cluster.Unreachable(s.state.LeftOut[name]):
			s.fail(name, loginError(s.state.LeftOut[name]))
		case s.state.LeftOut[name] != nil:
			s.fail(name, s.state.LeftOut[name])
		case f.Cluster != "" && (f.Cluster != s.Inventory.Cluster || marked != name):
			s.fail(name, fmt.Errorf("the machine is host %s of cluster %s", marked, f.Cluster))
		case f.Kubeadm != nil || f.Cluster == "" && len(f.Foreign) > 0:
			s.fail(name, errors.New("the machine has another installation of Kubernetes"))
		}
	}
	s.leaveOutFailed()
	return cmp.Or(s.state.NoNodes, s.state.NoRevocations)
}

// leaveOutFailed keeps the members that have failed from stopping the plan for the others.
func (s *session) leaveOutFailed() {
	for name, err := range s.failed {
		delete(s.state.Facts, name)
		s.state.LeftOut[name] = err
	}
}

// check fails the members that fail a check of preflight.
func (s *session) check(ctx context.Context) (err error) {
	if running := s.state.APIServers[s.in.Self].Version; running != "" && running != s.Inventory.Kubernetes {
		return fmt.Errorf("the change from Kubernetes %s to %s is not complete: run `muster apply`", s.Inventory.Kubernetes, running)
	}
	if s.state, err = s.TryPorts(ctx, s.state, s.hosts...); err != nil {
		return err
	}
	for _, f := range s.state.Findings(s.Inventory, s.hosts, nil) {
		if f.Severity == preflight.Error {
			s.fail(f.Host, fmt.Errorf("check %s: %s: %s", f.Check, f.Measured, f.Remedy))
		}
	}
	s.leaveOutFailed()
	return nil
}

func (s *session) install(ctx context.Context) error {
	p, err := s.plan(ctx, cluster.Converge{Hosts: s.hosts})
	if unfit, is := errors.AsType[*cluster.UnfitError](err); is { // a finding between a member and this host
		f := unfit.Findings[slices.IndexFunc(unfit.Findings, func(f preflight.Finding) bool { return f.Severity == preflight.Error })]
		return fmt.Errorf("check %s on %s: %s", f.Check, f.Host, f.Measured)
	} else if err != nil {
		return err
	}
	// The control plane's own settings are the operator's. Its task in the phase kubelet announces many members at once.
	return s.run(ctx, p.Only(func(t plan.Task) bool {
		return slices.Contains(s.hosts, t.About()) || t.Phase == kubelet.Phase{}.Name()
	}))
}

// probe fails the members that are not healthy in time. Routes and Services reach a node a little after it is Ready.
func (s *session) probe(ctx context.Context) error {
	pending, deadline := slices.Clone(s.hosts), time.Now().Add(s.in.ProbeTimeout)
	return poll.Until(ctx, func(ctx context.Context) (bool, error) {
		found, err := health.Probe(ctx, s.Inventory, query.ReadOnly{Pool: s.Pool}, pending, s.in.Self)
		if err != nil {
			return false, err
		}
		pending = slices.DeleteFunc(pending, func(name string) bool { return len(health.Errors(found[name])) == 0 })
		if time.Now().Before(deadline) {
			return len(pending) == 0, nil
		}
		for _, name := range pending {
			s.fail(name, errors.New(health.Errors(found[name])[0].Says))
		}
		return true, nil
	})
}

func removal(goal cluster.Remove) stage {
	return func(s *session, ctx context.Context) error {
		goal.Hosts = s.hosts
		p, err := s.plan(ctx, goal)
		if err != nil {
			return err
		}
		return s.run(ctx, p)
	}
}
