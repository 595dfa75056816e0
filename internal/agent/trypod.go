// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/daemon/underlay"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/diagnose/pod"
	"github.com/muster-project/muster/internal/poll"
)

// try holds what the session has created for tests.
type try struct {
	mu       sync.Mutex
	pod      *pod.Pod
	objects  []*pod.Object
	services []*pod.Service
	servers  pod.Servers // on the host
	reserved []*underlay.Reservations
}

// tryPod answers the calls that start a test pod, test servers on the host and Services for test pods,
// report what they reach and how fast, and end them.
func (a *Agent) tryPod(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	switch r.Op {
	case protocol.OpPod:
		report, err := a.startPod(ctx, r)
		return answer(w, report, err)
	case protocol.OpPodCreate:
		report, err := a.createPod(ctx, r)
		return answer(w, report, err)
	case protocol.OpPodEnter:
		return answer(w, protocol.Ack{}, a.enterPod(ctx, r.Pod))
	case protocol.OpReserve:
		reserved, err := a.reserve(ctx, r)
		return answer(w, reserved, err)
	case protocol.OpPodReach:
		a.try.mu.Lock()
		defer a.try.mu.Unlock()
		if a.try.pod == nil || r.Aims == nil {
			return errors.New("the session has no test pod")
		}
		ctx, cancel := limited(ctx, r)
		defer cancel()
		return w.Value(a.try.pod.Reach(ctx, *r.Aims))
	case protocol.OpTry:
		a.try.mu.Lock()
		defer a.try.mu.Unlock()
		return w.Value(pod.Try(ctx, a.try.pod, r.Attempts))
	case protocol.OpTestService:
		created, err := a.testService(ctx, r)
		return answer(w, created, err)
	case protocol.OpServeHost:
		return answer(w, protocol.Ack{}, a.serveHost(ctx, r.Endpoints))
	case protocol.OpWork:
		ctx, cancel := limited(ctx, r)
		defer cancel()
		return w.Value(pod.TryWork(ctx, a.Host, r.As))
	case protocol.OpMeasure:
		speeds, err := pod.Measure(ctx, a.Host, r.Reserved, r.Loads, r.Each)
		return answer(w, speeds, err)
	}
	return answer(w, protocol.Ack{}, a.try.end(ctx))
}

// startPod replaces the session's test pod.
func (a *Agent) startPod(ctx context.Context, r protocol.Request) (report diagnose.Pod, err error) {
	a.try.mu.Lock()
	defer a.try.mu.Unlock()
	if err := a.try.closePod(ctx); err != nil {
		return report, err
	}
	if r.Peer {
		a.try.pod, report = pod.StartPeer(ctx, a.Host)
	} else {
		a.try.pod, report = pod.Start(ctx, a.Host, r.Reserved)
	}
	return report, nil
}

// closePod ends the test pod of a test that was interrupted. The caller holds the lock.
func (t *try) closePod(ctx context.Context) error {
	former := t.pod
	if former == nil {
		return nil
	}
	t.pod = nil
	return former.Close(ctx)
}

// createPod does not hold the lock while it waits, as it is called for all nodes at once.
func (a *Agent) createPod(ctx context.Context, r protocol.Request) (diagnose.Pod, error) {
	object := pod.NewObject(a.Host, r.As)
	object.StartTimeout = r.Timeout
	report, err := object.Create(ctx, r.Name, r.Image)
	if report.UID == "" {
		return report, cmp.Or(err, object.Close(ctx))
	}
	a.try.mu.Lock()
	defer a.try.mu.Unlock()
	a.try.objects = append(a.try.objects, object)
	return report, nil
}

func (a *Agent) enterPod(ctx context.Context, created *diagnose.Pod) (err error) {
	a.try.mu.Lock()
	defer a.try.mu.Unlock()
	if created == nil {
		return errors.New("the request names no pod")
	}
	if err := a.try.closePod(ctx); err != nil {
		return err
	}
	a.try.pod, err = pod.Enter(ctx, a.Host, *created)
	return err
}

func (a *Agent) reserve(ctx context.Context, r protocol.Request) ([]string, error) {
	a.try.mu.Lock()
	defer a.try.mu.Unlock()
	uids := make([]string, r.Count)
	for i := range uids {
		uids[i] = pod.NewName()
	}
	reservations := &underlay.Reservations{API: a.Host.API, As: r.As}
	a.try.reserved = append(a.try.reserved, reservations)
	return uids, reservations.Reserve(ctx, r.Ranges, uids, a.Host.Now())
}

func (a *Agent) testService(ctx context.Context, r protocol.Request) (connectivity.Service, error) {
	a.try.mu.Lock()
	defer a.try.mu.Unlock()
	s, created, err := pod.CreateService(ctx, a.Host, r.As, connectivity.ServiceSpec{Endpoints: r.Endpoints, Nodes: r.Nodes, Headless: r.Headless, ForDNS: r.ForDNS})
	a.try.services = append(a.try.services, s)
	return created, err
}

func (a *Agent) serveHost(ctx context.Context, addresses []netip.Addr) error {
	a.try.mu.Lock()
	defer a.try.mu.Unlock()
	for _, at := range addresses {
		servers, err := pod.ServeHost(ctx, at)
		if err != nil {
			return err
		}
		a.try.servers = append(a.try.servers, servers...)
	}
	return nil
}

// end deletes the test pod with its network, and the test Services, ends the servers on the host, and
// releases the addresses of test pods.
func (t *try) end(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	errs := []error{t.servers.Close()}
	for _, s := range t.services {
		errs = append(errs, s.Close(ctx))
	}
	if t.pod != nil {
		errs = append(errs, t.pod.Close(ctx))
	}
	errs = append(errs, deletePods(ctx, t.objects))
	releasing, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	for _, r := range t.reserved {
		errs = append(errs, r.Release(releasing))
	}
	t.pod, t.objects, t.services, t.servers, t.reserved = nil, nil, nil, nil, nil
	return errors.Join(errs...)
}

// deletionsPerSecond limits the load that the test pods of a large cluster put on etcd when they end.
const deletionsPerSecond = 100

// deletePods continues when ctx has ended. It stops at the first error, as a later test deletes the rest.
func deletePods(ctx context.Context, pods []*pod.Object) error {
	deleting, failed := errgroup.WithContext(context.WithoutCancel(ctx))
	deleting.SetLimit(32)
	for i, o := range pods {
		if i > 0 && !poll.Sleep(failed, time.Second/deletionsPerSecond) {
			break
		}
		deleting.Go(func() error { return o.Close(ctx) })
	}
	return deleting.Wait()
}

// limited returns the context of a request's test, which ends early enough for its result to reach the operator.
func limited(ctx context.Context, r protocol.Request) (context.Context, context.CancelFunc) {
	if r.Timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, r.Timeout, &poll.TimeoutError{After: r.Timeout})
}
