// SPDX-License-Identifier: Apache-2.0

package keeper

import (
	"context"
	"errors"
	"slices"

	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/installer"
)

// observeNodes reads all that protection needs.
func (p *pass) observeNodes(ctx context.Context) (err error) {
	if p.nodes, err = p.Store.Nodes(ctx); err != nil {
		return err
	}
	mayBeRemoved := func(m workerpool.Member) bool {
		return (m.Serves() || m.Phase == workerpool.Deleting) && !p.registered(m)
	}
	if slices.ContainsFunc(p.record().Members, mayBeRemoved) {
		if p.revoked, err = p.Store.Revoked(ctx); err != nil {
			return err
		}
	}
	var members, leaving []string
	for _, m := range slices.DeleteFunc(slices.Clone(p.record().Members), p.removed) {
		members = append(members, m.Name)
		if !m.Wanted() {
			leaving = append(leaving, m.Name)
		}
	}
	if p.volumes, err = p.Store.LocalVolumes(ctx, members, leaving); err != nil {
		return err
	}
	p.movesVolumes = p.Installer.MovesVolumes()
	p.podLosses = map[string]string{}
	for _, m := range p.record().Members {
		if !p.registered(m) || p.nodes[m.Name].Ready() && m.Phase != workerpool.Deleting {
			continue
		}
		if p.podLosses[m.Name], err = p.Store.PodLoss(ctx, m.Name); err != nil {
			return err
		}
	}
	return nil
}

func (v view) registered(m workerpool.Member) bool {
	_, ok := v.nodes[m.Name]
	return ok
}

// removed reports whether a member has left the cluster, by a drain or by `muster remove`. Both check what is lost.
func (v view) removed(m workerpool.Member) bool { return v.revoked[m.Name] && !v.registered(m) }

// protection returns why a member must not be given up without a drain, or "". A machine that the driver does not
// list may only be off, so the cordon and the data count for it, too.
func (v view) protection(m workerpool.Member) string {
	switch node := v.nodes[m.Name]; {
	case v.removed(m):
		return ""
	case node.Cordoned():
		return "it is cordoned, as for maintenance"
	case v.volumes[m.Name].Name != "":
		return "it has the local volume " + v.volumes[m.Name].Name
	case v.podLosses[m.Name] != "":
		return v.podLosses[m.Name]
	case m.Borrowed() && v.listed(m) && len(node.Status.VolumesAttached) > 0:
		return "it may still write to attached volumes, and muster cannot turn it off"
	}
	return ""
}

// kept returns why a smaller pool must keep a member, or "". The pods of a running member are left to its drain.
func (v view) kept(m workerpool.Member) string {
	if v.nodes[m.Name].Ready() && v.volumes[m.Name].Name == "" {
		return ""
	}
	return v.protection(m)
}

// movable reports whether a drain takes the volumes of a member elsewhere. It stops before any change if no node can take them.
func (v view) movable(m workerpool.Member) bool {
	return v.movesVolumes && v.volumes[m.Name].Directory && v.nodes[m.Name].Ready() && !v.nodes[m.Name].Cordoned()
}

// keptProblem returns the problem of a member that is protected.
func keptProblem(m workerpool.Member, reason string) string {
	return "it is kept, because " + reason + "; start its machine, or give it up with `muster remove --dead " + m.Name + "`"
}

// unprotected returns the members whose machines may be deleted or reset now, and records why the others may not.
// It reads the cluster again: the phase in a record may be old, or written by hand.
func (p *pass) unprotected(ctx context.Context, batch []workerpool.Member) ([]workerpool.Member, error) {
	if len(batch) == 0 {
		return nil, nil
	}
	if err := p.observeNodes(ctx); err != nil {
		return nil, err
	}
	refused := installer.Failures{}
	for _, m := range batch {
		if p.nodes[m.Name].TakesPods() {
			refused[m.Name] = errors.New("its node is Ready, and has to be drained first")
		} else if reason := p.protection(m); reason != "" {
			refused[m.Name] = errors.New(keptProblem(m, reason))
		}
	}
	protected := slices.DeleteFunc(slices.Clone(batch), func(m workerpool.Member) bool { return refused[m.Name] == nil })
	return succeeded(batch, refused), p.settle(ctx, protected, refused, nil)
}
