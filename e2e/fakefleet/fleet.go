// SPDX-License-Identifier: Apache-2.0

// Package fakefleet is up to thousands of hosts in one process, for tests and benchmarks. Each is an
// SSH server with the real agent behind it, on a directory of its own. What the agent calls is a model:
// systemd, the kernel's parameters, containerd, etcd with its members and quorum, the API and a clock.
//
//	f, err := fakefleet.Start(fakefleet.Options{Dir: t.TempDir(), ControlPlanes: 3, Workers: 20})
//	defer f.Close()
//	report, err := f.Reach(ctx, cluster.Converge{}) // installs the cluster
//
//	c, err := f.Cluster(true) // for anything else of package cluster
//	defer c.Pool.Close()
//
//	cmd := exec.Command("muster", "apply") // or the program
//	cmd.Env = append(os.Environ(), f.Env()...)
//
// The hosts are named cp-1, cp-2, … and w-1, w-2, ….
//
// # What is modelled
//
//   - files: a real directory; with `OwnDisks` a tmpfs that gets full, /run included. It lacks owners; a power cut
//     between two writes of one step, and its loss of unsynced data.
//   - systemd: units that are enabled, start for a while, wait for what they need, and remember the files that they
//     started on; a boot. It lacks crashes, timers.
//   - kernel: parameters, which a boot resets and reads from muster's file. It lacks devices, routes, nftables,
//     mounts.
//   - containerd: images; test pods that always work. It lacks other pods.
//   - etcd: members, learners that join one at a time, the quorum. It lacks data, elections, a change of its version.
//   - API: objects with server-side apply, versions, nodes that register and become Ready, serving certificates. It
//     lacks authentication, pods of workloads, watches.
//   - network: a latency to the operator, cuts, the transfers of the bundle between hosts. It lacks a limit of
//     bandwidth, firewalls, tunnels to the API.
//   - clock: one for each host, which can be stepped.
package fakefleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"sync"
	"time"

	xssh "golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/internal/credentials/sshkey"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/internal/testutil/sshtest"
)

// Options describe the machines of a fleet.
type Options struct {
	// Dir gets the files of the hosts and of the operator. A tmpfs is many times faster than a disk.
	Dir                    string
	ControlPlanes, Workers int
	// From is the state in which as many machines were before; nil is that of a new operating system.
	From *Snapshot
	// Bundles is a directory in which fleets share their bundles; empty is one below Dir.
	Bundles string
	// InMemory is set for hosts without ports, as package testing/synctest needs them. Only
	// Fleet.Cluster reaches them.
	InMemory bool
	// OwnDisks mounts a tmpfs for each host, which Machine.FillDisk needs. The process must be
	// allowed to mount.
	OwnDisks bool
	// StartTime returns how long a service of a host takes to start; nil is no time.
	StartTime func(host, unit string) time.Duration
	// Foreign runs the commands of other SSH clients than muster; nil refuses them.
	Foreign sshtest.Exec
}

// Point is a moment in the work of an agent, before or after a change of its host.
type Point struct {
	Host  string
	What  string // a step, or a call that a step makes
	After bool
}

func (p Point) String() string {
	if p.After {
		return fmt.Sprintf("%s after %q", p.Host, p.What)
	}
	return fmt.Sprintf("%s before %q", p.Host, p.What)
}

// Fleet is the machines, and the files of an operator who has them in an inventory.
type Fleet struct {
	Machines []*Machine // control planes first
	// At is called at each point, unless it is nil. It may wait, until ctx ends, and cause faults. It
	// is set while no agent runs.
	At func(ctx context.Context, p Point)
	// More has further pages of collections, by path, with objects that are not on these machines. It is set as At is.
	More map[string]kube.Get

	options   Options
	shape     Shape
	byName    map[string]*Machine
	byNode    map[string]*Machine
	byPort    map[string]*Machine // by the address of SSH
	byAddress map[netip.Addr]*Machine
	work      sync.WaitGroup

	mu         sync.Mutex // of the whole model
	closed     bool
	latency    time.Duration
	members    []*member
	api        *steptest.API
	dataLost   bool              // all members of etcd have lost it
	sharedKeys map[string]string // of Options.From
	resets     bool              // the goal of Reach is a reset, for which no rule holds
	violations []string
	counts     Counts
}

