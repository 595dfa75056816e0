// SPDX-License-Identifier: Apache-2.0

// Package hostconn has the operator's connections to the hosts. It connects to them over
// SSH, uploads and starts muster-node, and answers its requests for blobs of the bundle
// and for certificates.
//
// A host gets only what its own steps need: a certificate is signed only if one of them
// creates it. So a compromised host cannot attack the others, and a host whose steps
// are only checked gets nothing.
package hostconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/user"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
)

// DefaultAtOnce is the default of Pool.AtOnce. A login takes eight round trips and some milliseconds of CPU time, so at
// a latency of 100 ms, as between continents, this many keep about one core busy.
const DefaultAtOnce = 128

// Pool holds one connection to each host. It connects on first use.
type Pool struct {
	Inventory inventory.Inventory
	Bundle    *bundle.Bundle
	SSH       ssh.Options
	// Locked must be set to change hosts: each connection then takes the host's lock, so
	// that no other operator changes the host at the same time.
	Locked bool
	// Operator is the name in the locks; empty means Name().
	Operator string
	// Guest is set if hosts must not be changed: no muster-node is uploaded, and Host returns
	// ErrOtherRelease or ErrNotInstalled for a host without the bundle's.
	Guest bool
	// Signer is the control plane that signs certificates and returns keys, if it answers;
	// empty means the first one.
	Signer string
	// Files opens content that hosts need and the bundle does not have, such as that of a
	// backup, by its hex SHA-256; nil if there is none. Content that is an io.Closer is closed.
	Files func(sum string) (content io.Reader, ok bool)
	// AtOnce is how many logins are in progress at a time; 0 means DefaultAtOnce. Half as many hosts get muster-node at a time.
	AtOnce int
	// SilenceTimeout limits how long a host may send no data during a call; 0 means only
	// the limit of each call.
	SilenceTimeout time.Duration
	// PeerTimeout limits how long a host that serves the bundle to another may be silent or too
	// slow; 0 means 5 seconds.
	PeerTimeout time.Duration

	mu      sync.Mutex
	hosts   map[string]*host
	logins  gate
	uploads gate

	dials       ssh.Cache
	authorities authorities

	indexed atomic.Pointer[inventory.Inventory] // see listed

	ledger  ledger
	sharing atomic.Pointer[sharing] // during a run; see Share
	nodes   atomic.Pointer[swarm]   // during Connect; see shareNode
	// rebooted is set once a step has rebooted a host.
	rebooted atomic.Bool
}

// host has the connections to one host.
type host struct {
	link  once[*ssh.Conn]
	node  once[node]
	agent once[*Conn]
	facts atomic.Pointer[facts.Facts] // the last ones
}

// host returns the entry of a host, and creates it if it is missing.
func (p *Pool) host(name string) *host {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hosts == nil {
		p.hosts = make(map[string]*host)
		atOnce := cmp.Or(p.AtOnce, DefaultAtOnce)
		p.logins, p.uploads = make(gate, atOnce), make(gate, (atOnce+1)/2)
	}
	if p.hosts[name] == nil {
		p.hosts[name] = &host{}
	}
	return p.hosts[name]
}

// listed returns the inventory, with an index.
func (p *Pool) listed() *inventory.Inventory {
	if p.indexed.Load() == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.indexed.Load() == nil {
			p.indexed.Store(new(p.Inventory.Indexed()))
		}
	}
	return p.indexed.Load()
}

// SetInventory replaces Inventory between two runs. The connections stay, and with them the locks of the hosts.
func (p *Pool) SetInventory(inv inventory.Inventory) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Inventory = inv
	p.indexed.Store(new(inv.Indexed()))
}

// gate limits how many hosts do something at a time, to its capacity.
type gate chan struct{}

