// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"os"
	"os/user"
	"slices"
	"strconv"
	"time"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/agent/peer"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// process is a command that runs on a machine. It is the machine as the agent sees it: its units, programs,
// API and network.
type process struct {
	*Machine
	life context.Context
	kill context.CancelFunc
}

// spawn starts a process, which is killed at once if the machine is off.
func (m *Machine) spawn() (p *process, exit func()) {
	p = &process{Machine: m}
	p.life, p.kill = context.WithCancel(context.Background())
	m.fleet.mu.Lock()
	defer m.fleet.mu.Unlock()
	if m.off {
		p.kill()
	}
	m.processes[p] = true
	m.fleet.counts.Commands++
	return p, func() {
		p.kill()
		m.fleet.mu.Lock()
		defer m.fleet.mu.Unlock()
		delete(m.processes, p)
	}
}

// at passes a point. It returns an error if the process must not continue.
func (p *process) at(ctx context.Context, what string, after bool) error {
	if at := p.fleet.At; at != nil && p.life.Err() == nil {
		at(p.life, Point{p.Name, what, after})
	}
	return errors.Join(ctx.Err(), p.life.Err())
}

// change calls do between two points, with the lock of the model.
func (p *process) change(ctx context.Context, what string, do func() error) error {
	if err := p.at(ctx, what, false); err != nil {
		return err
	}
	if err := p.locked(do); err != nil {
		return err
	}
	return p.at(ctx, what, true)
}

// locked calls do with the lock of the model, unless the process was killed.
func (p *process) locked(do func() error) error {
	p.fleet.mu.Lock()
	defer p.fleet.mu.Unlock()
	if err := p.life.Err(); err != nil {
		return err
	}
	return do()
}

// files returns the machine for what needs only its files.
func (m *Machine) files() *host.Host { return &host.Host{Root: m.Root} }

// serve is `muster-node serve`.
func (p *process) serve(in io.Reader, out io.Writer) error {
	r, w := io.Pipe() // whose reads end when it is closed
	go func() {
		_, err := io.Copy(w, in)
		w.CloseWithError(err)
	}()
	session, err := protocol.Server(struct {
		io.ReadCloser
		io.Writer
	}{r, out})
	if err != nil {
		return err
	}
	h := &host.Host{Root: p.Root, Units: p, Exec: p, API: p, Network: p, Now: p.now, Lookup: p.lookup}
	sharing := &peer.Peer{Host: h, Session: session}
	h.Upstream = agent.Upstream{Session: session, Peer: sharing}
	journal, err := agent.OpenJournal(h)
	if err != nil {
		return err
	}
	a := &agent.Agent{Host: h, Journal: journal, Kernel: kernel{}, Version: "fake", Peer: sharing}
	a.Wrap = func(next protocol.Handler) protocol.Handler { return handler{p, next} }
	_ = p.locked(func() error { // a process that was killed serves nothing
		p.lane.excused, p.lane.spared, p.lane.stalled = !p.serves(), false, !p.fleet.quorum()
		return nil
	})
	err = a.Serve(p.life, session)
	p.kill()
	return errors.Join(err, a.Close())
}

// handler adds points to an agent, and answers in its place where it would use the real network.
type handler struct {
	*process
	agent protocol.Handler
}

func (h handler) Handle(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	h.noteDeparture(r.Steps)
	switch r.Op {
	case protocol.OpListen:
		return h.listenOn(ctx, r.Ports, w)
	case protocol.OpReach:
		return w.Value(h.reach(r.Ports))
	case protocol.OpCapture, protocol.OpProbe:
		return errors.New("a fake host has no packet sockets")
	case protocol.OpPod: // which the model has as an address only
		return w.Value(diagnose.Pod{Addresses: []netip.Addr{h.Address}})
	case protocol.OpExamine:
		found := h.examine()
		found.Edited = found.Edited || h.edited(templates.PKIDir) || h.edited(templates.BinDir)
		return w.Value(found)
	case protocol.OpPodCreate, protocol.OpTestService:
		return h.createForTest(r, w)
	case protocol.OpPodEnter, protocol.OpTrial: // the model has no processes in pods or in transient units
		return w.Value(protocol.Ack{})
	case protocol.OpPodReach:
		return w.Value(diagnose.Reached{Pods: len(r.Aims.Pods), API: true, DNS: true})
	case protocol.OpWork: // the model has no admission and no scheduler
		return w.Value([]diagnose.Finding{})
	case protocol.OpService, protocol.OpServeHost, protocol.OpMeasure, protocol.OpTry:
		return errors.New("a fake host runs no pods")
	case protocol.OpFacts:
		r.Ports = nil // to which it would measure delays
	}
	w.Filter(func(v any) (any, error) {
		switch v := v.(type) {
		case facts.Facts:
			return h.ownFacts(v), nil
		case step.Event:
			if r.Op == protocol.OpApply && !r.Check && !v.Restarts && v.State != step.Waiting && v.State != step.Warning && v.State != step.Failed {
				return v, h.at(ctx, v.Text, v.State != step.Started)
			}
		}
		return v, nil
	})
	return h.agent.Handle(ctx, r, w)
}

// edited reports whether a file or a link in a directory was overwritten.
func (h handler) edited(dir string) bool {
	entries, _ := os.ReadDir(h.Root + dir) // it is missing before the install
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return step.Edited(&host.Host{Root: h.Root}, dir+"/"+e.Name()) })
}

// ownFacts replaces the facts that are those of the real machine.
func (p *process) ownFacts(f facts.Facts) facts.Facts {
	f.CPUs, f.Routes, f.Client = 16, nil, ""
	f.Addresses, f.Devices, f.Links = []string{p.Address.String()}, []string{"eth0"}, map[string]string{p.Address.String(): "eth0"}
	f.Delays = facts.Delays{RoundTrip: time.Millisecond, Fsync: time.Millisecond}
	return f
}

// lookup gives each user the IDs of this process, which may be able to use no others.
func (p *process) lookup(name string) (*user.User, error) {
	p.fleet.mu.Lock()
	defer p.fleet.mu.Unlock()
	if !p.users[name] {
		return nil, user.UnknownUserError(name)
	}
	return &user.User{Username: name, Uid: strconv.Itoa(os.Getuid()), Gid: strconv.Itoa(os.Getgid())}, nil
}

// kernel has no devices, routes or mounts of pods.
type kernel struct{}

func (kernel) Network(context.Context) ([]string, error) { return []string{"link eth0 device"}, nil }
func (kernel) DeleteLink(string) error                   { return nil }
func (kernel) DeleteRoutes([]netip.Prefix) error         { return nil }
func (kernel) Unmount(string) error                      { return nil }