// Counts are what has happened on all hosts since the start.
type Counts struct {
	Received, Sent int64 // bytes of SSH, as the hosts see them
	Commands       int   // over SSH
	Starts         int   // of services, by muster
	APIWrites      int   // by muster
	APIBytes       int64 // of their bodies
	TestPods       int   // that muster has created through the API; they are not among APIWrites
}

// Start boots machines, and writes an inventory with all of them.
func Start(o Options) (_ *Fleet, err error) {
	o.Bundles = cmp.Or(o.Bundles, filepath.Join(o.Dir, "bundles"))
	f := &Fleet{options: o, byName: map[string]*Machine{}, byNode: map[string]*Machine{}, byPort: map[string]*Machine{}, byAddress: map[netip.Addr]*Machine{}}
	f.api = steptest.NewAPI(failer{f})
	defer func() {
		if err != nil {
			err = fmt.Errorf("start a fake fleet in %s: %w", o.Dir, errors.Join(err, f.Close()))
		}
	}()
	line, err := sshkey.Create(f.KeyPath(), "fakefleet")
	if err != nil {
		return nil, err
	}
	operator, _, _, _, err := xssh.ParseAuthorizedKey([]byte(line))
	if err != nil {
		return nil, err
	}
	for i := range o.ControlPlanes + o.Workers {
		name := fmt.Sprint("cp-", i+1)
		if i >= o.ControlPlanes {
			name = fmt.Sprint("w-", i+1-o.ControlPlanes)
		}
		m := &Machine{
			Name: name, node: name, Root: filepath.Join(o.Dir, "hosts", name), fleet: f, index: i,
			Address: netip.AddrFrom4([4]byte{198, 18, byte(i / 250), byte(i%250 + 1)}), // RFC 2544
		}
		f.Machines, f.byName[name] = append(f.Machines, m), m
		f.byNode[name] = m
	}
	for _, m := range f.Machines {
		if err := errors.Join(m.create(), m.listen(operator)); err != nil {
			return nil, err
		}
		f.byPort[m.SSH], f.byAddress[m.Address] = m, m
	}
	f.restoreCluster(o.From)
	return f, errors.Join(f.writeKnownHosts(), f.Describe(Shape{ControlPlanes: o.ControlPlanes, Workers: o.Workers}))
}

// Close turns all machines off. Their files stay, unless they have disks of their own.
func (f *Fleet) Close() error {
	f.mu.Lock()
	f.closed = true
	f.mu.Unlock()
	var errs []error
	for _, m := range f.Machines {
		errs = append(errs, m.destroy())
	}
	f.work.Wait()
	return errors.Join(errs...)
}

// Machine returns a machine by its name, or nil.
func (f *Fleet) Machine(name string) *Machine { return f.byName[name] }

func (f *Fleet) controlPlanes() []*Machine { return f.Machines[:f.options.ControlPlanes] }

// SetLatency sets the round-trip time between the operator and each host, for new connections.
func (f *Fleet) SetLatency(d time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.latency = d
}

// Counts returns what has happened so far.
func (f *Fleet) Counts() Counts {
	f.mu.Lock()
	defer f.mu.Unlock()
	c := f.counts
	for _, m := range f.Machines {
		c.Received += m.received.Load()
		c.Sent += m.sent.Load()
	}
	return c
}

// Dial connects the operator to the SSH server of a machine, in memory.
func (f *Fleet) Dial(_ context.Context, _, address string) (net.Conn, error) {
	m := f.byPort[address]
	if m == nil {
		return nil, refused(address)
	}
	return m.connect()
}
