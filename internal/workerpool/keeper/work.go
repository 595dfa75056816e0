// SPDX-License-Identifier: Apache-2.0

package keeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/driver"
	"github.com/muster-project/muster/internal/workerpool/installer"
)

// callsAtOnce limits the machines that one pass creates or deletes, so that a driver that hangs is reported after one timeout.
const callsAtOnce = 16

// each calls do for the members in parallel.
func each(batch []workerpool.Member, do func(*workerpool.Member) error) installer.Failures {
	errs := make([]error, len(batch))
	var group errgroup.Group
	group.SetLimit(hostconn.DefaultAtOnce)
	for i := range batch {
		group.Go(func() error {
			errs[i] = do(&batch[i])
			return nil
		})
	}
	_ = group.Wait() // the errors are in errs
	failed := installer.Failures{}
	for i, m := range batch {
		failed[m.Name] = errs[i]
	}
	return failed
}

func succeeded(batch []workerpool.Member, failed installer.Failures) []workerpool.Member {
	return slices.DeleteFunc(slices.Clone(batch), func(m workerpool.Member) bool { return failed[m.Name] != nil })
}

// create has the driver create the machines that it does not list.
func (p *pass) create(ctx context.Context) error {
	batch := p.due(workerpool.Creating, func(m workerpool.Member) bool { return !m.Borrowed() && !p.listed(m) })
	batch = batch[:min(len(batch), callsAtOnce)]
	failed := each(batch, func(m *workerpool.Member) error { return p.Driver.Create(ctx, m.Name) })
	p.confirm(ctx, batch, failed, true)
	return p.settle(ctx, batch, failed, func(_ *workerpool.Record, m *workerpool.Member) {
		m.Enter(workerpool.Creating, p.clock()) // its time to boot begins now
		p.advanced = true
	})
}

// confirm adds a failure for each member of which a new list does not show what the driver has just reported.
func (p *pass) confirm(ctx context.Context, batch []workerpool.Member, failed installer.Failures, exists bool) {
	if batch = succeeded(batch, failed); len(batch) == 0 {
		return
	}
	list, err := p.Driver.List(ctx)
	for _, m := range batch {
		switch listed := (view{list: list}).listed(m); {
		case err != nil:
			failed[m.Name] = err
		case exists && !listed:
			failed[m.Name] = errors.New("the driver has created the machine, and does not list it")
		case !exists && listed:
			failed[m.Name] = fmt.Errorf("%w for the driver to delete the machine", errWaiting)
		}
	}
}

// join installs and tests the machines that answer. A host key from a first contact is recorded before it is used.
func (p *pass) join(ctx context.Context) error {
	batch := p.due(workerpool.Joining, workerpool.Member.Wanted)
	failed := each(batch, func(m *workerpool.Member) (err error) {
		if listed, _ := p.machine(m.Machine.Name); !slices.Equal(listed.Addresses, m.Machine.Addresses) {
			return errors.New("the driver does not list its machine with the recorded address")
		}
		m.Machine.HostKey, err = p.Installer.HostKey(ctx, p.Pool, *m)
		return err
	})
	keys := map[string]string{}
	for _, m := range batch {
		keys[m.Name] = m.Machine.HostKey
	}
	err := p.settle(ctx, batch, failed, func(_ *workerpool.Record, m *workerpool.Member) {
		m.Machine.HostKey = cmp.Or(m.Machine.HostKey, keys[m.Name])
	})
	if err != nil {
		return err
	}
	batch = succeeded(batch, failed)
	return p.settle(ctx, batch, p.Installer.Join(ctx, p.records, batch), func(r *workerpool.Record, m *workerpool.Member) {
		m.Enter(workerpool.Ready, p.clock())
		r.Failures = 0
	})
}

// admit lets ready members take pods. Their phase is recorded before, so no machine with pods is deleted without a drain.
// It reports whether a node has to be read again.
func (p *pass) admit(ctx context.Context) (outdated bool) {
	p.unadmitted = map[string]string{}
	for _, m := range p.record().In(workerpool.Ready) {
		if !p.registered(m) {
			continue
		}
		if err := p.Store.Admit(ctx, p.nodes[m.Name], p.kept(m)); kube.IsConflict(err) {
			outdated = true
		} else if err != nil {
			p.unadmitted[m.Name] = brief("update its Node: " + err.Error())
		}
	}
	return outdated
}

