// SPDX-License-Identifier: Apache-2.0

// Package installer joins and removes members with the plans of package cluster, from one control plane.
//
// It connects only to its own host and to the members that it works on. Each other control plane makes its
// own changes, in Sync. It holds its host's lock as any operator does, and gives the lock up when another one asks for it.
package installer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/driver"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/remote/ssh"
)

// Installer has one revision. Its methods may be called at the same time, and take turns.
type Installer struct {
	// Inventory has no members.
	Inventory inventory.Inventory
	Revision  workerpool.RevisionID
	// Self is the name of this control plane.
	Self    string
	Drivers map[string]driver.Driver // by pool
	// Dial connects to a machine; nil means TCP.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// DrainTimeout and ProbeTimeout limit one attempt.
	DrainTimeout, ProbeTimeout time.Duration

	root   string
	loaded [2]int64 // see stamp
	bundle *bundle.Bundle
	turn   sync.Mutex
}

// Failures has the error of each member whose work is not done.
type Failures map[string]error

// ErrYielded is the error of work that has made way for an operator.
var ErrYielded = errors.New("an operator is changing the cluster")

// LoginError is the error of a member whose machine cannot be reached.
type LoginError struct{ error }

// loginError replaces the advice about a rejected or a changed key, which is meant for an operator's own files.
func loginError(err error) LoginError {
	if rejected, ok := errors.AsType[*ssh.AuthError](err); ok {
		err = fmt.Errorf("%s rejects the pool's key for user %s: add the public key to that user's authorized_keys, or set ssh.user in the pool", rejected.Address, rejected.User)
	}
	if changed, ok := errors.AsType[*ssh.HostKeyChangedError](err); ok {
		err = fmt.Errorf("%s shows another host key than the recorded one: if the machine was reinstalled, set its hostKey in `machines` or in the driver's list", changed.Address)
	}
	return LoginError{err}
}

// Held reports whether an operator holds the lock of this host, waits for it, or has just replaced the revision.
func (in *Installer) Held() bool {
	if in.wanted() || in.Outdated() {
		return true
	}
	lock, err := os.Open(in.path(workerpool.LockPath))
	if err != nil {
		return false
	}
	defer lock.Close()
	if unix.Flock(int(lock.Fd()), unix.LOCK_SH|unix.LOCK_NB) == nil {
		return false
	}
	holder, _ := io.ReadAll(lock) // one that is not known is an operator
	return !bytes.HasPrefix(holder, []byte(workerpool.Program+" "))
}

func (in *Installer) wanted() bool {
	const longestPause = 6 * time.Second // between two attempts to take the lock
	info, err := os.Stat(in.path(workerpool.YieldPath))
	return err == nil && time.Since(info.ModTime()).Abs() < longestPause
}

// session is the work on a batch of members.
type session struct {
	*cluster.Cluster
	in    *Installer
	state cluster.State
	// hosts are the members of the batch that have not failed.
	hosts  []string
	failed Failures
	// invalid is why Inventory lacks some members.
	invalid error
}

func (s *session) fail(name string, err error) {
	if i := slices.Index(s.hosts, name); i >= 0 && err != nil {
		s.hosts = slices.Concat(s.hosts[:i], s.hosts[i+1:])
		s.failed[name] = err
	}
}

// stage is a part of the work. Its error is that of all members.
type stage func(*session, context.Context) error

// work runs the stages for as long as any of the hosts is left.
func (in *Installer) work(ctx context.Context, records workerpool.Records, hosts []string, stages ...stage) Failures {
	if len(hosts) == 0 {
		return Failures{}
	}
	in.turn.Lock()
	defer in.turn.Unlock()
	defer debug.FreeOSMemory() // the service is idle most of the time
	ctx, yield := context.WithCancelCause(ctx)
	defer yield(nil)
	defer poll.Every(time.Second/2, func() {
		if in.wanted() {
			yield(ErrYielded)
		}
	})()
	s := in.open(records, hosts)
	defer s.Close()
	var err error
	if in.Held() {
		err = ErrYielded
	}
	for _, run := range stages {
		if err == nil && len(s.hosts) > 0 {
			err = run(s, ctx)
		}
	}
	if ctx.Err() != nil || err != nil && in.Held() {
		s.hosts, err = hosts, cmp.Or(context.Cause(ctx), ErrYielded)
	}
	for _, name := range s.hosts {
		s.fail(name, err)
	}
	return s.failed
}

