// SPDX-License-Identifier: Apache-2.0

// Package pod checks whether a pod can start on this host, and what it can reach.
//
// The runtime starts a sandbox, as for any pod, which is removed at once: the
// kubelet deletes pods that are not in the API within seconds. Connections are
// tested from a network namespace of this process, which the runtime's own
// plugins and configuration connect to the pod network. Both are removed after
// the test, or by the next test if this one is killed.
package pod

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/diagnose/cri"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/templates"
)

const (
	// startTime is how long the runtime may take for one sandbox: 2 s on a busy
	// host, and half a minute on an overloaded one.
	startTime = 45 * time.Second
	// endTime is how long removing everything may take, on an overloaded host, too.
	endTime = 45 * time.Second
)

// Pod is the network of a pod, without containers.
type Pod struct {
	host      *host.Host
	ns        *namespace
	network   *network
	servers   Servers
	addresses []netip.Addr
	// nameServer is the one that the kubelet has given a pod of the API; it is invalid for other pods.
	nameServer netip.Addr
}

// Start tries to start a pod. It returns nil and the reason, or a Pod whose
// network works.
func Start(ctx context.Context, h *host.Host, reserved connectivity.Reservation) (*Pod, diagnose.Pod) {
	if f := diagnose.Local(ctx, h); f != nil {
		return nil, diagnose.Pod{Finding: f}
	}
	return start(ctx, h, reserved, sandbox)
}

// StartPeer is Start for a pod that only accepts the connections of other hosts' pods, so the runtime starts no sandbox.
func StartPeer(ctx context.Context, h *host.Host) (*Pod, diagnose.Pod) {
	return start(ctx, h, "", func(context.Context, *cri.Client, string) error { return nil })
}

func start(ctx context.Context, h *host.Host, reserved connectivity.Reservation, sandbox func(context.Context, *cri.Client, string) error) (*Pod, diagnose.Pod) {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	runtime := cri.New(h.Path(templates.ContainerdSocket))
	status, err := runtime.Status(ctx)
	if err != nil {
		return nil, diagnose.Pod{Finding: diagnose.Start(fmt.Sprintf("no pod starts here: %v", err))}
	}
	if plugin := foreignPlugin(status.CNI); plugin != "" {
		return nil, diagnose.Pod{Finding: diagnose.Untested(plugin)}
	}
	stray, err := hoststep.StrayPods(h)
	if err != nil {
		return nil, diagnose.Pod{Finding: diagnose.Start(fmt.Sprintf("no pod gets a network here: %v", err))}
	}
	id := NewName()
	if err := sandbox(ctx, runtime, id); err != nil {
		return nil, diagnose.Pod{Finding: diagnose.Start(err.Error())}
	}
	p := &Pod{host: h}
	if err := p.connect(ctx, status.CNI, config{ID: id, Reserved: reserved}); err != nil {
		return nil, diagnose.Pod{Finding: diagnose.Start(fmt.Sprintf("no pod gets a network here: %v", errors.Join(err, p.Close(ctx))))}
	}
	return p, diagnose.Pod{Addresses: p.addresses, Stray: diagnose.Stray(stray)}
}

// NewName returns a name for an object of a test, which no other one has.
func NewName() string { return "muster-test-" + strings.ToLower(rand.Text()[:8]) }

// sandbox starts a sandbox with the runtime, and removes it.
func sandbox(ctx context.Context, runtime *cri.Client, name string) error {
	id, err := runtime.Run(ctx, cri.Sandbox{Name: name, Namespace: "muster", UID: name, DNS: "127.0.0.1"})
	if err != nil {
		return fmt.Errorf("no pod starts here: %w", err)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTime)
	defer cancel()
	if err := runtime.Remove(ctx, id); err != nil {
		return fmt.Errorf("a pod has started here, and cannot be removed: %w", err)
	}
	return nil
}

func (p *Pod) connect(ctx context.Context, conf cri.CNI, c config) (err error) {
	dir := p.host.Path(templates.TestPodsDir)
	if err := sweep(ctx, dir); err != nil {
		return fmt.Errorf("remove what an earlier test left: %w", err)
	}
	if p.ns, err = newNamespace(); err != nil {
		return err
	}
	if p.network, p.addresses, err = join(ctx, dir, c, p.ns, conf); err != nil {
		return err
	}
	for _, a := range p.addresses {
		if err := p.serve(ctx, a); err != nil {
			return err
		}
	}
	return nil
}

// serve starts the servers on an address of the pod.
func (p *Pod) serve(ctx context.Context, at netip.Addr) error {
	if err := p.servers.serveTCP(ctx, p.ns.listen, at); err != nil {
		return err
	}
	packets, err := p.ns.listenPacket(ctx, netip.AddrPortFrom(at, connectivity.EchoPort))
	if err != nil {
		return err
	}
	p.servers = append(p.servers, packets)
	go echoPackets(packets)
	return nil
}

// Dial connects from the pod to an IP address and port.
func (p *Pod) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return p.ns.Dial(ctx, network, address)
}

// Close removes everything, even if ctx has ended.
func (p *Pod) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTime)
	defer cancel()
	errs := []error{p.servers.Close()}
	if p.network != nil {
		errs = append(errs, p.network.leave(ctx, p.ns.path()))
	}
	if p.ns != nil && p.ns.file != nil {
		errs = append(errs, p.ns.file.Close())
	}
	return errors.Join(errs...)
}