func (g gate) enter(ctx context.Context) (leave func(), err error) {
	select {
	case g <- struct{}{}:
		return func() { <-g }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// Link logs in to a host, or returns the existing connection. It runs no command on the
// host, except to find out whether the operator has to be asked for the password of sudo.
func (p *Pool) Link(ctx context.Context, name string) (*ssh.Conn, error) {
	return p.host(name).link.get(ctx, func() (*ssh.Conn, error) { return p.login(ctx, name) })
}

func (p *Pool) login(ctx context.Context, name string) (*ssh.Conn, error) {
	target, ok := p.listed().Host(name)
	if !ok {
		return nil, fmt.Errorf("the inventory has no host %s", name)
	}
	leave, err := p.logins.enter(ctx)
	if err != nil {
		return nil, err
	}
	options := p.SSH
	options.Cache = &p.dials
	link, err := ssh.Dial(ctx, target, options)
	leave()
	if err == nil {
		link.AskSudoPassword(ctx)
	}
	return link, err
}

// LinkAll calls Link for all hosts, whose later calls return the errors. It is for callers with a deadline for each
// host, which must not pass while hosts that do not answer keep the others waiting; see AtOnce.
func (p *Pool) LinkAll(ctx context.Context, names []string) {
	_ = each(names, func(name string) error {
		_, err := p.Link(ctx, name)
		return err
	})
}

// Host connects to the muster-node of a host, or returns the existing connection.
func (p *Pool) Host(ctx context.Context, name string) (*Conn, error) {
	return p.host(name).agent.get(ctx, func() (*Conn, error) {
		link, err := p.Link(ctx, name)
		if err != nil {
			return nil, err
		}
		found, err := p.lookForNode(ctx, name)
		if err != nil {
			return nil, err
		}
		if found.installed() { // no upload shares the link with others
			return p.open(ctx, name, link, found)
		}
		leave, err := p.uploads.enter(ctx)
		if err != nil {
			return nil, err
		}
		defer leave()
		return p.open(ctx, name, link, found)
	})
}

// Run runs a program on a host as root. It returns the program's output, also together
// with an error. The host needs no muster-node.
func (p *Pool) Run(ctx context.Context, name string, argv ...string) ([]byte, error) {
	link, err := p.Link(ctx, name)
	if err != nil {
		return nil, err
	}
	result, err := link.Run(ctx, remote.Cmd{Argv: argv})
	return result.Stdout, err
}

// Reach logs in to all hosts at the same time and becomes root there. It uploads
// nothing, so if one host fails, none was changed. The error joins one *HostError for
// each host that failed. It already starts muster-node where that is installed.
func (p *Pool) Reach(ctx context.Context, names []string) error {
	return each(names, func(name string) error {
		found, err := p.lookForNode(ctx, name)
		if err == nil && found.installed() {
			_, _ = p.Host(ctx, name) // Connect returns the same error
		}
		return err
	})
}

// Connect does the same as Reach, and then starts muster-node on all hosts.
func (p *Pool) Connect(ctx context.Context, names []string) error {
	if err := p.Reach(ctx, names); err != nil {
		return err
	}
	defer p.shareNode(ctx)()
	return each(names, func(name string) error {
		_, err := p.Host(ctx, name)
		return err
	})
}

// each calls do for all hosts at the same time, and joins their errors in the order of
// names.
func each(names []string, do func(name string) error) error {
	errs := make([]error, len(names))
	var all sync.WaitGroup
	for i, name := range names {
		all.Go(func() {
			if err := do(name); err != nil {
				errs[i] = &HostError{Host: name, Err: err}
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// HostError is the error of one host.
type HostError struct {
	Host string
	Err  error
}

func (e *HostError) Error() string { return e.Host + ": " + e.Err.Error() }
func (e *HostError) Unwrap() error { return e.Err }

// Agent is Host with the result type that plan.Runner needs. After a host was rebooted, it also
// replaces lost connections: others may have been reached through that host.
func (p *Pool) Agent(ctx context.Context, name string) (plan.Agent, error) {
	return p.current(ctx, name)
}

// Inspecting is Agent for checks whose events have what each step would overwrite; see step.Inspect.
func (p *Pool) Inspecting(ctx context.Context, name string) (plan.Agent, error) {
	c, err := p.current(ctx, name)
	return inspector{c}, err
}

type inspector struct{ conn *Conn }

func (i inspector) Apply(ctx context.Context, steps step.List, check bool, each func(step.Event)) error {
	return i.conn.send(ctx, protocol.Request{Op: protocol.OpApply, Steps: steps, Check: check, Inspect: true}, each)
}

func (p *Pool) current(ctx context.Context, name string) (*Conn, error) {
	if p.rebooted.Load() {
		p.forgetLost(name)
	}
	return p.Host(ctx, name)
}

// Facts collects the facts of all hosts at the same time. The error joins one
// *HostError for each host that is missing in the map.
func (p *Pool) Facts(ctx context.Context, names []string) (map[string]facts.Facts, error) {
	p.authorities.forget() // another operator may have changed them, and Signer may change
	return collect(names, func(name string) (facts.Facts, error) { return p.factsOf(ctx, name) })
}

// collect calls get for all hosts at the same time. The error joins one *HostError for each
// host that is missing in the map.
func collect[T any](names []string, get func(name string) (T, error)) (map[string]T, error) {
	all := make(map[string]T, len(names))
	var mu sync.Mutex
	err := each(names, func(name string) error {
		value, err := get(name)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		all[name] = value
		return nil
	})
	return all, err
}

func (p *Pool) factsOf(ctx context.Context, name string) (facts.Facts, error) {
	c, err := p.Host(ctx, name)
	if err != nil {
		return facts.Facts{}, err
	}
	asked := time.Now()
	f, err := ask[facts.Facts](ctx, c, answerTimeout, protocol.Request{Op: protocol.OpFacts, Ports: p.otherMembers(name)})
	f.Offset = ahead(f.Time, asked, time.Now())
	if err == nil {
		p.host(name).facts.Store(&f)
	}
	return f, err
}

// LastFacts returns the facts that hosts have returned last over their present connections.
func (p *Pool) LastFacts() map[string]facts.Facts {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := map[string]facts.Facts{}
	for name, h := range p.hosts {
		if f := h.facts.Load(); f != nil {
			all[name] = *f
		}
	}
	return all
}

// otherMembers returns the peer ports of the other members of etcd, if the host has one.
func (p *Pool) otherMembers(name string) []protocol.Port {
	var ports []protocol.Port
	if h, ok := p.listed().Host(name); !ok || !h.Has(inventory.Etcd) {
		return nil
	}
	for _, h := range p.listed().WithRole(inventory.Etcd) {
		if h.Name != name {
			ports = append(ports, protocol.Port{Network: "tcp", At: netip.AddrPortFrom(h.Address, units.EtcdPeerPort)})
		}
	}
	return ports
}

// ahead returns the minimum by which a host's clock is ahead of this computer's, or
// behind it if negative. The host has read its clock at an unknown time between the
// request and the answer.
func ahead(host, asked, answered time.Time) time.Duration {
	switch {
	case host.After(answered):
		return host.Sub(answered)
	case host.Before(asked):
		return host.Sub(asked)
	}
	return 0
}

// Pending returns the hosts that are being connected to, sorted.
func (p *Pool) Pending() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var names []string
	for name, h := range p.hosts {
		if h.link.pending() || h.node.pending() || h.agent.pending() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Installing returns those of Pending that have answered and are getting muster-node, sorted.
func (p *Pool) Installing() []string {
	return slices.DeleteFunc(p.Pending(), func(name string) bool {
		found, answered := p.host(name).node.made()
		return !answered || found.installed()
	})
}

// Name returns the operator's name for the locks on hosts: user@computer.
func Name() string {
	who, where := "unknown", "unknown"
	if u, err := user.Current(); err == nil {
		who = u.Username
	}
	if name, err := os.Hostname(); err == nil {
		where = name
	}
	return who + "@" + where
}

var _ plan.Agent = (*Conn)(nil)

// allowances are the certificates, keys and blobs that a host may request. They are
// collected from its steps.
type allowances struct {
	mu           sync.Mutex
	certificates []pki.Request
	keys         []pki.CA
	// encryptionKeys are names of keys for Secrets.
	encryptionKeys []string
	blobs          map[string]bool
}

func (a *allowances) add(steps step.List) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.blobs == nil {
		a.blobs = make(map[string]bool)
	}
	for _, s := range steps {
		switch s := s.(type) {
		case step.Requester:
			r := s.Requests()
			a.certificates, a.keys = append(a.certificates, r.Certificates...), append(a.keys, r.Keys...)
			a.encryptionKeys = append(a.encryptionKeys, r.EncryptionKeys...)
		case step.Fetcher:
			for _, b := range s.Blobs() {
				a.blobs[b.Compressed] = true
			}
		}
	}
}
