// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
)

// ErrOtherRelease reports that a host has another muster-node than the bundle; see
// Pool.Guest.
var ErrOtherRelease = errors.New("its muster-node is not the bundle's")

// ErrNotInstalled reports that a host has no muster-node; see Pool.Guest.
var ErrNotInstalled = errors.New("it has no muster-node")

// StartPod starts a test pod on a host. Its network exists until EndPod, or until the
// connection ends.
func (p *Pool) StartPod(ctx context.Context, name string, reserved connectivity.Reservation) (diagnose.Pod, error) {
	return call[diagnose.Pod](ctx, p, name, protocol.Request{Op: protocol.OpPod, Reserved: reserved})
}

// StartPeer is StartPod for a pod that only accepts connections, which is faster.
func (p *Pool) StartPeer(ctx context.Context, name string) (diagnose.Pod, error) {
	return call[diagnose.Pod](ctx, p, name, protocol.Request{Op: protocol.OpPod, Peer: true})
}

// CreatePod has a control plane create a node's test pod in the API. It exists until EndPod of the control plane, or until
// that connection ends. A distant deadline of ctx gives the pod more time to start.
func (p *Pool) CreatePod(ctx context.Context, name string, as kube.Credentials, node string) (diagnose.Pod, error) {
	pause, err := p.Bundle.Lookup("pause")
	if err != nil {
		return diagnose.Pod{}, err
	}
	c, release, err := p.onBehalf(ctx, name)
	if err != nil {
		return diagnose.Pod{}, err
	}
	defer release()
	request := protocol.Request{Op: protocol.OpPodCreate, As: as, Name: node, Image: pause.Ref, Timeout: testTime(ctx)}
	return protocol.Call[diagnose.Pod](ctx, c.session, request)
}

// testTime returns how long a host may test, or 0 if ctx has no deadline. The rest is for reading a log, or the reason for a failure.
func testTime(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 0
	}
	left := time.Until(deadline)
	return max(left-min(left/6, 30*time.Second), time.Second).Round(time.Second / 10)
}

// EnterPod is StartPod with the result of CreatePod.
func (p *Pool) EnterPod(ctx context.Context, name string, created diagnose.Pod) error {
	_, err := call[protocol.Ack](ctx, p, name, protocol.Request{Op: protocol.OpPodEnter, Pod: &created})
	return err
}

// PodReaches tests what the host's test pod can connect to.
func (p *Pool) PodReaches(ctx context.Context, name string, aims diagnose.Aims) (diagnose.Reached, error) {
	return call[diagnose.Reached](ctx, p, name, protocol.Request{Op: protocol.OpPodReach, Aims: &aims, Timeout: testTime(ctx)})
}

// Try has a host, and its test pod, try connections.
func (p *Pool) Try(ctx context.Context, name string, attempts []connectivity.Attempt) ([]connectivity.Result, error) {
	return call[[]connectivity.Result](ctx, p, name, protocol.Request{Op: protocol.OpTry, Attempts: attempts})
}

// CreateService has a control plane create a Service for test pods. It exists until EndPod, or until
// the connection ends.
func (p *Pool) CreateService(ctx context.Context, name string, as kube.Credentials, spec connectivity.ServiceSpec) (connectivity.Service, error) {
	r := protocol.Request{Op: protocol.OpTestService, As: as, Endpoints: spec.Endpoints, Nodes: spec.Nodes, Headless: spec.Headless, ForDNS: spec.ForDNS}
	return call[connectivity.Service](ctx, p, name, r)
}

// Reserve has a control plane reserve addresses of the ranges for a number of test pods. They are reserved
// until EndPod, or until the connection ends.
func (p *Pool) Reserve(ctx context.Context, name string, as kube.Credentials, ranges []inventory.AddressRange, pods int) ([]connectivity.Reservation, error) {
	return call[[]connectivity.Reservation](ctx, p, name, protocol.Request{Op: protocol.OpReserve, As: as, Ranges: ranges, Count: pods})
}

// ServeHost starts the servers of a test pod on an address of a host. They exist until EndPod, or until
// the connection ends.
func (p *Pool) ServeHost(ctx context.Context, name string, at netip.Addr) error {
	_, err := call[protocol.Ack](ctx, p, name, protocol.Request{Op: protocol.OpServeHost, Endpoints: []netip.Addr{at}})
	return err
}

// Measure has a host measure loads one after another, each value for a time.
func (p *Pool) Measure(ctx context.Context, name string, reserved connectivity.Reservation, loads []connectivity.Load, each time.Duration) ([]connectivity.Speed, error) {
	return call[[]connectivity.Speed](ctx, p, name, protocol.Request{Op: protocol.OpMeasure, Reserved: reserved, Loads: loads, Each: each})
}

// EndPod deletes the test pod and its network, and what else the host has created for tests.
func (p *Pool) EndPod(ctx context.Context, name string) error {
	_, err := call[protocol.Ack](ctx, p, name, protocol.Request{Op: protocol.OpPodEnd})
	return err
}

// TryWork has a control plane test writes, admission, a controller and the scheduler, and returns what fails.
func (p *Pool) TryWork(ctx context.Context, name string, as kube.Credentials) ([]diagnose.Finding, error) {
	return call[[]diagnose.Finding](ctx, p, name, protocol.Request{Op: protocol.OpWork, As: as, Timeout: testTime(ctx)})
}

// Examine has a host probe its own services.
func (p *Pool) Examine(ctx context.Context, name string) (diagnose.Examination, error) {
	var pause bundle.Artifact
	if p.Bundle != nil {
		pause, _ = p.Bundle.Lookup("pause") // CreatePod reports a bundle without it
	}
	return call[diagnose.Examination](ctx, p, name, protocol.Request{Op: protocol.OpExamine, Image: pause.Ref, Timeout: testTime(ctx)})
}

// TryService tests a Service from a host, and from a pod that exists meanwhile.
func (p *Pool) TryService(ctx context.Context, name string, aims service.Aims) (service.Seen, error) {
	return call[service.Seen](ctx, p, name, protocol.Request{Op: protocol.OpService, Service: &aims})
}

// Await waits for a condition on a host. It returns nil if the condition holds in time,
// and otherwise the event with the reason.
func (p *Pool) Await(ctx context.Context, name string, c step.Condition) (*step.Event, error) {
	conn, err := p.Host(ctx, name)
	if err != nil {
		return nil, err
	}
	var failed *step.Event
	err = conn.Apply(ctx, step.List{c}, false, func(e step.Event) {
		if e.State == step.Failed {
			failed = &e
		}
	})
	if failed != nil {
		return failed, nil
	}
	return nil, err
}

// ErrNotConnected reports that no muster-node was started on a host.
var ErrNotConnected = errors.New("its muster-node was not started")

// Get returns what the API server has at a path, as a connected host reaches it. It starts no
// program there, unlike kubectl. It does not connect either: several hosts are asked at the
// same time, the first answer ends the others' contexts, and a connection that was begun with
// one of these would fail for all later callers.
func (p *Pool) Get(ctx context.Context, name string, as kube.Credentials, path string) ([]byte, error) {
	conn, ok := p.host(name).agent.made()
	if !ok {
		return nil, ErrNotConnected
	}
	return protocol.ReadAll(ctx, conn.session, protocol.Request{Op: protocol.OpGet, Name: path, As: as})
}

func call[T any](ctx context.Context, o *Pool, name string, r protocol.Request) (T, error) {
	conn, err := o.Host(ctx, name)
	if err != nil {
		var none T
		return none, err
	}
	conn.debug("call", string(r.Op))
	return protocol.Call[T](ctx, conn.session, r)
}