// drain removes members as `muster remove` does.
func (p *pass) drain(ctx context.Context) error {
	batch := p.due(workerpool.Leaving, workerpool.Member.Serves)
	failed := installer.Failures{}
	for _, m := range batch {
		if volume := p.volumes[m.Name].Name; volume != "" && !p.movable(m) {
			failed[m.Name] = errors.New("it has the local volume " + volume)
		}
	}
	maps.Copy(failed, p.Installer.Drain(ctx, p.records, succeeded(batch, failed)))
	return p.settle(ctx, batch, failed, func(r *workerpool.Record, m *workerpool.Member) {
		m.Enter(workerpool.Deleting, p.clock())
		revoke(r, m)
		if m.Borrowed() {
			finish(r, m)
		}
	})
}

// destroy deletes the machines that the driver lists. Their nodes follow, so that no volume is detached from a machine that may still run.
func (p *pass) destroy(ctx context.Context) error {
	batch := p.due(workerpool.Deleting, func(m workerpool.Member) bool { return !m.Borrowed() && !p.mayAppear(m) })
	batch, err := p.unprotected(ctx, batch[:min(len(batch), callsAtOnce)])
	if err != nil {
		return err
	}
	failed := each(batch, func(m *workerpool.Member) error {
		if !p.listed(*m) {
			return nil
		}
		return p.Driver.Delete(ctx, m.Name)
	})
	p.confirm(ctx, batch, failed, false)
	maps.Copy(failed, p.Installer.Revoke(ctx, p.records, withCertificates(succeeded(batch, failed))))
	return p.settle(ctx, batch, failed, finish)
}

// mayAppear reports whether a canceled member may still get a machine, from a call of create that was interrupted.
func (v view) mayAppear(m workerpool.Member) bool {
	return m.Phase == workerpool.Deleting && len(m.Machine.Addresses) == 0 && !v.listed(m) && v.now.Sub(m.Since) < driver.ChangeTimeout
}

// giveBack resets borrowed machines. One that does not answer loses its node, and keeps its record, so that
// no other member gets it before it is reset.
func (p *pass) giveBack(ctx context.Context) error {
	batch, err := p.unprotected(ctx, p.due(workerpool.Deleting, workerpool.Member.Borrowed))
	if err != nil {
		return err
	}
	used := slices.DeleteFunc(slices.Clone(batch), func(m workerpool.Member) bool { return !p.listed(m) || !contacted(m) })
	failed := p.Installer.Reset(ctx, p.records, used)
	lost := slices.DeleteFunc(withCertificates(batch), func(m workerpool.Member) bool { return p.listed(m) && failed[m.Name] == nil })
	unrevoked := p.Installer.Revoke(ctx, p.records, lost)
	if err := p.settle(ctx, succeeded(lost, unrevoked), nil, revoke); err != nil {
		return err
	}
	for name, err := range failed {
		failed[name] = fmt.Errorf("its machine is not reset: %w", err)
	}
	maps.Copy(failed, unrevoked)
	return p.settle(ctx, batch, failed, finish)
}

func revoke(r *workerpool.Record, m *workerpool.Member) {
	if !m.Revoked {
		r.Departures++
	}
	m.Revoked = true
}

// finish ends the record of a member, and keeps the host key of a machine that may be used again.
func finish(r *workerpool.Record, m *workerpool.Member) {
	revoke(r, m)
	if m.Borrowed() && contacted(*m) {
		r.RememberKey(m.Machine)
	}
	m.Phase = finished
}

// contacted reports whether anything may have been installed on a member's machine.
func contacted(m workerpool.Member) bool { return m.Machine.HostKey != "" }

// withCertificates returns the members that the API may still accept.
func withCertificates(batch []workerpool.Member) []workerpool.Member {
	return slices.DeleteFunc(slices.Clone(batch), func(m workerpool.Member) bool { return m.Revoked || !contacted(m) })
}

// clock returns the time for a record.
func (k *Keeper) clock() time.Time { return k.Now().UTC().Truncate(time.Second) }