func (in *Installer) open(records workerpool.Records, hosts []string) *session {
	inv, invalid := records.Extend(in.Inventory, func(m workerpool.Member) bool { return m.Serves() || slices.Contains(hosts, m.Name) })
	inv = inv.Indexed()
	s := &session{in: in, hosts: hosts, failed: Failures{}, invalid: cmp.Or(invalid, errors.New("it has no record"))}
	for _, h := range in.Inventory.Hosts {
		if h.Name != in.Self {
			s.fail(h.Name, errors.New("a host of the inventory has the same name"))
		}
	}
	var allowed []netip.Addr
	for _, name := range append([]string{in.Self}, hosts...) {
		if h, ok := inv.Host(name); ok {
			allowed = append(allowed, h.Address)
		}
	}
	s.Cluster = &cluster.Cluster{
		Inventory: inv, Artifacts: in.bundle, ManualBackups: true,
		Pool:     &hostconn.Pool{Inventory: inv, Bundle: in.bundle, Locked: true, Operator: workerpool.Program, SSH: in.sshOptions(allowed...)},
		LeaveOut: func(h inventory.Host, _ error) bool { return h.Name != in.Self },
	}
	return s
}

// sshOptions returns options that ignore the SSH configuration of this host, and connect only to some addresses.
func (in *Installer) sshOptions(allowed ...netip.Addr) ssh.Options {
	dial := in.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	home := in.path(unpackedDir)
	return ssh.Options{Home: home, ConfigFile: home + "/missing", Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if to, _ := netip.ParseAddrPort(address); !slices.Contains(allowed, to.Addr()) {
			return nil, errors.New("muster-pools does not log in to other hosts")
		}
		return dial(ctx, network, address)
	}}
}

// plan returns the tasks for a goal that are on this host or on the members. The other hosts count as not
// asked. As unreachable ones, they would look like a lost quorum.
func (s *session) plan(ctx context.Context, goal cluster.Goal) (plan.Plan, error) {
	maps.DeleteFunc(s.state.LeftOut, func(name string, _ error) bool { return s.failed[name] == nil })
	state, err := s.Assess(ctx, s.state, goal)
	if err != nil {
		return plan.Plan{}, err
	}
	p, err := s.Plan(state, goal)
	return p.Only(func(t plan.Task) bool { return t.Host == s.in.Self || slices.Contains(s.hosts, t.Host) }), err
}

// run executes a plan. It writes no record of the run: scaling
// would displace the operator's runs from the history, and keep them from being undone.
func (s *session) run(ctx context.Context, p plan.Plan) error {
	p.Slots = nil // no host with pods is restarted
	for i := range p.Tasks {
		p.Tasks[i].Lane = ""
	}
	defer s.Pool.Share(ctx, p)()
	report, err := (&plan.Runner{Agent: s.Pool.Agent}).Run(ctx, p)
	before := len(s.hosts)
	for _, t := range report.Tasks {
		switch failed, is := errors.AsType[*plan.Error](t.Err); {
		case t.Err == nil || errors.Is(t.Err, plan.ErrNotRun):
		case t.Task.About() == s.in.Self:
			return t.Err
		case is:
			s.fail(t.Task.About(), fmt.Errorf("%s: %w", cmp.Or(failed.Step, failed.Phase), failed.Cause))
		}
	}
	for _, t := range report.Tasks {
		s.fail(t.Task.About(), t.Err)
	}
	if len(s.hosts) < before {
		return nil
	}
	return err
}

func names(batch []workerpool.Member) []string {
	var all []string
	for _, m := range batch {
		all = append(all, m.Name)
	}
	return all
}
